package backups

import (
	"context"
	"slices"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/history"
	"kvsh/engine/local"
	"kvsh/engine/manifest"
	"kvsh/engine/progress"
	"kvsh/engine/setting"
	"kvsh/engine/syncer"
	"kvsh/engine/vfs"
)

// RestoreToServer verifies a plain snapshot, and restores it into the empty database at url. Like a restored directory, a new
// database continues the series of the snapshot, and has its settings and its sync metadata. A database whose keys had all been
// deleted remains the same database, so the restored keys count as new writes there.
func RestoreToServer(ctx context.Context, snapshot string, server ServerStore, url string) (backup.Info, error) {
	info, err := backup.Verify(ctx, nil, snapshot)
	if err != nil {
		return info, err
	}
	db, err := local.Open(snapshot, local.Options{ReadOnly: true, MustExist: true})
	if err != nil {
		return info, err
	}
	defer db.Close()
	err = server.Restore(engine.WithStampAfter(ctx, info.Stamp), func(isNew bool, put func(...engine.Write) error) error {
		step := progress.Begin(ctx, progress.Progress{Doing: "write", Total: info.Keys})
		err := copyKeys(ctx, db, isNew, func(writes ...engine.Write) error {
			if !engine.IsReserved(writes[0].Family) {
				progress.Add(step, 1)
			}
			return put(writes...)
		})
		if err != nil || !isNew {
			return err
		}
		return copyIdentity(ctx, snapshot, server, url)
	})
	return info, err
}

// copyKeys passes the keys of db to put. The other reserved column families are left out, because they refer to revisions.
func copyKeys(ctx context.Context, db *local.DB, withSyncState bool, put func(...engine.Write) error) error {
	isSynced, err := syncer.IsSynced(ctx, db)
	if err != nil {
		return err
	}
	return db.View(ctx, func(tx engine.Tx) error {
		if isSynced && withSyncState {
			if err := syncer.Export(ctx, db, put); err != nil {
				return err
			}
			return copyFamilies(tx, []string{history.ConflictFamily}, put)
		}
		families, err := tx.Families()
		if err != nil {
			return err
		}
		return copyFamilies(tx, append(slices.DeleteFunc(families, engine.IsReserved), ""), put)
	})
}

func copyFamilies(tx engine.Tx, families []string, put func(...engine.Write) error) error {
	for _, family := range families {
		for e, err := range tx.In(family).Scan(engine.Range{}) {
			if err == nil {
				err = put(engine.Write{Family: family, Key: e.Key, Value: e.Value, Expires: e.Expires})
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// copyIdentity makes the database at url a new copy of the database in a snapshot, with the same history.keep.
func copyIdentity(ctx context.Context, snapshot string, server ServerStore, url string) error {
	t, err := backup.OpenSnapshot(vfs.OS, snapshot)
	if err != nil {
		return err
	}
	defer t.Release()
	if keep := backup.ManifestOf(&t.Info).Setting(setting.Keep, ""); keep != "" {
		if err := server.SetSetting(ctx, setting.Keep, keep); err != nil {
			return err
		}
	}
	id := newServerIdentity(url)
	id.ID = t.Info.Database
	id.restored = manifest.Restore{Stamp: t.Info.SnapshotStamp, Copy: id.Copy}
	return server.SetIdentity(ctx, id.String())
}
