package view

import (
	"context"

	"kvsh/engine/log"
	"kvsh/engine/table"
	"kvsh/engine/vfs"
)

// KeysInLog gives up on more records than this, or on records of more bytes in all.
const (
	maxLoggedRevs  = 1000
	maxLoggedBytes = 1 << 20
)

// KeysInLog returns the versions of a range that the flushed revisions of a window have written,
// without their values. The tables are sorted by key, so they could answer only with a full scan.
//
// It returns false if the query needs values, if the window is large, or if the log might not agree
// with the tables. It also returns false after any error, because the tables may still be readable.
func (b *Base) KeysInLog(ctx context.Context, dir *vfs.Dir, o *table.Query, w Window) (*table.Batch, bool) {
	last := min(w.UpTo, b.Man.Flushed.Rev)
	isSmall := last > w.After && last-w.After <= maxLoggedRevs
	if !o.KeysOnly || !isSmall || w.HasIngest {
		return nil, false
	}
	collector, size := NewCollector(o), 0
	err := Records(ctx, dir, w.After+1, last, func(r *log.Record) error {
		// A repair, a forget or a restore can leave tables that differ from the records. Each of
		// them makes a new copy, whose own records have reached the tables by an ordinary flush.
		size += r.Size
		if r.Origin != b.Man.Ident.Copy || size > maxLoggedBytes {
			return log.ErrStop
		}
		if r.Ingests() {
			return log.ErrStop // Its keys are only in the tables.
		}
		return r.Each(func(op *log.Operation) error {
			collector.Add(r, op)
			return nil
		})
	})
	if err != nil {
		return nil, false
	}
	return collector.Finish(), true
}

// VersionsToScan returns the number of versions in the tables that overlap the revisions of w.
func (b *Base) VersionsToScan(w Window) (n int64) {
	for i := range b.Man.Tables {
		line := &b.Man.Tables[i]
		if line.MinRev <= w.UpTo && line.MaxRev > w.After {
			n += line.Ref.Entries
		}
	}
	return n
}
