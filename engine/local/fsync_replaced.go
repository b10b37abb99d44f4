package local

import (
	"context"
	"errors"
	"io/fs"

	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/recovery"
	"kvsh/engine/vfs"
)

// A database may be renamed, removed or replaced while some of its commits still wait for their
// fsync (see fsync.go). Ordinary writes then fail with engine.ErrReplaced, but those commits must
// still become durable. They are in the old directory, which DB.dir follows to its new name. On
// some systems it cannot, and leads to whatever is at DB.path now. So there are three cases:
//
//	the old directory can be reached                     fsync its log
//	it was removed                                       nothing is left to fsync
//	it is out of reach, but the new one has the commits  nothing is left to fsync (hasSuccessor)
//
// A database that another host has taken over is treated like a renamed one.

// finishAfterReplacement is runDeferredFsync for a database that is no longer at its path.
// errReplaced is the error that has revealed that. The caller holds no lock.
func (db *DB) finishAfterReplacement(errReplaced error) error {
	db.commitMu.Lock()
	defer db.commitMu.Unlock()
	if err := db.fsyncOldDirectory(errReplaced); err != nil && !db.isDueToRemoval(err) {
		return err
	}
	db.writer.fsyncTimer = nil
	return nil
}

// fsyncOldDirectory makes the log in the old directory durable. The caller holds commitMu.
func (db *DB) fsyncOldDirectory(errReplaced error) error {
	info, err := db.dir.Stat(".")
	isOutOfReach := err == nil && !vfs.SameFile(info, db.dirInfo)
	if isOutOfReach && db.hasSuccessor() {
		return nil
	}

	if db.writer.mustCopySegments {
		return db.copyOldSegments(errReplaced)
	}
	// A plain fsync changes no file, so it needs no write lock.
	return db.fsyncLog()
}

// copyOldSegments makes the log durable by replacing its segments with fsynced copies. It returns
// errReplaced if db.dir no longer holds this database.
func (db *DB) copyOldSegments(errReplaced error) error {
	// A record that another process appended during the copy would be lost, so take the write lock.
	db.writer.closeLog()
	if err := db.writer.lock.Take(context.Background(), db.dir, db.opts.wait()); err != nil {
		return err
	}
	defer db.writer.lock.Release()

	info, err := db.dir.Stat(".")
	if err != nil || !vfs.SameFile(info, db.dirInfo) {
		return errors.Join(errReplaced, err)
	}

	if err := db.networkWriter().Check(db.dir); err != nil {
		return err
	}

	// Others may have committed since this DB did, so find the end of the log again.
	found, err := recovery.Recover(db.dir, db.boot, db.opts.now(), db.opts.notify)
	if err != nil {
		return err
	}
	if !found.Man.Ident.Is(&db.identity) {
		// Somebody has copied the files of another database into the directory.
		return errReplaced
	}
	return recovery.MakeDurable(db.dir, durableRev(&found.Mark, found.Man), found.End)
}

// isDueToRemoval reports whether an error of fsyncOldDirectory only means that the old database was
// removed. While Forget is still removing it, it looks damaged.
func (db *DB) isDueToRemoval(err error) bool {
	if errors.Is(err, fs.ErrNotExist) {
		return true
	}
	return errors.Is(err, engine.ErrDamaged) && db.hasSuccessor()
}

// hasSuccessor reports whether db.path holds a database that forget, repair or restore has put in
// the place of this one after its last commit. The new database was fsynced before it got its name,
// so no commit is left to fsync.
func (db *DB) hasSuccessor() bool {
	man, err := manifest.Read(vfs.At(db.opts.FS, db.dir.Path()))
	if err != nil {
		return false
	}
	// A replacement gets another copy ID, but keeps the backup name (see DB.Source).
	isReplacement := !man.Ident.Is(&db.identity) && man.Ident.Source() == db.identity.Source()
	hasAllCommits := man.Flushed.Rev >= db.writer.mark.Pos.Rev
	return isReplacement && hasAllCommits
}
