package local

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/setting"
	"kvsh/engine/vfs"
)

// Info describes a database. It comes from MANIFEST, which has the identity and the settings, from
// MARK, which has the newest commit, and from the sizes of the other files. If a file is damaged,
// the fields that come from it are zero.
type Info struct {
	Database    string     // id in hex, the same in all copies
	Source      string     // the backup name, see DB.Source; without MANIFEST, only the suffix that MARK provides
	Created     time.Time  // when this copy was created
	Rev         engine.Rev // the newest acknowledged revision
	Time        time.Time  // of Rev; zero if nothing was ever committed
	HistoryFrom engine.Rev // first revision whose changes are kept
	HistoryTime time.Time  // the earliest time whose state can be read; zero: all states can
	Fsync       string     // the setting fsync
	Replica     bool       // the setting replica is on
	Bytes       int64      // size of tables/, log/, history/ and quarantine/
}

// Source returns the backup name of this copy of the database: the name that is stored in its
// backups, and tells them from the backups of other copies. A restore that replaces the database
// keeps the name. A restore to another place creates a new one. The name is empty if the database
// does not exist yet.
func (db *DB) Source() string {
	db = db.active()
	if !db.exists.Load() {
		return ""
	}
	return db.identity.Source()
}

// InfoOf describes the database in a directory. It takes no lock, writes nothing, and does
// not read tables or the log, so it is fast for a database of any size. It returns engine.ErrNewer
// or an error of the file system. If fsys is nil, it uses OS.
func InfoOf(fsys vfs.FS, dir string) (i Info, err error) {
	if err := i.read(vfs.At(vfs.OrOS(fsys), dir)); err != nil {
		return i, fmt.Errorf("info %s: %w", dir, err)
	}
	return i, nil
}

// read fills i from the files in dir. A missing or damaged MANIFEST or MARK is not an error.
func (i *Info) read(dir *vfs.Dir) error {
	man, err := manifest.Find(dir)
	switch {
	case err == nil:
		id := &man.Ident
		i.Database, i.Source, i.Created = hex.EncodeToString(id.ID[:]), id.Source(), id.Created
		i.HistoryFrom, i.Fsync, i.Replica = man.HistoryFrom, man.Setting(setting.Fsync, setting.Always), isReplica(man)
		if man.HistoryStamp != 0 {
			i.HistoryTime = man.HistoryStamp.Time().UTC()
		}
	case errors.Is(err, engine.ErrNoDatabase) || errors.Is(err, engine.ErrDamaged):
		man = new(manifest.Manifest)
	default:
		return err
	}

	// reason says why MARK cannot be used, and is empty if it can.
	mark, reason, err := log.MarkOf(dir, man.Ident.Copy)
	if err != nil {
		return err
	}
	if i.Source == "" && mark.Copy != 0 {
		// A backup name is the database ID in hex, followed by a suffix from the copy ID. MARK has
		// only the copy ID, so cut off the rest.
		id := manifest.Identity{Copy: mark.Copy}
		i.Source = id.Source()[2*len(id.ID):]
	}
	if reason == "" && mark.Pos.Stamp != 0 {
		i.Rev, i.Time = mark.Pos.Rev, mark.Pos.Stamp.Time().UTC()
	}

	for _, folder := range []string{table.Dir, log.Dir, log.HistoryDir, manifest.QuarantineDir} {
		entries, err := dir.ReadDir(folder)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		for _, e := range entries {
			if file, err := e.Info(); err == nil && file.Mode().IsRegular() {
				i.Bytes += file.Size()
			}
		}
	}
	return nil
}

// ID returns the number that tells this copy of the database from others. A restored snapshot has
// another one, whereas Forget keeps it. If the database does not exist yet, ID creates it.
func (db *DB) ID(ctx context.Context) (uint64, error) {
	db = db.active()
	done, err := db.beginCall(ctx)
	if err != nil {
		return 0, err
	}
	defer done()
	if err := db.create(ctx); err != nil {
		return 0, err
	}
	return cmp.Or(db.syncID, db.identity.Copy), nil
}
