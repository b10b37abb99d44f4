package backups

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"time"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/history"
	"kvsh/engine/local"
	"kvsh/engine/manifest"
	"kvsh/engine/progress"
	"kvsh/engine/setting"
	"kvsh/engine/syncer"
	"kvsh/engine/table"
	"kvsh/engine/vfs"
)

// RestoreToServer verifies a plain snapshot, and restores it into the empty database at url. Like a restored directory, the
// database continues the series of the snapshot, and has its settings. Only a new database also gets its sync metadata and its
// age: where all keys had been deleted, the restored keys count as new writes, so that they win over those deletes.
func RestoreToServer(ctx context.Context, snapshot string, server ServerStore, url string) (backup.Info, error) {
	info, err := verifyUnmapped(ctx, snapshot)
	if err != nil {
		return info, err
	}
	text, syncID, _ := server.Identity(ctx) // an unfinished restore has no identity to read
	previous := parseServerIdentity(text, syncID, url)
	err = server.Restore(engine.WithStampAfter(ctx, info.Stamp), func(isNew bool, put func(...engine.Write) error) error {
		step := progress.Begin(ctx, progress.Progress{Doing: "write", Total: info.Keys})
		err := copyKeys(ctx, snapshot, isNew, func(writes ...engine.Write) error {
			if !engine.IsReserved(writes[0].Family) {
				progress.Add(step, 1)
			}
			return put(writes...)
		})
		if err != nil {
			return err
		}
		if isNew {
			stamp := binary.BigEndian.AppendUint64(nil, uint64(info.Stamp))
			if err := put(engine.Write{Family: setting.RestoreFamily, Key: setting.RestoreStampKey, Value: stamp}); err != nil {
				return err
			}
		}
		if err := copyRetention(ctx, snapshot, server, isNew); err != nil {
			return err
		}
		return copyIdentity(ctx, snapshot, server, url, previous)
	})
	return info, err
}

// copyKeys passes the keys of a snapshot to put. Of the reserved column families, only the state of sync can be copied.
func copyKeys(ctx context.Context, snapshot string, withSyncState bool, put func(...engine.Write) error) error {
	db, err := local.Open(snapshot, local.Options{ReadOnly: true, MustExist: true})
	if err != nil {
		return err
	}
	defer db.Close()
	isSynced, err := syncer.IsSynced(ctx, db)
	if err != nil {
		return err
	}
	isWanted := func(family string) bool { return !engine.IsReserved(family) }
	if isSynced && withSyncState {
		if err := syncer.Export(ctx, db, put); err != nil {
			return err
		}
		isWanted = func(family string) bool { return family == history.ConflictFamily }
	}
	return eachLive(ctx, snapshot, nil, func(family, key []byte, v *table.Version) error {
		if !isWanted(string(family)) {
			return nil
		}
		w := engine.Write{Family: string(family), Key: string(key), Value: bytes.Clone(v.Value)}
		if v.Expires != 0 {
			w.Expires = time.UnixMilli(v.Expires)
		}
		return put(w)
	})
}

// copyRetention gives the database the history.keep of a snapshot. It never shortens the setting of a database that has a history.
func copyRetention(ctx context.Context, snapshot string, server ServerStore, isNew bool) error {
	t, err := backup.OpenSnapshot(vfs.OS, snapshot)
	if err != nil {
		return err
	}
	defer t.Release()
	text := backup.ManifestOf(&t.Info).Setting(setting.Keep, setting.DefaultKeep)
	if !isNew {
		saved, savedErr := setting.ParseKeep(text)
		current, currentErr := setting.KeepOf(ctx, server)
		if err := errors.Join(savedErr, currentErr); err != nil || saved <= current {
			return err
		}
	}
	return server.SetSetting(ctx, setting.Keep, text)
}

// copyIdentity makes the database at url a new copy of the database in a snapshot.
func copyIdentity(ctx context.Context, snapshot string, server ServerStore, url string, previous serverIdentity) error {
	t, err := backup.OpenSnapshot(vfs.OS, snapshot)
	if err != nil {
		return err
	}
	defer t.Release()
	id := newServerIdentity(url)
	id.ID = t.Info.Database
	if id.ID == previous.ID { // the series goes on, even if the URL has changed
		id.location = previous.location
	}
	id.restored = manifest.Restore{Stamp: t.Info.SnapshotStamp, Copy: id.Copy}
	return server.SetIdentity(ctx, id.String())
}
