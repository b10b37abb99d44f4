package local

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"kvsh/engine"
	"kvsh/engine/log"
	"kvsh/engine/manifest"
	"kvsh/engine/ospath"
	"kvsh/engine/recovery"
	"kvsh/engine/setting"
	"kvsh/engine/vfs"
)

// If the setting fsync is not "always", commits are synced later: a second later with "interval", and by the next
// change of the settings or merge of tables in any case.

// syncOnTimer runs when the timer ends. After an error, it tries again later. It reports the first one, unless only another
// process holds the lock for too long.
func (db *DB) syncOnTimer() {
	done, err := db.beginCall(context.Background())
	if err != nil {
		return // Close has synced
	}
	defer done()
	err = db.syncNow()
	if err == nil {
		return
	}
	db.commitMu.Lock()
	defer db.commitMu.Unlock()
	if !errors.Is(err, engine.ErrBusy) && !db.writer.syncErrorReported {
		db.writer.syncErrorReported = true
		db.opts.warn(fmt.Sprintf("sync the log: %v", err))
	}
	db.writer.syncTimer.Reset(syncEvery)
}

// syncNow syncs the commits that are not on disk yet.
func (db *DB) syncNow() error {
	err := db.withWriteLock(context.Background(), db.syncDeferredCommits)
	if !errors.Is(err, engine.ErrReplaced) {
		return err
	}
	// The commits are in the directory that is open, whatever its name is now. Forget has synced them in
	// the new database before it removes this one, which looks damaged until it is gone.
	db.commitMu.Lock()
	defer db.commitMu.Unlock()
	err = db.syncReplacedLog(err)
	isRemoved := errors.Is(err, fs.ErrNotExist) || (errors.Is(err, engine.ErrDamaged) && db.hasSuccessor())
	if err != nil && !isRemoved {
		return err
	}
	db.writer.syncTimer = nil
	return nil
}

// syncReplacedLog is syncLog for a directory that was renamed or removed. replaced is the error that says so.
func (db *DB) syncReplacedLog(replaced error) error {
	info, err := db.dir.Stat(".")
	if err == nil && !vfs.SameFile(info, db.dirInfo) && db.hasSuccessor() {
		return nil // vfs.Dir.Hold does nothing on some systems, so db.dir is the new database
	}
	if !db.writer.hasUnsyncedRecords {
		return db.syncLog()
	}
	// The segments must be copied. So others must not write meanwhile, and it matters what they have done.
	db.writer.closeLog()
	if err := db.writer.lock.Take(context.Background(), db.dir, db.opts.wait()); err != nil {
		return err
	}
	defer db.writer.lock.Release()
	info, err = db.dir.Stat(".")
	if err != nil || !vfs.SameFile(info, db.dirInfo) { // vfs.Dir.Hold does nothing on some systems
		return errors.Join(replaced, err)
	}
	found, err := recovery.Recover(db.dir, db.boot, db.opts.now(), db.opts.notify)
	if err != nil {
		return err
	}
	if !found.Man.Ident.Is(&db.identity) { // somebody has copied other files into the directory
		return replaced
	}
	return recovery.MakeDurable(db.dir, max(found.Mark.Durable, found.Man.Flushed.Rev), found.End)
}

// hasSuccessor reports whether db.path holds a database that forget, repair or restore has put in the place of this one
// after its last commit. The new database was synced before it got its name, so no commit is left to sync.
func (db *DB) hasSuccessor() bool {
	man, err := manifest.Read(vfs.At(db.opts.FS, db.path))
	if err != nil {
		return false
	}
	isReplacement := !man.Ident.Is(&db.identity) && man.Ident.Source() == db.identity.Source()
	hasAllCommits := man.Flushed.Rev >= db.writer.mark.Pos.Rev
	return isReplacement && hasAllCommits
}

// syncDeferredCommits syncs the commits that are not on disk yet, and writes to MARK that they are. The
// caller holds the write lock.
func (db *DB) syncDeferredCommits() error {
	if db.writer.hasDeferredSync {
		if err := db.syncLog(); err != nil {
			return err
		}
		if err := log.WriteMark(db.dir, &db.writer.markFile, &db.writer.mark); err != nil {
			return err
		}
	}
	db.writer.syncTimer, db.writer.syncErrorReported = nil, false
	return nil
}

// syncEvery is the time between syncs if the setting fsync is "interval".
const syncEvery = time.Second

// syncLater starts the timer if the setting fsync is "interval".
func (w *writer) syncLater() {
	if w.syncTimer != nil || w.man.Setting(setting.Fsync, setting.Always) != setting.Interval {
		return
	}
	w.syncTimer = time.AfterFunc(syncEvery, w.syncFunc)
}

// syncLog syncs all records of the log, even if other processes wrote them, and updates db.writer.mark.
// The caller holds the write lock and writes MARK. After an error, the next write opens the log again,
// and the next syncLog copies the segments.
func (db *DB) syncLog() error {
	w := &db.writer
	var err error
	if w.hasUnsyncedRecords {
		w.closeLog() // it has the old files open
		err = recovery.MakeDurable(db.dir, max(w.mark.Durable, w.man.Flushed.Rev), w.mark.Pos)
	} else {
		err = db.syncSegments()
	}
	if err != nil {
		w.closeLog()
		return err
	}
	w.hasDeferredSync, w.hasUnsyncedRecords = false, false
	w.mark.Durable, w.mark.SyncedAt = w.mark.Pos.Rev, db.opts.now().UnixMilli()
	return nil
}

// syncSegments syncs the segments of the log and their names.
func (db *DB) syncSegments() error {
	firsts, _, err := log.ListSegments(db.dir, log.Dir)
	if err != nil {
		return err
	}
	for _, first := range firsts {
		if err := vfs.SyncFile(db.dir, ospath.Join(log.Dir, log.SegmentName(first))); err != nil {
			return err
		}
	}
	return log.SyncDirs(db.dir)
}

// ensureLogSynced syncs the log if the setting fsync is not "always". It must run before MANIFEST
// says up to which revision the log is flushed. Otherwise a power failure could leave a log that ends
// before that revision, which looks like damage.
func (db *DB) ensureLogSynced() error {
	if db.writer.syncsEachCommit {
		return nil
	}
	return db.syncLog()
}
