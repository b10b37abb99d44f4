package local

import (
	"time"

	"kvsh/engine/vfs"
)

// A DB keeps the tables and segments of the last state that it has read open. If another process
// removes them, their space is not free until they are closed. A DB that is in use notices that at
// its next read. For an idle one, a timer does.

const idleCheckEvery = 2 * time.Second

// startIdleTimer starts the timer. The caller holds mu, and has just set db.base.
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
	db.cache.Keep(func(uint64) bool { return false })
}

// isBaseStale reports whether db.base may have files that were removed. The caller holds mu.
func (db *DB) isBaseStale() bool {
	info, err := db.opts.FS.Stat(db.path)
	if err != nil || !vfs.SameFile(info, db.dirInfo) {
		return true
	}

	probe, err := db.probeLog()
	if err != nil {
		return true
	}
	if !probe.hasExactMark() {
		return probe.fingerprint != db.lastFingerprint
	}
	return probe.mark.Generation != db.base.Man.Generation
}
