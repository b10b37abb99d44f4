package local

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"slices"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/table"
	"kvsh/engine/disk/view"
	"kvsh/engine/internal/digest"
)

// A large commit, such as an import, has no writes in its log record. The record refers to tables
// that hold them: it ingests the tables. This file describes such a commit by its numbers of sets
// and deletes and by its first few keys, if possible without reading the millions of others.
//
// Reserved column families hold kvsh's own data, such as sync metadata. A summary without a filter
// leaves them out.

var (
	_ view.Summarizer      = (*familyTx)(nil)
	_ view.ReservedCounter = (*familyTx)(nil)
)

// Summarize implements view.Summarizer. It counts the writes of the large commit rev that filter
// selects, and names up to maxNames sets and as many deletes. filter may be nil.
func (t *familyTx) Summarize(rev engine.Rev, filter *view.KeyFilter, maxNames int) (sum view.Summary, err error) {
	if t.db.isSnapshot() {
		return sum, engine.ErrUnsupported
	}
	err = view.Records(t.ctx, t.db.dir, rev, rev, func(r *log.Record) (err error) {
		sum, err = largeCommit{t.db, r}.summarize(t.ctx, filter, int64(maxNames))
		return err
	})
	return sum, err
}

// CountReserved implements view.ReservedCounter. It counts the writes to reserved families in the
// tables that revision rev has ingested.
func (t *familyTx) CountReserved(rev engine.Rev) (n int64, err error) {
	db, err := t.db.withHistoryFrom(t.ctx, rev-1)
	if err != nil {
		return 0, err
	}

	count := func(*table.Version) error {
		n++
		return nil
	}
	err = view.Records(t.ctx, db.dir, rev, rev, func(r *log.Record) error {
		tables := ingestCursor{db: db, record: r, unread: reservedKeys()}
		return r.Each(func(op *log.Operation) error {
			if op.Op != log.OpIngest {
				return nil
			}
			return tables.readTable(t.ctx, op.Table, count)
		})
	})
	return n, err
}

// reservedKeys selects the keys of the reserved families, whose names begin with a dot.
func reservedKeys() table.Query {
	return table.Query{Lo: []byte{'.'}, Hi: []byte{'.' + 1}, KeysOnly: true}
}

// A largeCommit is a record that ingests tables.
type largeCommit struct {
	db     *DB
	record *log.Record
}

func (c largeCommit) summarize(ctx context.Context, filter *view.KeyFilter, maxNames int64) (view.Summary, error) {
	if filter != nil {
		return c.scan(ctx, queryOfFilter(filter), maxNames)
	}

	// The tables know their totals, so only the reserved keys have to be counted one by one.
	all, err := c.countAll(ctx)
	if err != nil {
		return view.Summary{}, err
	}
	reserved, err := c.scan(ctx, reservedKeys(), 0)
	if err != nil {
		return view.Summary{}, err
	}

	sum := view.Summary{Sets: all.Sets - reserved.Sets, Deletes: all.Deletes - reserved.Deletes}
	sets, setsErr := c.firstWrites(ctx, false, min(sum.Sets, maxNames))
	deletes, deletesErr := c.firstWrites(ctx, true, min(sum.Deletes, maxNames))
	sum.First = append(sets, deletes...)
	slices.SortFunc(sum.First, func(a, b engine.Write) int {
		return cmp.Or(cmp.Compare(a.Family, b.Family), cmp.Compare(a.Key, b.Key))
	})
	return sum, cmp.Or(setsErr, deletesErr)
}

// scan summarizes the writes that a query selects by reading each of them.
func (c largeCommit) scan(ctx context.Context, query table.Query, maxNames int64) (sum view.Summary, err error) {
	err = c.db.eachWriteOf(ctx, c.record, query, func(v *table.Version) error {
		count := &sum.Sets
		if v.Deleted {
			count = &sum.Deletes
		}
		*count++
		if *count <= maxNames {
			sum.First = append(sum.First, writeWithoutValue(v))
		}
		return nil
	})
	return sum, err
}

// countAll counts the sets and the deletes, including those in reserved families. Each table knows
// its own counts, so keys are read only if a merge has replaced a table.
func (c largeCommit) countAll(ctx context.Context) (view.Summary, error) {
	var writes, deletes int64
	isMerged := false
	err := c.record.Each(func(op *log.Operation) error {
		if op.Op != log.OpIngest {
			return engine.ErrUnsupported
		}
		writes += op.Table.Entries
		t, err := c.db.openIngested(c.record, op.Table)
		if errors.Is(err, fs.ErrNotExist) {
			isMerged = true
			return nil
		}
		if err != nil {
			return err
		}
		defer t.Release()
		deletes += int64(t.Info.Deletes)
		return nil
	})
	if err != nil || !isMerged {
		return view.Summary{Sets: writes - deletes, Deletes: deletes}, err
	}

	// A table is gone, so the deletes have to be counted. The record has the total number of
	// writes, but a forget or a repair may have removed some of them since. Both give the database
	// a new copy ID, so trust the total only if this copy made the commit.
	if c.record.Origin != c.db.identity.Copy {
		return c.scan(ctx, table.Query{KeysOnly: true}, 0)
	}
	found, err := c.scan(ctx, table.Query{KeysOnly: true, OnlyDeletes: true}, 0)
	return view.Summary{Sets: writes - found.Deletes, Deletes: found.Deletes}, err
}

// firstWrites returns the first n deletes, or the first n sets, outside the reserved families.
func (c largeCommit) firstWrites(ctx context.Context, wantsDeletes bool, n int64) ([]engine.Write, error) {
	if n == 0 {
		return nil, nil
	}
	var first []engine.Write
	err := c.db.eachWriteOf(ctx, c.record, table.Query{KeysOnly: true, OnlyDeletes: wantsDeletes}, func(v *table.Version) error {
		if v.Deleted == wantsDeletes && !digest.IsReserved(v) {
			first = append(first, writeWithoutValue(v))
		}
		if int64(len(first)) == n {
			return log.ErrStop
		}
		return nil
	})
	if err == log.ErrStop {
		return first, nil
	}
	return first, err
}

func writeWithoutValue(v *table.Version) engine.Write {
	family, key := table.SplitKey(v.Key)
	return engine.Write{Family: string(family), Key: string(key), Delete: v.Deleted}
}

// queryOfFilter returns the query for the keys of a filter. A nil filter selects all keys.
func queryOfFilter(filter *view.KeyFilter) table.Query {
	if filter == nil {
		return table.Query{}
	}
	query, _ := queryOf(filter.Family, &filter.Range) // eachWriteOf accepts an empty range.
	return table.Query{Lo: query.Lo, Hi: query.Hi, Match: query.Match}
}
