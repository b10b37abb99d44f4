package local

import (
	"bytes"
	"context"
	"iter"

	"kvsh/engine"
	"kvsh/engine/disk/table"
	"kvsh/engine/history"
	"kvsh/engine/syncer"
)

// Package syncer keeps metadata about each key in the column family SyncFamily. It learns of a
// deleted or expired key from the history, and records that in the key's metadata at the next sync.
//
// A snapshot may have no history, and it has no tombstones. If it were restored with the old
// metadata, a key that was deleted since the last sync would look lost, and other copies would
// bring it back. So while a snapshot is written, a syncMetadataUpdater substitutes the metadata
// that the next sync would write. The database itself does not change.

// pendingSyncMetadata yields, in key order, the sync metadata that the next sync would write for
// deleted and expired keys. iter.Pull2 runs it in a goroutine of its own, so it has to catch the
// faults of memory-mapped tables itself.
func (t *familyTx) pendingSyncMetadata(yield func(engine.Write, error) bool) {
	err := t.runCatchingFaults(func(*txCore) error {
		// The metadata names its writer by an ID that a copy made with cp must not share, so the ID
		// includes the location of the directory.
		vectorID := t.db.identity.Copy ^ t.db.Location()
		// EndedNotes yields the metadata ("notes") of the deleted and expired ("ended") keys.
		syncer.EndedNotes(t, vectorID, keepIn(t.base.Man))(yield)
		return nil
	})
	if err != nil {
		yield(engine.Write{}, err)
	}
}

// A syncMetadataUpdater merges the writes of pendingSyncMetadata into versions that arrive in key
// order.
type syncMetadataUpdater struct {
	next   func() (engine.Write, error, bool)
	stop   func()
	write  engine.Write // the latest result of next
	isDone bool         // next has no more writes
}

// newSyncMetadataUpdater returns an updater for the state that c reads. The caller must stop it.
func (c *txCore) newSyncMetadataUpdater(ctx context.Context) *syncMetadataUpdater {
	tx := &familyTx{txCore: c, ctx: ctx}
	next, stop := iter.Pull2(tx.pendingSyncMetadata)
	return &syncMetadataUpdater{next: next, stop: stop}
}

// update returns v, or a changed copy if v is sync metadata with a pending write. The copy keeps
// the revision and the stamp, by which a repair recognizes the commit. The keys of successive calls
// must ascend.
func (u *syncMetadataUpdater) update(v *table.Version) (_ *table.Version, isChanged bool, _ error) {
	if u.isDone || !bytes.HasPrefix(v.Key, []byte(history.SyncFamily+"\x00")) {
		return v, false, nil
	}

	// Skip the writes to earlier keys.
	key := borrowedString(table.UserKey(v.Key))
	for u.write.Key < key {
		write, err, ok := u.next()
		u.write, u.isDone = write, !ok
		if err != nil || u.isDone {
			return v, false, err
		}
	}
	if u.write.Key != key {
		return v, false, nil
	}

	updated := *v
	updated.Value, updated.Size = u.write.Value, len(u.write.Value)
	updated.Expires = u.write.Expires.UnixMilli()
	return &updated, true, nil
}
