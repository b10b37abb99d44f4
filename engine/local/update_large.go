package local

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"runtime/debug"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/disk/view"
)

// UpdateLarge commits any number of writes that depend on the state of the database, such as the
// deletes of all keys that match a pattern. It has the isolation of Update and the limited memory
// of Load, and never returns engine.ErrConflict.
//
// read is the transaction of a running View of db. UpdateLarge calls compute with it, and prepares
// the commit without the write lock. If others have meanwhile written a key for which isInvolved
// returns true, it calls compute again with the newest state while it holds the lock. So neither
// function may wait for anything. isInvolved must return true for every key that compute writes or
// depends on.
func (db *DB) UpdateLarge(
	ctx context.Context, read engine.Tx,
	compute func(engine.Tx) iter.Seq2[engine.Write, error], isInvolved func(family, key string) bool,
) (engine.LoadResult, error) {
	return db.UpdateLargeWith(ctx, read, compute, isInvolved, LargeOptions{})
}

// LargeOptions are the options of UpdateLargeWith.
type LargeOptions struct {
	// Rewrite also writes the keys that already have their new value and expiry, as Update does.
	// They count as changed.
	Rewrite bool

	// Presorted promises that the writes are in strictly ascending order, by column family and
	// then by key. They then need no sort.
	Presorted bool

	// CommitTime backdates the commit, as in engine.LoadOptions.
	CommitTime time.Time
}

// UpdateLargeWith is like UpdateLarge, with options.
func (db *DB) UpdateLargeWith(
	ctx context.Context, read engine.Tx,
	compute func(engine.Tx) iter.Seq2[engine.Write, error], isInvolved func(family, key string) bool,
	o LargeOptions,
) (engine.LoadResult, error) {
	reader, ok := read.(*familyTx)
	if !ok {
		return engine.LoadResult{}, engine.ErrUnsupported
	}

	// Commit to the database that was read. If it has been replaced since, the commit fails.
	db = reader.db
	done, err := db.beginCall(ctx)
	if err != nil {
		return engine.LoadResult{}, err
	}
	defer done()
	if err := db.checkWritable(); err != nil {
		return engine.LoadResult{}, err
	}

	// Prepare the writes without the lock. That fails with ErrUnavailable if other processes merge
	// tables faster than compute reads them, in which case it is repeated under the lock.
	u := largeUpdate{db: db, opts: o, compute: compute}
	defer u.discard()
	err = u.prepare(ctx, reader.txCore)
	lostTables := errors.Is(err, engine.ErrUnavailable)
	if err != nil && !lostTables {
		return engine.LoadResult{}, err
	}
	if err == nil && u.load.count == 0 {
		return engine.LoadResult{Rev: reader.rev}, nil
	}

	if err := db.create(ctx); err != nil {
		return engine.LoadResult{}, err
	}

	// Under the write lock, prepare the writes again if they are out of date, and commit them.
	rev, err := db.transact(ctx, o.CommitTime, func(core *txCore) (err error) {
		isStale := lostTables
		if !isStale {
			isStale, err = db.isTouchedSince(ctx, core, reader.logEnd, func(ikey []byte) bool {
				family, key := table.SplitKey(ikey)
				return isInvolved(string(family), string(key))
			})
		}
		if err == nil && isStale {
			err = u.prepare(ctx, core)
		}
		if err != nil {
			return err
		}
		return u.addTo(core)
	})
	if err != nil {
		return engine.LoadResult{}, err
	}

	if u.tables != nil {
		// Only the log refers to the new tables so far. A flush adds them to MANIFEST.
		db.flushAndMaintain(ctx)
	}
	u.load.result.Rev = rev
	return u.load.result, nil
}

// A largeUpdate holds the prepared writes of one call of UpdateLarge.
type largeUpdate struct {
	db      *DB
	opts    LargeOptions
	compute func(engine.Tx) iter.Seq2[engine.Write, error]

	load   loader              // sorts the writes and counts the result; see load.go
	items  []table.Version     // the prepared writes, if they fit in a record
	tables *manifest.RunWriter // the prepared writes otherwise
}

// prepare computes the writes from the state that core reads. They replace the writes of an earlier call.
func (u *largeUpdate) prepare(ctx context.Context, core *txCore) (err error) {
	if u.opts.Presorted {
		return core.retryIfTableVanished(func() error { return u.preparePresorted(ctx, core) })
	}

	u.reset(ctx)
	memory := u.db.opts.sizes.loadMemory / 2 // compute may have a sorter of its own
	if err := u.load.openSorter(memory); err != nil {
		return err
	}
	if err := u.load.sortItems(ctx, u.compute(&familyTx{txCore: core, ctx: ctx})); err != nil {
		return err
	}

	// As in a load, a small result will go into a record of the log, and a large one into new
	// tables.
	if u.load.bytes <= u.db.opts.sizes.smallLoad {
		u.items, err = u.load.sortedItems(ctx)
		return err
	}
	if err := u.db.create(ctx); err != nil {
		return err
	}
	u.tables, err = u.load.writeTables(ctx, core)
	return err
}

// preparePresorted is prepare for writes that are in key order already. They need no sorter and no
// temporary files, and the tables are written while compute is still running.
func (u *largeUpdate) preparePresorted(ctx context.Context, core *txCore) (err error) {
	defer table.CatchFault(&err, debug.SetPanicOnFault(true))
	u.reset(ctx)
	j, now := join{core: core}, core.now.UnixMilli()
	defer j.close()

	var v table.Version
	for w, err := range u.compute(&familyTx{txCore: core, ctx: ctx}) {
		if err := cmp.Or(err, ctx.Err(), u.load.accept(w)); err != nil {
			return err
		}
		v = table.VersionOf(w, v.Key[:0])
		if u.tables != nil {
			if err := u.load.writeIfChanged(&j, &v, now, u.tables.Add); err != nil {
				return err
			}
			continue
		}

		// Keep the writes in memory for as long as they fit in a record.
		u.items = append(u.items, view.CopyVersion(v))
		v.Key = nil
		if u.load.bytes <= u.db.opts.sizes.smallLoad {
			continue
		}
		if err := u.db.create(ctx); err != nil {
			return err
		}
		u.tables = u.db.newTableWriter(table.KindIngest)
		for i := range u.items {
			if err := u.load.writeIfChanged(&j, &u.items[i], now, u.tables.Add); err != nil {
				return err
			}
		}
		u.items = nil
	}

	if u.tables == nil {
		return nil
	}
	return u.tables.Finish()
}

// reset discards the prepared writes, and begins to count afresh.
func (u *largeUpdate) reset(ctx context.Context) {
	u.discard()
	u.load = loader{db: u.db, replaceCheck: engine.ReplaceCheckOf(ctx), rewrites: u.opts.Rewrite}
}

// addTo adds the prepared writes to the transaction that commits them.
func (u *largeUpdate) addTo(core *txCore) error {
	if u.tables == nil {
		return u.load.writeChanged(core, u.items)
	}
	return core.addTables(u.tables)
}

// discard frees the memory and the temporary files of the prepared writes.
func (u *largeUpdate) discard() {
	u.tables.Close()
	if u.load.sorter != nil {
		u.load.sorter.Close()
	}
	u.items, u.tables = nil, nil
}
