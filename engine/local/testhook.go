package local

import (
	"context"
	"time"

	"kvsh/engine"
	"kvsh/engine/internal/testhook"
)

// init fills in the variables of package testhook, through which the tests of other engine packages
// reach unexported parts of a DB.
func init() {
	testhook.SetSizes = func(options any, s testhook.Sizes) { options.(*Options).sizes = sizesOf(s) }
	testhook.Open = func(dir, author string, now func() time.Time, s testhook.Sizes) (engine.Store, error) {
		return Open(dir, Options{Author: author, Now: now, sizes: sizesOf(s)})
	}
	testhook.InternalsOf = func(store engine.Store) testhook.Internals {
		db := store.(*DB)
		return testhook.Internals{Flush: db.flush, Maintain: db.maintain, LockTables: db.lockTables, Reload: db.reload, EachWrite: db.eachWrite}
	}
}

func sizesOf(s testhook.Sizes) sizes {
	return sizes{segment: s.Segment, flush: s.Flush, mergeStep: s.MergeStep, table: s.Table, loadMemory: s.Load, smallLoad: s.Small, minHistory: s.Keep, sendPart: s.Send}
}

// maintain flushes the tail of the log, and then trims and merges with the budget of the given
// number of merge steps. Only tests call it.
func (db *DB) maintain(ctx context.Context, steps int) error {
	return db.maintainWithin(ctx, true, int64(steps)*db.opts.sizes.mergeStep)
}
