package local

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"runtime"
	"time"

	"kvsh/engine"
	"kvsh/engine/manifest"
	"kvsh/engine/vfs"
)

// Transactions of one process that wait at the same time share one write and one fsync. This is
// called group commit (DeWitt et al., "Implementation Techniques for Main Memory Database Systems",
// 1984). The transactions of a round run one after the other, and each sees what the earlier ones
// have written. The last one commits for all when nobody else is waiting. No transaction returns
// before the commit. If it fails, all transactions of the round fail.

// join waits for the turn. The previous transaction may have left the commit of the round to this
// one. So if join gives up, a goroutine takes the turn later and calls leave. The caller must have
// called use.
func (db *DB) join(ctx context.Context) (err error) {
	db.waiting.Add(1)
	select {
	case db.turn <- struct{}{}:
		db.waiting.Add(-1)
		return nil
	default:
	}
	// Work of this process, such as a sync, is short. So wait for it even if the
	// user does not want to wait for other processes.
	timer := time.NewTimer(max(db.opts.wait(), time.Second))
	defer timer.Stop()
	select {
	case db.turn <- struct{}{}:
		db.waiting.Add(-1)
		return nil
	case <-timer.C:
		err = &engine.BusyError{Pid: os.Getpid(), Command: "another transaction of this process"}
	case <-ctx.Done():
		err = ctx.Err()
	}
	db.users.Add(1)
	go func() {
		defer db.users.Done()
		db.turn.Lock()
		db.waiting.Add(-1)
		if db.round != nil {
			db.leave(db.round)
		} else {
			db.turn.Unlock()
		}
	}()
	return err
}

// inRound calls add, which adds records to the current round, and waits until the round is committed. It
// returns the result of add.
func (db *DB) inRound(ctx context.Context, add func(*round) (engine.Rev, error)) (engine.Rev, error) {
	if err := db.join(ctx); err != nil {
		return 0, err
	}
	if db.round == nil {
		if err := db.canWrite(); err != nil {
			db.turn.Unlock()
			return 0, err
		}
	}
	r, err := db.enter(ctx)
	if r == nil {
		db.turn.Unlock()
		return 0, err
	}
	depends := len(r.records) > 0
	rev, err := func() (engine.Rev, error) {
		defer db.leave(r) // even if add panics, because others wait for the turn
		return add(r)
	}()
	<-r.done
	if r.err != nil && (depends || err == nil) {
		return 0, r.err
	}
	return rev, err
}

// enter returns the current round. If there is none, it takes the write lock and begins one. The
// caller holds the turn.
func (db *DB) enter(ctx context.Context) (*round, error) {
	if db.round != nil {
		return db.round, nil
	}
	if err := db.w.prepare(ctx, db); err != nil {
		return nil, err
	}
	at := db.w.mark.Pos
	db.round = &round{start: at, durable: db.w.mark.Durable >= at.Rev, rev: at.Rev, sum: at.Sum, noSum: at.NoSum, stamp: at.Stamp, done: make(chan struct{})}
	return db.round, nil
}

// leave gives the turn to the next transaction. If none is waiting, or if the round is full, it
// first commits the round.
func (db *DB) leave(r *round) {
	defer db.turn.Unlock()
	if db.waiting.Load() == 0 {
		runtime.Gosched() // the transactions that follow those of the last round get the time to join
	}
	if db.waiting.Load() > 0 && r.size < maxRoundSize && len(r.records) < maxRoundRecords {
		return
	}
	db.commitRound(r)
	db.finish(r)
}

// commitRound writes the records of a round to the log, and keeps the write lock.
func (db *DB) commitRound(r *round) {
	if len(r.records) == 0 {
		return
	}
	if r.err = db.separateDays(r); r.err != nil {
		return
	}
	if r.err = db.w.commit(db, r); r.err == nil {
		db.publish(r)
		db.noteCommit(r)
	}
}

// finish ends a round: it releases the write lock, and the transactions of the round return.
func (db *DB) finish(r *round) {
	db.round = nil
	db.w.lock.Release()
	close(r.done)
}

// exclusive commits the current round, and then runs f while it holds the write lock. It is for
// changes of files that are not transactions.
func (db *DB) exclusive(ctx context.Context, f func() error) error {
	if err := db.join(ctx); err != nil {
		return err
	}
	defer db.turn.Unlock()
	r, err := db.enter(ctx)
	if err != nil {
		return err
	}
	defer db.finish(r)
	db.commitRound(r)
	if r.err != nil {
		return r.err
	}
	return f()
}

// publish makes a committed round visible to the readers of this DB, and wakes its watches.
func (db *DB) publish(r *round) {
	db.mu.Lock()
	defer db.mu.Unlock()
	if db.base != nil && db.end.Matches(r.start) && db.lastFingerprint != "" {
		ok := true
		for _, v := range r.pending {
			db.base.Tail.Mem.Add(v)
		}
		for i := range r.ingests {
			ok = db.base.Tail.Add(&r.ingests[i]) == nil && ok
		}
		db.end = db.w.mark.Pos
		raw := db.w.mark.Encode()
		db.lastFingerprint = string(raw[:])
		if !ok || db.w.mark.Generation != db.base.Man.Generation {
			db.lastFingerprint = ""
		}
	}
	if !db.closed {
		close(db.changed)
		db.changed = make(chan struct{})
	}
}

// canWrite returns an error if this process may not write to the database. Each round of transactions begins with it.
// Loads and merges also call it before they write tables, because they take the write lock only after that.
func (db *DB) canWrite() error {
	if db.isReadOnly() {
		return engine.ErrReadOnly
	}
	if db.exists.Load() {
		err := manifest.MayWrite(vfs.At(db.opts.FS, db.path))
		if errors.Is(err, fs.ErrNotExist) {
			return db.checkNotReplaced()
		}
		return err
	}
	return nil
}

func (db *DB) isReadOnly() bool {
	return db.opts.ReadOnly || db.exists.Load() && db.isSnapshot()
}
