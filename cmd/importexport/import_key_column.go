package importexport

import (
	"context"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/query"
	"kvsh/engine"
)

// A keyColumnNote adds the name of the --key column to the commit of an import, for the queries that
// later use that name; see query.NoteKeyColumn.
type keyColumnNote struct {
	l     *fileLoader
	write *engine.Write // nil if the commit gets no note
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
		isFirst := true
		for w, err := range writes {
			if isFirst && err == nil && !l.hasKey(w.Family, engine.Range{From: w.Key, To: w.Key + "\x00"}) {
				n.write = query.NoteKeyColumn(ctx, l.s, l.o.Key, w.Key)
			}
			isFirst = false
			if !yield(w, err) {
				return
			}
		}
	}
}

// addTo returns the writes with the note among them, unless there are none. If they are sorted, they
// stay sorted.
func (n *keyColumnNote) addTo(writes dbconn.Writes) dbconn.Writes {
	return func(yield func(engine.Write, error) bool) {
		var pending *engine.Write
		isFirst := true
		for w, err := range writes {
			if isFirst {
				pending, isFirst = n.write, false
			}
			if pending != nil && w.Family > pending.Family {
				if !yield(*pending, nil) {
					return
				}
				pending = nil
			}
			if !yield(w, err) || err != nil {
				return
			}
		}
		if pending != nil {
			yield(*pending, nil)
		}
	}
}
