package view

import (
	"context"

	"kvsh/engine/disk/log"
	"kvsh/engine/disk/table"
	"kvsh/engine/vfs"
)

// KeysInLog gives up if it would have to read more revisions or more bytes of records than this.
const (
	maxLoggedRevs  = 1000
	maxLoggedBytes = 1 << 20
)

// KeysInLog is a shortcut for finding the keys that a few revisions have changed. Tables are sorted
// by key, so they can answer that only with a full scan, but the log has the same writes in commit
// order. KeysInLog returns the versions in the range of o, without their values, that the revisions
// of w have written. It covers only revisions that have been flushed to tables.
//
// It returns false if the caller must scan the tables after all: if the query needs values, if the
// window is large or has no flushed revision, or if the log might not agree with the tables. It
// also returns false after any error, because the tables may still be readable.
//
// Do not call it for an unpacked snapshot. Such a snapshot keeps the copy ID of the database that
// was saved, so KeysInLog would wrongly trust its records.
func (b *Base) KeysInLog(ctx context.Context, dir *vfs.Dir, o *table.Query, w Window) (*table.Batch, bool) {
	last := min(w.UpTo, b.Man.Flushed.Rev)
	isSmall := last > w.After && last-w.After <= maxLoggedRevs
	if !o.KeysOnly || !isSmall || w.HasIngest {
		return nil, false
	}

	collector, size := NewCollector(o), 0
	err := Records(ctx, dir, w.After+1, last, func(r *log.Record) error {
		// A repair, a forget or a restore can leave tables that differ from the records. Each of
		// them gives the database a new copy ID. So trust only the records with the current ID,
		// which have reached the tables by an ordinary flush.
		size += r.Size
		if r.Origin != b.Man.Ident.Copy || size > maxLoggedBytes {
			return log.ErrStop
		}
		if r.Ingests() {
			// The record of a bulk load only refers to tables, and does not have the keys.
			return log.ErrStop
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
