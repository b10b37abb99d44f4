package local

import (
	"bytes"
	"context"
	"math"
	"runtime/debug"

	"kvsh/engine"
	"kvsh/engine/disk/table"
	"kvsh/engine/disk/view"
	"kvsh/engine/history"
)

// This file finds the keys that differ between two states of the database, without reading all
// keys. Each write of a key is stored as a table.Version with the revision of its commit. A key can
// differ only if it was written between the two revisions, or if it expired between the two times.
// A view.Window selects such versions, and the tables that cannot have any are not read.
//
// ChangedKeys lists the written keys of all column families. Compare also looks up each key in both
// states. Both are built on eachChanged.

// ChangedKeys implements history.Tx. It calls f, in key order, for each key of any family that was
// written after revision after and up to revision upTo.
func (t *familyTx) ChangedKeys(after, upTo engine.Rev, f func(family, key string) (bool, error)) error {
	window := view.Window{After: after, UpTo: upTo}
	return t.eachChanged(t.ctx, &table.Query{KeysOnly: true}, window, func(v *table.Version) (bool, error) {
		family, key := table.SplitKey(v.Key)
		return f(string(family), string(key))
	})
}

// A readPoint identifies a state: a revision, and the time that decides which keys have expired.
type readPoint struct {
	rev       engine.Rev
	unixMilli int64
}

// windowBetween returns the window of the versions that were written or expired between two states.
func windowBetween(a, b readPoint) view.Window {
	return view.Window{
		After: min(a.rev, b.rev),
		UpTo:  max(a.rev, b.rev),
		// The window has the versions that expire after the time Alive and by the time Expired.
		Alive:   min(a.unixMilli, b.unixMilli),
		Expired: max(a.unixMilli, b.unixMilli),
	}
}

// Compare implements history.Comparer. It reads only the writes between the two revisions and, if
// the times differ, the tables with keys that expire.
func (t *familyTx) Compare(
	ctx context.Context, from engine.Tx, r engine.Range, f func(key string, before, now *engine.Entry) bool,
) error {
	old, ok := from.(*familyTx)
	isSameFamily := ok && old.db == t.db && old.family == t.family
	if !isSameFamily || !old.isComparable() || !t.isComparable() {
		return engine.ErrUnsupported
	}

	// Only the transaction with the later revision can read both states.
	fromPoint := readPoint{old.Rev(), old.Now().UnixMilli()}
	toPoint := readPoint{t.Rev(), t.Now().UnixMilli()}
	newer := t
	if fromPoint.rev > toPoint.rev {
		newer = old
	}

	query, isEmpty := queryOf(t.family, &r)
	if isEmpty {
		return nil
	}
	query.KeysOnly = true
	window := windowBetween(fromPoint, toPoint)
	return newer.eachChanged(ctx, &query, window, func(changed *table.Version) (bool, error) {
		key := string(table.UserKey(changed.Key))
		before, err := newer.liveEntryAt(changed.Key, key, fromPoint)
		if err != nil {
			return false, err
		}
		now, err := newer.liveEntryAt(changed.Key, key, toPoint)
		if err != nil {
			return false, err
		}
		return f(key, before, now), nil
	})
}

// liveEntryAt returns the entry of a key in a state, or nil if the key is missing or has expired.
// ikey is the key with its family.
func (c *txCore) liveEntryAt(ikey []byte, key string, at readPoint) (*engine.Entry, error) {
	v, err := c.versionAt(ikey, at.rev)
	if err != nil {
		return nil, err
	}
	if !v.Live(at.unixMilli) {
		return nil, nil
	}
	entry := entryOf(key, &v, false)
	return &entry, nil
}

// isComparable reports whether Compare can be used with the transaction. The transaction must be
// open and have no writes of its own. It must not come from Begin either, because Compare does not
// record its reads for the detection of conflicts.
func (t *familyTx) isComparable() bool {
	isOpen := t.err == nil && !t.done
	return isOpen && t.writes.Len() == 0 && t.reads == nil
}

// A changeVisitor receives a version, which it must not keep, and reports whether it wants more.
type changeVisitor func(*table.Version) (more bool, err error)

// eachChanged visits, in key order, the newest version in the window of each key that the query
// selects. It reads only the tables that may have such versions. It returns engine.ErrHistoryGone
// if the window begins before the first revision that can be read.
func (c *txCore) eachChanged(ctx context.Context, query *table.Query, window view.Window, visit changeVisitor) error {
	// If a merge deletes a table meanwhile, the next try continues after the last visited key.
	unvisited := *query
	unvisited.Ctx = ctx
	return c.retryIfTableVanished(func() error {
		lastKey, err := c.eachChangedInBase(ctx, &unvisited, window, visit)
		continueAfter(&unvisited, lastKey)
		return err
	})
}

// eachChangedInBase is one attempt of eachChanged, on the transaction's current base (its set of
// tables, and the tail of the log). It returns the last key that it has visited, even with an
// error.
func (c *txCore) eachChangedInBase(
	ctx context.Context, query *table.Query, window view.Window, visit changeVisitor,
) (lastKey []byte, err error) {
	base, err := c.pinnedBase()
	if err != nil {
		return nil, err
	}
	first := base.Man.FirstReadable()
	if window.After < first {
		return nil, history.Gone(window.After, first, base.Man.HistoryStamp)
	}

	// Keep these tables open. The visitor may read keys, which can move the transaction to a new
	// base.
	base.Retain()
	defer base.Release()
	defer table.CatchFault(&err, debug.SetPanicOnFault(true))

	sources, err := c.db.changedSources(ctx, base, query, window)
	if err != nil {
		return nil, err
	}
	if c.group != nil {
		// The earlier transactions of the commit group are not in the base yet.
		pending := c.group.memtable().Versions(query, math.MaxUint64)
		sources = append(sources, table.FromSlice(pending, query.Reverse))
	}
	src := table.Merge(sources, query.Reverse)
	defer src.Close()

	// The versions of a key arrive together, so lastKey tells whether the key was visited already.
	for n := 1; src.Next(); n++ {
		mayBeSlow := query.Match != nil || n%table.CheckEvery == 0
		if mayBeSlow && ctx.Err() != nil {
			return lastKey, ctx.Err()
		}
		v := src.Cur()
		isOlderVersion := lastKey != nil && bytes.Equal(lastKey, v.Key)
		if isOlderVersion || !window.Has(v) {
			continue
		}

		lastKey = append(lastKey[:0], v.Key...)
		more, err := visit(v)
		if !more || err != nil {
			return lastKey, err
		}
	}
	return lastKey, src.Err()
}

// changedSources returns iterators over the versions in a window, like view.Base.ChangedSources.
// Tables are sorted by key, so finding the writes of a few revisions in them can take a long scan.
// In that case it tries to take the keys of the flushed revisions from the log instead.
func (db *DB) changedSources(
	ctx context.Context, base *view.Base, query *table.Query, window view.Window,
) ([]table.Source, error) {
	// KeysInLog trusts only the records that this copy of the database has written. An unpacked
	// snapshot would pass that test wrongly, because it has the copy ID of the database that was
	// saved.
	if db.isUnpacked || base.VersionsToScan(window) < db.opts.sizes.longScan {
		return base.ChangedSources(query, window)
	}
	logged, ok := base.KeysInLog(ctx, db.dir, query, window)
	if !ok {
		return base.ChangedSources(query, window)
	}

	// The log has supplied the flushed revisions. What remains are the later revisions, and the
	// keys in the tables that have expired.
	window.After = base.Man.Flushed.Rev
	sources, err := base.ChangedSources(query, window)
	if err != nil {
		return nil, err
	}
	return append(sources, logged.Source(query, window.UpTo)), nil
}
