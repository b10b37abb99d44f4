package local

import (
	"context"
	"errors"
	"fmt"
	"time"

	"kvsh/engine"
	"kvsh/engine/log"
	"kvsh/engine/manifest"
	"kvsh/engine/ospath"
	"kvsh/engine/recovery"
	"kvsh/engine/setting"
	"kvsh/engine/vfs"
)

// This file makes commits durable after they have returned. The setting fsync says when:
//
//	always    each commit syncs its own record, so nothing is deferred
//	interval  a timer syncs the log a second later, or Close does if it comes first
//	never     the log is synced only by maintenance, such as a flush, and if a setting changes
//
// The log consists of files called segments. The file MARK says where the log ends (mark.Pos) and
// up to which revision it is on the disk (mark.Durable). DB.writer holds the open log and a copy of
// MARK. It is guarded by DB.commitMu, and the write lock keeps other processes out of the files.

// syncInterval is how long a commit stays unsynced if the setting fsync is "interval".
const syncInterval = time.Second

// A syncStatus is the part of a writer that tracks what remains to be synced.
type syncStatus struct {
	// syncsEachCommit means that appending to the log also syncs it.
	syncsEachCommit bool

	// hasDeferredSync means that this DB has made commits that are not synced yet.
	hasDeferredSync bool

	// mustCopySegments means that the log already had unsynced records when it was opened. An
	// earlier fsync may have failed on them, and Linux reports such a failure only once. So another
	// fsync would prove nothing, and recovery.MakeDurable has to write the segments to new files.
	mustCopySegments bool

	// syncTimer calls syncFunc, which is DB.onSyncTimer. It is nil unless a sync is scheduled.
	syncTimer *time.Timer
	syncFunc  func()

	// syncErrorReported means that the user knows that the scheduled sync keeps failing.
	syncErrorReported bool
}

// initSyncStatus decides how to sync a log that is about to be opened. The caller holds the write
// lock.
func (db *DB) initSyncStatus() error {
	w := &db.writer

	// A replica ignores the setting, because it tells its sender that each commit is durable.
	w.syncsEachCommit = w.fsyncSetting() == setting.Always || isReplica(w.man)
	w.mustCopySegments = durableRev(&w.mark, w.man) < w.mark.Pos.Rev

	// After its own fsync, the next commit would declare the earlier records durable too.
	if w.mustCopySegments && w.syncsEachCommit {
		return db.syncLog()
	}
	return nil
}

func (w *writer) fsyncSetting() string { return w.man.Setting(setting.Fsync, setting.Always) }

// durableRev returns the newest revision that is known to be on the disk, in the log or in a table.
func durableRev(mark *log.Mark, man *manifest.Manifest) engine.Rev {
	return max(mark.Durable, man.Flushed.Rev)
}

// deferSync records that a commit was not synced, and starts the timer if the setting asks for it.
func (w *writer) deferSync() {
	w.hasDeferredSync = true
	if w.syncTimer == nil && w.fsyncSetting() == setting.Interval {
		w.syncTimer = time.AfterFunc(syncInterval, w.syncFunc)
	}
}

// onSyncTimer runs the deferred sync, and schedules another attempt if that fails. It warns of the
// first failure only, and not at all if another process merely holds the write lock for too long.
func (db *DB) onSyncTimer() {
	done, err := db.beginCall(context.Background())
	if err != nil {
		// The DB is closed, and Close does the sync.
		return
	}
	defer done()

	err = db.runDeferredSync()
	if err == nil {
		return
	}

	db.commitMu.Lock()
	defer db.commitMu.Unlock()
	if !errors.Is(err, engine.ErrBusy) && !db.writer.syncErrorReported {
		db.writer.syncErrorReported = true
		db.opts.warn(fmt.Sprintf("sync the log: %v", err))
	}
	db.writer.syncTimer.Reset(syncInterval)
}

// runDeferredSync takes the locks, and syncs the commits that are not on the disk yet.
func (db *DB) runDeferredSync() error {
	err := db.withWriteLock(context.Background(), db.syncDeferredCommits)
	if errors.Is(err, engine.ErrReplaced) {
		// The directory was renamed or removed, which fsync_replaced.go deals with.
		return db.finishAfterReplacement(err)
	}
	return err
}

// syncDeferredCommits is the part of runDeferredSync that runs under the write lock. It records the
// sync in MARK. After that, the next commit has to start a new timer.
func (db *DB) syncDeferredCommits() error {
	w := &db.writer
	if w.hasDeferredSync {
		if err := db.syncLog(); err != nil {
			return err
		}
		if err := log.WriteMark(db.dir, &w.markFile, &w.mark); err != nil {
			return err
		}
	}
	w.syncTimer, w.syncErrorReported = nil, false
	return nil
}

// ensureLogSynced syncs the log, unless every commit does that. It must run before MANIFEST says up
// to which revision the log is flushed. Otherwise a power failure could leave a log that ends
// before that revision, which looks like damage.
func (db *DB) ensureLogSynced() error {
	if db.writer.syncsEachCommit {
		return nil
	}
	return db.syncLog()
}

// syncLog makes all records of the log durable, even if other processes wrote them. The caller
// holds the write lock, and writes the updated db.writer.mark to MARK.
func (db *DB) syncLog() error {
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
		// The next write opens the log again, finds the unsynced records, and sets mustCopySegments.
		w.closeLog()
		return err
	}

	w.hasDeferredSync, w.mustCopySegments = false, false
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
