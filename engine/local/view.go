package local

import (
	"context"

	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/view"
)

// View implements Store. It takes no lock and writes nothing.
func (db *DB) View(ctx context.Context, fn func(engine.Tx) error) error {
	return db.viewCore(ctx, func(core *txCore) error { return fn(core.tx(ctx)) })
}

// ViewAt implements Store. It takes no lock and writes nothing.
func (db *DB) ViewAt(ctx context.Context, at engine.Rev, fn func(engine.Tx) error) error {
	return db.viewHistoryFrom(ctx, at, func(core *txCore) error {
		if at != engine.Newest {
			if err := core.db.rewindTo(core, at); err != nil {
				return err
			}
		}
		return fn(core.tx(ctx))
	})
}

// viewCore runs fn on a read-only transaction of the newest state.
func (db *DB) viewCore(ctx context.Context, fn func(*txCore) error) error {
	core := &txCore{now: db.opts.now(), readonly: true}
	err := db.retryIfReplaced(func(db *DB) error {
		core.db = db
		return db.beginCallAndPin(ctx, core)
	})
	if err != nil {
		return err
	}
	defer core.db.calls.Done()
	defer core.release()
	return core.runCatchingFaults(fn)
}

// beginCallAndPin registers a call and pins the newest committed state for it. Call db.calls.Done at the
// end. beginCallAndPin does the same as beginCall and txCore.pinnedBase, but locks mu only once, because a View may
// take no longer than one Get.
func (db *DB) beginCallAndPin(ctx context.Context, core *txCore) error {
	db.mu.Lock()
	defer db.mu.Unlock()
	if err := db.beginCallLocked(ctx); err != nil {
		return err
	}
	if err := db.refresh(); err != nil {
		db.calls.Done()
		return err
	}
	db.base.Retain()
	core.base, core.rev, core.logEnd = db.base, db.end.Rev, db.end
	return nil
}

// rewindTo changes a transaction to read an earlier revision.
func (db *DB) rewindTo(core *txCore, at engine.Rev) error {
	if at > core.rev {
		return engine.Errorf(engine.ErrNotYet, "no revision %d yet; the newest is %d", at, core.rev)
	}
	first := core.base.Man.FirstReadable()
	if at < first && at > 0 { // nothing was written up to revision 0
		return history.Gone(at, first, core.base.Man.HistoryStamp)
	}
	stamp, err := db.stampOf(core.base, at)
	if err != nil {
		return err
	}
	core.rev, core.now = at, core.base.Man.ExpiryTime(at, stamp.Time())
	return nil
}

// oldestReadable returns the first revision that core can read. It never returns revision 0,
// the empty state, if there is a commit.
func (db *DB) oldestReadable(core *txCore) (engine.Rev, engine.Stamp, error) {
	first := core.base.Man.FirstReadable()
	if first > 0 {
		return first, core.base.Man.HistoryStamp, nil
	}
	if core.rev == 0 {
		return 0, 0, nil
	}
	stamp, err := db.stampOf(core.base, 1)
	return 1, stamp, err
}

// stampOf returns the stamp of a revision.
func (db *DB) stampOf(base *view.Base, rev engine.Rev) (engine.Stamp, error) {
	switch rev {
	case 0:
		return 0, nil
	case base.Man.Flushed.Rev:
		return base.Man.Flushed.Stamp, nil
	case base.Man.FirstReadable():
		return base.Man.HistoryStamp, nil
	}
	return base.Stamp(db.dir, rev)
}
