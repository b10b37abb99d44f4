package local

import (
	"bytes"

	"kvsh/engine"
	"kvsh/engine/syncer"
	"kvsh/engine/table"
)

// Sync learns of a deleted or expired key from the history, and then records that in the key's
// note. A snapshot may have no history, so it gets the notes that the next sync would write.

// endedNotes is syncer.EndedNotes for iter.Pull2, whose goroutine has to catch its own faults.
func (t *familyTx) endedNotes(yield func(engine.Write, error) bool) {
	err := t.runCatchingFaults(func(*txCore) error {
		syncer.EndedNotes(t, t.db.identity.Copy^t.db.Location(), keepIn(t.base.Man))(yield)
		return nil
	})
	if err != nil {
		yield(engine.Write{}, err)
	}
}

// A noteUpdater merges the writes of syncer.EndedNotes into versions that arrive in key order.
type noteUpdater struct {
	next   func() (engine.Write, error, bool)
	write  engine.Write // the latest result of next
	isDone bool         // next has no more writes
}

// update returns v, or a copy with a new note. The copy keeps the revision and the stamp, by which
// a repair recognizes the commit.
func (u *noteUpdater) update(v *table.Version) (*table.Version, error) {
	if u.isDone || !bytes.HasPrefix(v.Key, []byte(SyncFamily+"\x00")) {
		return v, nil
	}

	// Skip the writes to earlier keys.
	key := borrowedString(table.UserKey(v.Key))
	for u.write.Key < key {
		write, err, ok := u.next()
		u.write, u.isDone = write, !ok
		if err != nil || u.isDone {
			return v, err
		}
	}
	if u.write.Key != key {
		return v, nil
	}

	updated := *v
	updated.Value, updated.Size = u.write.Value, len(u.write.Value)
	updated.Expires = u.write.Expires.UnixMilli()
	return &updated, nil
}
