package repair

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/table"
	"kvsh/engine/disk/view"
	"kvsh/engine/internal/digest"
	"kvsh/engine/progress"
	"kvsh/engine/vfs"
)

// The deep check reads the database as transactions do, and compares the results with the log and
// with scans. So it finds what no checksum can: a bug that lost an entry when tables were written.
//
// A probe is one lookup of a key whose result is known in advance. The expected result is a version
// (a single write of a key), which comes from a record of the log or from a scan. If the lookup
// returns anything else, the check reports a fault.

// probe looks up every version in the retained log and every live key, and verifies the results.
// Then it compares the tables with their digest.
func (c *checker) probe() error {
	c.ctx = progress.Begin(c.ctx, progress.Progress{Doing: "read"})

	// MARK is exact only if it was written since the machine started. Without an exact MARK, Load
	// scans the log for its end.
	var exactMark *log.Mark
	boot := vfs.BootOf(c.dir)
	if c.hasMark && c.mark.Current(boot) {
		exactMark = &c.mark
	}
	db, end, err := view.Load(c.dir, c.man.Ident, boot, exactMark, &c.cache)
	if err != nil {
		return c.addIfDamage(err, AcknowledgedYes)
	}
	defer db.Release()
	if err := db.OpenUpTo(end.Rev); err != nil {
		return c.addIfDamage(err, AcknowledgedYes)
	}

	// The record of a large import (OpIngest) names a table instead of holding the writes.
	ingested := table.Cache{Dir: c.dir}
	defer ingested.Keep(func(uint64) bool { return false }) // closes all tables
	err = view.Records(c.ctx, c.dir, db.Man.HistoryFrom, end.Rev, func(r *log.Record) error {
		return r.Each(func(o *log.Operation) error {
			if o.Op == log.OpIngest {
				return c.probeIngest(&ingested, db, r, o.Table)
			}
			want := view.VersionOf(r, o)
			return c.probeVersion(db, &want)
		})
	})
	if errors.Is(err, engine.ErrHistoryGone) {
		err = nil // another process has removed old history meanwhile
	}

	if err == nil {
		err = c.probeLive(db, end.Rev)
	}
	if err == nil {
		err = c.compareDigest(db)
	}
	return c.addIfDamage(err, AcknowledgedYes)
}

// compareDigest sets Report.Digest. The digest in MANIFEST is a checksum of the keys at one
// revision. If that revision is older than the last flush, a mismatch still counts, but a match
// says nothing about the newer tables, and the result stays DigestUnknown.
func (c *checker) compareDigest(db *view.Base) error {
	c.Digest = DigestUnknown
	want := digest.Stored(db.Man)
	if want.Rev == 0 {
		return nil // MANIFEST has no usable digest
	}

	got, err := digest.OfTables(c.ctx, db, want.Rev)
	switch {
	case err != nil:
		return err
	case got != want:
		c.Digest = DigestDiffers
	case want.Rev == db.Man.Flushed.Rev:
		c.Digest = DigestMatches
	}
	return nil
}

// probeIngest verifies a lookup of every entry in an imported table. If a merge has removed the table, there is nothing
// to compare.
func (c *checker) probeIngest(cache *table.Cache, db *view.Base, r *log.Record, ref table.Ref) error {
	t, err := cache.Open(ref, table.Assigned{Rev: r.Rev, Stamp: r.Stamp, Origin: r.Origin})
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer t.Release()
	return table.Each(c.ctx, t.Iter(table.Query{}), func(want *table.Version) error { return c.probeVersion(db, want) })
}

// probeLive scans all live keys, and verifies that a lookup of each returns the same version.
func (c *checker) probeLive(db *view.Base, at engine.Rev) error {
	iterators, err := db.Sources(&table.Query{}, at)
	if err != nil {
		return err
	}

	// The time 0 makes the scan include the keys that have expired.
	src := table.Visible(table.Merge(iterators, false), at, 0, false)
	return table.Each(c.ctx, src, func(want *table.Version) error {
		got, ok, err := db.Get(want.Key, at)
		return c.checkResult(want, &got, ok, err)
	})
}

// probeTable scans all versions in a table, and verifies that a lookup of each returns the same version.
func (c *checker) probeTable(t *table.Table) error {
	err := table.Each(c.ctx, t.Iter(table.Query{}), func(want *table.Version) error {
		var got table.Version
		ok, err := t.Get(want.Key, want.Rev, &got)
		return c.checkResult(want, &got, ok, err)
	})
	return c.addIfDamage(err, AcknowledgedYes)
}

// probeVersion looks up the key of want at its revision, and compares the result with want.
func (c *checker) probeVersion(db *view.Base, want *table.Version) error {
	got, ok, err := db.Get(want.Key, want.Rev)
	return c.checkResult(want, &got, ok, err)
}

// checkResult adds a fault to the report unless a lookup returned the expected version. got, ok and err are the results
// of the lookup.
func (c *checker) checkResult(want, got *table.Version, ok bool, err error) error {
	c.Probes++
	if c.Probes%table.CheckEvery == 0 {
		progress.Add(c.ctx, table.CheckEvery)
	}
	if err != nil {
		return err
	}

	reason := ""
	switch {
	case !ok:
		reason = "is not found"
	case got.Rev != want.Rev:
		reason = fmt.Sprintf("reads as of revision %d", got.Rev)
	case got.Deleted != want.Deleted, got.Expires != want.Expires, got.Stamp != want.Stamp, got.Origin != want.Origin,
		!bytes.Equal(got.Value, want.Value):
		reason = "reads as something else than was written"
	}

	if reason != "" {
		family, key := table.SplitKey(want.Key)
		c.addFault(Fault{
			File: table.Dir, Rev: want.Rev, Acknowledged: AcknowledgedYes, Keys: []string{string(key)},
			Reason: fmt.Sprintf("key %q of family %q, written at revision %d, %s", key, family, want.Rev, reason),
		})
	}
	return nil
}
