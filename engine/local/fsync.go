package local

import (
	"context"
	"errors"
	"fmt"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/recovery"
	"kvsh/engine/ospath"
	"kvsh/engine/setting"
	"kvsh/engine/vfs"
)

// This file makes commits durable after they have returned. The setting fsync says when:
//
//	always    each commit fsyncs its own record, so nothing is deferred
//	interval  a timer fsyncs the log a second later, or Close does if it comes first
//	never     the log is fsynced only by maintenance, such as a flush, and if a setting changes
//
// The log consists of files called segments. The file MARK says where the log ends (mark.Pos) and
// up to which revision it is on the disk (mark.Durable). DB.writer holds the open log and a copy of
// MARK. It is guarded by DB.commitMu, and the write lock keeps other processes out of the files.

// fsyncInterval is how long a commit waits for its fsync if the setting fsync is "interval".
const fsyncInterval = time.Second

// An fsyncStatus is the part of a writer that tracks what remains to be fsynced.
type fsyncStatus struct {
	// fsyncsEachCommit means that appending to the log also fsyncs it.
	fsyncsEachCommit bool

	// hasDeferredFsync means that this DB has made commits that are not fsynced yet.
	hasDeferredFsync bool

	// mustCopySegments means that the log already had non-durable records when it was opened. An
	// earlier fsync may have failed on them, and Linux reports such a failure only once. So another
	// fsync would prove nothing, and recovery.MakeDurable has to write the segments to new files.
	mustCopySegments bool

	// fsyncTimer calls fsyncFunc, which is DB.onFsyncTimer. It is nil unless an fsync is scheduled.
	fsyncTimer *time.Timer
	fsyncFunc  func()

	// fsyncErrorReported means that the user knows that the scheduled fsync keeps failing.
	fsyncErrorReported bool
}

// initFsyncStatus decides how to fsync a log that is about to be opened. The caller holds the write
// lock.
func (db *DB) initFsyncStatus() error {
	w := &db.writer

	// A replica ignores the setting, because it tells its sender that each commit is durable.
	w.fsyncsEachCommit = w.fsyncSetting() == setting.Always || isReplica(w.man)
	w.mustCopySegments = durableRev(&w.mark, w.man) < w.mark.Pos.Rev

	// The next commit will record in MARK that the whole log is durable, so make that true for the
	// earlier records first.
	if w.mustCopySegments && w.fsyncsEachCommit {
		return db.fsyncLog()
	}
	return nil
}

func (w *writer) fsyncSetting() string { return w.man.Setting(setting.Fsync, setting.Always) }

// durableRev returns the newest revision that is known to be on the disk, in the log or in a table.
func durableRev(mark *log.Mark, man *manifest.Manifest) engine.Rev {
	return max(mark.Durable, man.Flushed.Rev)
}

// deferFsync records that a commit was not fsynced, and starts the timer if the setting asks for
// it.
func (w *writer) deferFsync() {
	w.hasDeferredFsync = true
	if w.fsyncTimer == nil && w.fsyncSetting() == setting.Interval {
		w.fsyncTimer = time.AfterFunc(fsyncInterval, w.fsyncFunc)
	}
}

// onFsyncTimer runs the deferred fsync, and schedules another attempt if that fails. It warns of
// the first failure only, and not at all if another process merely holds the write lock for too
// long.
func (db *DB) onFsyncTimer() {
	done, err := db.beginCall(context.Background())
	if err != nil {
		// The DB is closed, and Close does the fsync.
		return
	}
	defer done()

	err = db.runDeferredFsync()
	if err == nil {
		return
	}

	db.commitMu.Lock()
	defer db.commitMu.Unlock()
	if !errors.Is(err, engine.ErrBusy) && !db.writer.fsyncErrorReported {
		db.writer.fsyncErrorReported = true
		db.opts.warn(fmt.Sprintf("sync the log: %v", err))
	}
	db.writer.fsyncTimer.Reset(fsyncInterval)
}

// runDeferredFsync takes the locks, and fsyncs the commits that are not on the disk yet.
func (db *DB) runDeferredFsync() error {
	err := db.withWriteLock(context.Background(), db.fsyncDeferredCommits)
	_, isTakenOver := errors.AsType[*manifest.OtherHostError](err)
	if isTakenOver || errors.Is(err, engine.ErrReplaced) {
		// The directory was renamed, removed or taken over, which fsync_replaced.go deals with.
		return db.finishAfterReplacement(err)
	}
	return err
}

// fsyncDeferredCommits is the part of runDeferredFsync that runs under the write lock. It records
// the fsync in MARK. After that, the next commit has to start a new timer.
func (db *DB) fsyncDeferredCommits() error {
	w := &db.writer
	if w.hasDeferredFsync {
		if err := db.fsyncLog(); err != nil {
			return err
		}
		if err := log.WriteMark(db.dir, &w.markFile, &w.mark); err != nil {
			return err
		}
	}
	w.fsyncTimer, w.fsyncErrorReported = nil, false
	return nil
}

// ensureLogDurable fsyncs the log, unless every commit does that. It must run before MANIFEST says
// up to which revision the log is flushed. Otherwise a power failure could leave a log that ends
// before that revision, which looks like damage.
func (db *DB) ensureLogDurable() error {
	if db.writer.fsyncsEachCommit {
		return nil
	}
	return db.fsyncLog()
}

// fsyncLog makes all records of the log durable, even if other processes wrote them. It updates
// db.writer.mark, but not the file MARK. The caller holds commitMu. If mustCopySegments is set, it
// holds the write lock too, because the segments are then replaced.
func (db *DB) fsyncLog() error {
	w := &db.writer
	var err error
	if w.mustCopySegments {
		// The open log would go on writing to the files that the copies replace.
		w.closeLog()
		err = recovery.MakeDurable(db.dir, durableRev(&w.mark, w.man), w.mark.Pos)
	} else {
		err = fsyncSegments(db.dir)
	}
	if err != nil {
		// The next write opens the log again, finds the non-durable records, and sets
		// mustCopySegments.
		w.closeLog()
		return err
	}

	w.hasDeferredFsync, w.mustCopySegments = false, false
	w.mark.Durable, w.mark.SyncedAt = w.mark.Pos.Rev, db.opts.now().UnixMilli()
	return nil
}

// fsyncSegments calls fsync for each segment of the log, and for the folders with their names.
func fsyncSegments(dir *vfs.Dir) error {
	firstRevs, _, err := log.ListSegments(dir, log.Dir)
	if err != nil {
		return err
	}
	for _, first := range firstRevs {
		if err := vfs.SyncFile(dir, ospath.Join(log.Dir, log.SegmentName(first))); err != nil {
			return err
		}
	}
	return log.SyncDirs(dir)
}
