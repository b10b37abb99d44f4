package local

import (
	"context"
	"time"
)

// Every process that opens the database searches the whole tail of the log, at about 0.2 µs per record. A long tail
// therefore slows down each one-shot command, while a DB that stays open reads it only once and is faster if it folds rarely.
//
// So a DB folds a long tail at once only after its first commit, which is usually also its last. After later commits it
// defers the fold until the tail reaches sizes.fold, until Close, or until the timer of Options.Background fires.

const (
	// longTailRecords is the number of records above which a tail counts as long, whatever its size in bytes.
	longTailRecords = 1024

	// Once the tail is long, a background fold waits for foldDelayFactor times the duration of the previous one, within these
	// bounds. So folds are less frequent where they are expensive, as on a slow disk.
	minFoldDelay    = 250 * time.Millisecond
	maxFoldDelay    = time.Second
	foldDelayFactor = 10
)

// A deferredFold is the fold of a long tail that commits of this DB have left for later.
type deferredFold struct {
	pending  bool
	timer    *time.Timer   // runs while the fold is pending, with Options.Background; otherwise nil
	lastTook time.Duration // duration of the previous background fold
}

// isTailLong reports whether the tail is long enough to slow down one-shot commands. The caller holds the write lock.
func (db *DB) isTailLong() bool {
	w, limit := &db.w, db.opts.sizes.first
	return limit > 0 && (w.tailSize > limit || w.mark.Pos.Rev > w.man.Folded.Rev+longTailRecords)
}

// deferFold schedules or cancels the deferred fold. The caller holds the turn.
func (db *DB) deferFold(pending bool) {
	d := &db.deferred
	d.pending = pending
	switch {
	case pending && d.timer == nil && db.opts.Background:
		delay := min(max(foldDelayFactor*d.lastTook, minFoldDelay), maxFoldDelay)
		d.timer = time.AfterFunc(delay, db.foldInBackground)
	case !pending && d.timer != nil:
		d.timer.Stop()
		d.timer = nil
	}
}

// foldInBackground is called by the timer.
func (db *DB) foldInBackground() {
	done, err := db.use(context.Background())
	if err != nil {
		return // Close does the fold
	}
	defer done()
	start := time.Now()
	db.runDeferredFold()
	db.turn.Lock()
	defer db.turn.Unlock()
	db.deferred.lastTook = time.Since(start)
}

// runDeferredFold does the deferred fold, if one is pending, and the merge step that follows any fold.
func (db *DB) runDeferredFold() {
	db.turn.Lock()
	pending := db.deferred.pending
	db.deferFold(false)
	db.turn.Unlock()
	if pending {
		// The commits are safe in the log whatever happens here. If the cause of an error persists, the next commit that has to
		// fold reports it.
		_ = db.maintainWithin(context.Background(), true, db.opts.sizes.slice)
	}
}
