package serverbackup

import (
	"context"

	"kvsh/engine"
	"kvsh/engine/disk/table"
	"kvsh/engine/history"
	"kvsh/engine/remote/transfer"
	"kvsh/engine/setting"
	"kvsh/engine/syncer"
)

// The state in a snapshot has no tombstones. If a key was deleted or has expired since the last
// sync, its sync metadata still describes the value, and after a restore the other copies would
// bring that value back. So a snapshot of a Server gets the metadata that the next sync would
// write, as a snapshot of a directory does. The server itself does not change.

// unsyncedDeletes holds the new sync metadata of such keys, by the internal key of the metadata.
type unsyncedDeletes map[string]engine.Write

// readUnsyncedDeletes returns the unsynced deletes in the state of a revision.
func (s *Server) readUnsyncedDeletes(ctx context.Context, rev engine.Rev) (unsyncedDeletes, error) {
	isSynced, err := syncer.IsSynced(ctx, s.Backups)
	if err != nil || !isSynced {
		return nil, err
	}
	keep, err := setting.KeepOf(ctx, s.Backups)
	if err != nil {
		return nil, err
	}

	deletes := make(unsyncedDeletes)
	err = s.ViewAt(ctx, rev, func(tx engine.Tx) error {
		for write, err := range syncer.EndedNotes(tx, s.writerID, keep) {
			if err != nil {
				return err
			}
			deletes[history.SyncFamily+"\x00"+write.Key] = write
		}
		return nil
	})
	return deletes, err
}

// update returns v, or a changed copy if v is the metadata of an unsynced delete. The copy keeps
// the revision and the stamp.
func (d unsyncedDeletes) update(v table.Version) (_ table.Version, isChanged bool) {
	write, ok := d[string(v.Key)]
	if !ok {
		return v, false
	}
	entry := write.Entry()
	updated := transfer.VersionOf(&entry)
	v.Value, v.Size, v.Expires = updated.Value, updated.Size, updated.Expires
	return v, true
}
