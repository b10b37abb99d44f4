package query

import (
	"errors"
	"iter"
	"slices"

	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/prefetch"
	"kvsh/cmd/internal/quote"
	"kvsh/engine"
)

// KeysHint is the advice for an export whose operands are not all keys.
const KeysHint = "give either one pattern and selection flags, or several exact keys; -o FILE writes a file"

// A lookupTx is a transaction whose scans look up Selector.Keys. They honor only the direction and the limit of a range.
type lookupTx struct {
	engine.Tx
	keys []string
}

func (t lookupTx) Scan(r engine.Range) iter.Seq2[engine.Entry, error] {
	keys := slices.Compact(slices.Sorted(slices.Values(t.keys)))
	if r.Reverse {
		slices.Reverse(keys)
	}
	return func(yield func(engine.Entry, error) bool) {
		for i, key := range prefetch.All(t.Tx, keys) {
			e, err := t.Get(key)
			if errors.Is(err, engine.ErrNotFound) { // A script would go on after a negative answer, and might delete the other keys.
				err = exit.Usagef("no key %s", quote.Word(key)).WithHint(KeysHint)
			}
			if !yield(e, err) || err != nil || i+1 == r.Limit {
				return
			}
		}
	}
}
