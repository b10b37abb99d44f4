package local

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/table"
	"kvsh/engine/disk/view"
)

// A record of the log holds its writes inline or, for a large load, refers to tables that hold them
// (it ingests the tables). This file lists the writes of a record in either form. An ingested table
// may be merged away while its record is still kept. Its writes then have to be found in the
// current tables, by their revision.

// eachWrite calls f with every write in an inclusive range of revisions, including the writes in
// ingested tables. The slices of the version are valid only during the call.
func (db *DB) eachWrite(ctx context.Context, from, to engine.Rev, f func(*log.Record, *table.Version) error) error {
	return view.Records(ctx, db.dir, from, to, func(r *log.Record) error {
		return db.eachWriteOf(ctx, r, table.Query{}, func(v *table.Version) error { return f(r, v) })
	})
}

// eachWriteOf calls f with the writes of one record. The query filters only the writes in ingested
// tables: inline writes are all passed on. The query must be in forward order.
func (db *DB) eachWriteOf(ctx context.Context, r *log.Record, query table.Query, f func(*table.Version) error) error {
	query.Ctx = ctx
	ingested := ingestCursor{db: db, record: r, unread: query}
	return r.Each(func(op *log.Operation) error {
		if op.Op == log.OpIngest {
			return ingested.readTable(ctx, op.Table, f)
		}
		v := view.VersionOf(r, op)
		return f(&v)
	})
}

// openIngested opens a table that a record has added to the database. The caller must release it.
func (db *DB) openIngested(r *log.Record, ref table.Ref) (*table.Table, error) {
	return db.cache.Open(ref, table.Assigned{Rev: r.Rev, Stamp: r.Stamp, Origin: r.Origin})
}

// An ingestCursor reads the tables that one record has ingested, which are in key order.
type ingestCursor struct {
	db     *DB
	record *log.Record

	// unread selects the wanted keys that come after the tables read so far.
	unread table.Query

	// isDone is set once readMerged has covered all remaining tables.
	isDone bool
}

// readTable calls f with the wanted versions in the record's next table.
func (c *ingestCursor) readTable(ctx context.Context, ref table.Ref, f func(*table.Version) error) error {
	if c.isDone || c.unread.IsEmpty() {
		return nil
	}
	t, err := c.db.openIngested(c.record, ref)
	if errors.Is(err, fs.ErrNotExist) {
		c.isDone = true
		return c.readMerged(ctx, f)
	}
	if err != nil {
		return err
	}
	defer t.Release()

	endsBeforeRange := bytes.Compare(t.Info.Last, c.unread.Lo) < 0
	if endsBeforeRange {
		return nil
	}
	src := t.Iter(c.unread)
	c.unread.Lo = keyAfter(t.Info.Last)
	return table.Each(ctx, src, f)
}

// readMerged calls f with all unread versions of the record, after a merge has deleted one of its
// tables. It finds them in the other tables by their revision. If the merge may have dropped some
// of them, it returns engine.ErrHistoryGone.
func (c *ingestCursor) readMerged(ctx context.Context, f func(*table.Version) error) error {
	core := &txCore{db: c.db}
	defer core.release()

	rev := c.record.Rev
	window := view.Window{After: rev - 1, UpTo: rev, HasIngest: true}
	err := core.eachChanged(ctx, &c.unread, window, func(v *table.Version) (more bool, err error) {
		return true, f(v)
	})
	if errors.Is(err, engine.ErrHistoryGone) {
		// The error of eachChanged names the previous revision.
		return fmt.Errorf("revision %d: %w", rev, engine.ErrHistoryGone)
	}
	return err
}

// keyAfter returns the smallest key that is greater than key, in a new slice.
func keyAfter(key []byte) []byte { return append(slices.Clip(key), 0) }
