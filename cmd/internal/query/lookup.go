package query

import (
	"errors"
	"iter"
	"slices"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/quote"
	"kvsh/engine"
	"kvsh/engine/remote/prefetch"
)

// KeysHint is the hint for an export with several operands, if they cannot all be taken as keys.
const KeysHint = "give either one pattern and selection flags, or several exact keys; -o FILE writes a file"

// A lookupTx is a transaction whose scans yield a fixed list of keys, Selector.Keys. It lets
// "export KEY1 KEY2" use the same code as an export of a range.
type lookupTx struct {
	engine.Tx
	keys []string
}

// Scan looks up the keys in sorted order, each once. It uses only the Reverse and Limit of r. A
// missing key ends the scan with a usage error.
func (t lookupTx) Scan(r engine.Range) iter.Seq2[engine.Entry, error] {
	keys := slices.Compact(slices.Sorted(slices.Values(t.keys)))
	if r.Reverse {
		slices.Reverse(keys)
	}

	return func(yield func(engine.Entry, error) bool) {
		for i, key := range prefetch.All(t.Tx, keys) {
			e, err := t.Get(key)
			if errors.Is(err, engine.ErrNotFound) {
				// ErrNotFound is only a negative answer, after which a script goes on. It might
				// then delete the other keys, believing that they were exported.
				err = exit.Usagef("no key %s", quote.Word(key)).WithHint(KeysHint)
			}
			if !yield(e, err) || err != nil || i+1 == r.Limit {
				return
			}
		}
	}
}
