package tab

import (
	"context"
	"iter"
	"strings"

	"kvsh/engine"
	"kvsh/engine/history"
)

// A withDeleted is a transaction whose scans also yield the keys that were deleted or have expired,
// as far as the store still knows them. Tab uses it for commands such as history, whose key need
// not exist any more. On a server, the scans add only the expired keys.
//
// It implements only what Tab needs: the entries have no values, and a reverse scan yields live
// keys only.
type withDeleted struct {
	engine.Tx // a history.Lister
	ctx       context.Context
	family    string // the column family to scan
}

// includeDeleted returns tx as a withDeleted, or unchanged if its store cannot list deleted keys.
func includeDeleted(ctx context.Context, tx engine.Tx, family string) engine.Tx {
	if _, ok := tx.(history.Lister); !ok {
		return tx
	}
	return withDeleted{tx, ctx, family}
}

func (t withDeleted) WithContext(ctx context.Context) engine.Tx {
	return withDeleted{t.Tx.WithContext(ctx), ctx, t.family}
}

func (t withDeleted) Scan(r engine.Range) iter.Seq2[engine.Entry, error] {
	if r.Reverse {
		return t.Tx.Scan(r)
	}

	// history.Latest spans all column families, and its keys have the form FAMILY NUL KEY.
	// Translate the bounds to that form. A range without an upper bound ends after the family's
	// last key.
	start := t.family + "\x00"
	from, to := r.Bounds()
	from, to = start+from, start+to
	if to == start {
		to = t.family + "\x01"
	}

	return func(yield func(engine.Entry, error) bool) {
		yielded := 0
		var key []byte
		for e, err := range history.Latest(t.Tx, from, to, true) { // keys only
			if err == nil {
				err = t.ctx.Err()
			}
			if err != nil {
				yield(engine.Entry{}, err)
				return
			}

			key = append(key[:0], strings.TrimPrefix(e.Key, start)...)
			if r.Match != nil && !r.Match(key) {
				continue
			}
			e.Key = string(key)
			yielded++
			if !yield(e, nil) || yielded == r.Limit {
				return
			}
		}
	}
}

func (t withDeleted) Count(r engine.Range) (n int64, err error) {
	for _, err := range t.Scan(r) {
		if err != nil {
			return 0, err
		}
		n++
	}
	return n, nil
}
