package local

import (
	"time"

	"kvsh/engine/vfs"
)

// A DB caches the last state that it has read in db.base, and keeps the tables and segments of that
// state open. If another process removes those files, their disk space is not freed until they are
// closed. A DB that is in use notices the removal at its next read. For an idle DB, a timer checks.

const idleCheckEvery = 2 * time.Second

// startIdleTimer starts or restarts the timer. The caller holds mu, and has just set db.base.
func (db *DB) startIdleTimer() {
	hasRemovableFiles := db.opts.FS == vfs.OS && db.exists.Load() && !db.isSnapshot()
	if !hasRemovableFiles {
		return
	}
	if db.idleTimer == nil {
		db.idleTimer = time.AfterFunc(idleCheckEvery, db.releaseIfStale)
	} else {
		db.idleTimer.Reset(idleCheckEvery)
	}
}

// releaseIfStale closes the files of the last state if MANIFEST has changed, or if the database is
// gone. Transactions that are running keep their files. The next read opens the files again.
func (db *DB) releaseIfStale() {
	db.mu.Lock()
	defer db.mu.Unlock()
	if db.closed || db.base == nil {
		return
	}
	if !db.isBaseStale() {
		db.idleTimer.Reset(idleCheckEvery)
		return
	}

	db.base.Release()
	db.base = nil
	db.invalidateBase()
	db.cache.Keep(func(uint64) bool { return false }) // keep no table open
}

// isBaseStale reports whether some files of db.base may have been removed. An error counts as
// stale. The caller holds mu.
func (db *DB) isBaseStale() bool {
	info, err := db.opts.FS.Stat(db.dir.Path())
	if err != nil || !vfs.SameFile(info, db.dirInfo) {
		return true
	}

	// The file MARK has the generation of MANIFEST, which changes when tables are removed. If MARK
	// cannot be trusted, any change of the log counts.
	probe, err := db.probeLog()
	if err != nil {
		return true
	}
	if !probe.hasExactMark() {
		return probe.fingerprint != db.lastFingerprint
	}
	return probe.mark.Generation != db.base.Man.Generation
}
