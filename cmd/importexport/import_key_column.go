package importexport

import (
	"context"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/query"
	"kvsh/engine"
	"kvsh/engine/remote"
)

// A keyColumnNote adds the name of the --key column to the commit of an import, for the queries that
// later use that name; see query.NoteKeyColumn.
type keyColumnNote struct {
	l       *fileLoader
	write   *engine.Write // nil if the commit gets no note
	isAdded bool          // addTo has yielded write
}

// watch yields the writes of the input unchanged, and decides on the note at the first of them. An
// import that changes nothing must not commit, so there is a note only if that write adds a key.
func (n *keyColumnNote) watch(ctx context.Context, writes dbconn.Writes) dbconn.Writes {
	l := n.l
	isFirstCommit := l.target.rev == 0
	if l.o.Key == "" || l.s.Settings.DryRun || !isFirstCommit {
		return writes
	}
	return func(yield func(engine.Write, error) bool) {
		count := 0
		for w, err := range writes {
			count++
			if count == 1 && err == nil && !l.hasKey(w.Family, engine.Range{From: w.Key, To: w.Key + "\x00"}) {
				n.write = query.NoteKeyColumn(ctx, l.s, l.o.Key, l.o.AddPrefix, w)
			}
			if l.o.IsOnServer && count == remote.MaxTxKeys {
				n.write = nil // The note must not be the key that is one too many.
			}
			if !yield(w, err) {
				return
			}
		}
	}
}

// addTo returns the writes together with the note, or nothing if there are no writes. It inserts the
// note in sorted order, because a local commit may rely on that order. On a server the note comes
// last, because watch may still withdraw it.
func (n *keyColumnNote) addTo(writes dbconn.Writes) dbconn.Writes {
	return func(yield func(engine.Write, error) bool) {
		hasWrites := false
		n.isAdded = false
		for w, err := range writes {
			hasWrites = true
			if n.write != nil && !n.isAdded && !n.l.o.IsOnServer && w.Family > n.write.Family {
				n.isAdded = true
				if !yield(*n.write, nil) {
					return
				}
			}
			if !yield(w, err) || err != nil {
				return
			}
		}
		if n.write != nil && !n.isAdded && hasWrites {
			n.isAdded = true
			yield(*n.write, nil)
		}
	}
}
