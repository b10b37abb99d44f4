package local

import (
	"bytes"
	"cmp"
	"context"
	"runtime/debug"

	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/disk/view"
)

// A deleted key stays in the tables as a tombstone until a merge drops it, and scans have to step
// over it. In a queue, each search for the next job would read all finished jobs first. So MANIFEST
// stores one dead range (manifest.DeadRange): a range of keys in which the tables have no live
// value, and which scans skip. For example:
//
//	key    job1     job2     job3     job4  job5
//	state  deleted  expired  deleted  live  deleted
//	       [------- dead range -------)
//
// Each flush, which moves the tail of the log into the tables, recomputes the range. It picks a
// deleted key, or the start of the previous range, and searches from there for the nearest live
// keys. The search is bounded, so the range may be smaller than it could be, but it must not
// contain a live key. All keys in this file are internal keys: the column family, NUL and the key.

const (
	// minDeadRange is how many neighbouring keys a flush must delete before it looks for a dead range.
	minDeadRange = 256

	// maxDeadRangeReads is how many versions a flush reads to find one end of the dead range. The
	// next flush continues the search for the upper end.
	maxDeadRangeReads = 1 << 20

	// readsPerIngested is how many more versions a flush may read for each write of a large commit,
	// so that one flush can cover a large delete of keys that have several versions.
	readsPerIngested = 8
)

// deadRangeAfterFlush returns the dead range that the tables will have once tail is flushed to
// them. If it cannot find one, even because of a read error, the result is empty, which only makes
// scans slower. It fails only if ctx ends.
func (db *DB) deadRangeAfterFlush(ctx context.Context, base *view.Base, tail *logTail) (manifest.DeadRange, error) {
	ingested := db.ingestedTables(base, tail)
	defer ingested.Release()
	finder := deadRangeFinder{
		ctx:      ctx,
		base:     base,
		flushed:  tail.versions,
		ingested: ingested.SelectAll(),
		now:      db.opts.now().UnixMilli(),
		maxReads: maxDeadRangeReads + readsPerIngested*tail.ingestedVersions(),
	}

	dead, err := finder.find()
	if err != nil {
		return manifest.DeadRange{}, ctx.Err()
	}
	return dead, nil
}

// isDeadRangeUseful reports whether the tables have a version that the dead range lets scans skip.
func isDeadRangeUseful(base *view.Base) bool {
	dead := base.Man.DeadRange()
	if dead.IsEmpty() {
		return false
	}
	src := base.SelectAll().Source(table.Query{Lo: []byte(dead.Lo), Hi: []byte(dead.Hi), KeysOnly: true})
	defer src.Close()
	return src.Next()
}

// A deadRangeFinder finds the dead range of the tables after a flush. See manifest.DeadRange.
type deadRangeFinder struct {
	ctx      context.Context
	base     *view.Base      // the tables before the flush
	flushed  *table.Batch    // the versions that the flush adds from the log
	ingested *view.Selection // the tables of large commits, which the flush adds too
	now      int64           // Unix milliseconds
	maxReads int64           // versions, for each end of the range
}

// find chooses the dead range. In order of preference, it lies around:
//
//   - a large delete, whose tombstones are in ingested tables;
//   - many neighbouring keys that the log deletes outside the previous dead range;
//   - the previous dead range.
func (f *deadRangeFinder) find() (dead manifest.DeadRange, err error) {
	defer table.CatchFault(&err, debug.SetPanicOnFault(true))
	dead, err = f.aroundLargeDelete()
	if err != nil || !dead.IsEmpty() {
		return dead, err
	}

	dead, err = f.updatePrevious()
	if err != nil {
		return dead, err
	}
	deleted := f.middleOfDeletes()
	if deleted == "" || dead.Has(deleted) {
		return dead, nil
	}
	return f.around(deleted)
}

// updatePrevious returns the dead range from before the flush, with its end moved to the first key
// that is live afterwards. The range may grow or shrink. A range that was computed for a later time
// than f.now is dropped, because its keys may not have expired yet.
func (f *deadRangeFinder) updatePrevious() (manifest.DeadRange, error) {
	previous := f.base.Man.DeadRange()
	if previous.IsEmpty() || previous.Now > f.now {
		return manifest.DeadRange{}, nil
	}
	hi, err := f.firstLiveKey(previous.Lo)
	return manifest.DeadRange{Lo: previous.Lo, Hi: hi, Now: f.now}, err
}

// around returns the range between the live keys on either side of a deleted key.
func (f *deadRangeFinder) around(deleted string) (manifest.DeadRange, error) {
	lo, err := f.afterLastLiveKey(deleted)
	if err != nil {
		return manifest.DeadRange{}, err
	}
	hi, err := f.firstLiveKey(deleted)
	return manifest.DeadRange{Lo: lo, Hi: hi, Now: f.now}, err
}

// aroundLargeDelete returns the range around the middle of the ingested deletes. It is empty if
// the deletes are few, or scattered among live keys.
func (f *deadRangeFinder) aroundLargeDelete() (manifest.DeadRange, error) {
	deleted, err := f.middleOfLargeDelete()
	if err != nil || deleted == "" {
		return manifest.DeadRange{}, err
	}
	dead, err := f.around(deleted)
	if err != nil {
		return dead, err
	}

	// Start the range minDeadRange versions later, or give up if it has fewer. Later flushes end
	// the range at its first live key, so a new key just before the deleted ones would otherwise
	// leave it empty.
	query := table.Query{Lo: []byte(dead.Lo), Hi: []byte(dead.Hi), KeysOnly: true}
	src := table.Merge([]table.Source{f.ingested.Source(query), f.base.SelectAll().Source(query)}, false)
	defer src.Close()
	for range minDeadRange {
		if !src.Next() {
			return manifest.DeadRange{}, src.Err()
		}
	}
	dead.Lo = string(src.Cur().Key)
	return dead, nil
}

// middleOfLargeDelete returns the median of the keys that the ingested tables delete, or "" if
// they delete only a few.
func (f *deadRangeFinder) middleOfLargeDelete() (string, error) {
	var deletes uint64
	for _, run := range f.ingested.Runs {
		for _, lazy := range run.Tables {
			t, err := lazy.Open()
			if err != nil {
				return "", err
			}
			deletes += t.Info.Deletes
		}
	}
	if deletes < minDeadRange {
		return "", nil
	}

	src := f.limited(f.ingested.Source(table.Query{KeysOnly: true, OnlyDeletes: true}))
	defer src.Close()
	for left := deletes / 2; src.Next(); {
		if src.Cur().Deleted {
			left--
		}
		if left == 0 {
			return string(src.Cur().Key), nil
		}
	}
	return "", src.Err()
}

// middleOfDeletes finds the longest stretch of flushed versions that lacks the newest version of
// any key that was set, and returns the key in its middle. That is normally a deleted key, but
// overwritten versions count too. It returns "" if no stretch is long enough; see minDeadRange.
func (f *deadRangeFinder) middleOfDeletes() string {
	// The versions are sorted by key, newest first. first is the index at which the current stretch
	// begins.
	first, longest, middle := 0, minDeadRange-1, ""
	var v table.Version
	for i := range f.flushed.Len() {
		previous := v.Key
		f.flushed.Load(i, &v)
		isNewestOfKey := !bytes.Equal(v.Key, previous)
		if isNewestOfKey && !v.Deleted {
			first = i + 1
		}
		n := i - first
		if n > longest {
			longest, middle = n, string(f.flushed.Key(first+n/2))
		}
	}
	return middle
}

// firstLiveKey returns the first key from lo on that is live after the flush, or afterAllKeys if
// there is none. It may stop short of that key, as seekLive does.
func (f *deadRangeFinder) firstLiveKey(lo string) (string, error) {
	key, err := f.seekLive(&table.Query{Lo: []byte(lo), KeysOnly: true})
	return cmp.Or(key, afterAllKeys), err
}

// afterLastLiveKey searches backward from hi for a key that is live after the flush, and returns
// the smallest possible key after it. It returns "" if no key before hi is live. It may stop short,
// as seekLive does.
func (f *deadRangeFinder) afterLastLiveKey(hi string) (string, error) {
	key, err := f.seekLive(&table.Query{Hi: []byte(hi), KeysOnly: true, Reverse: true})
	if key != "" {
		key += "\x00"
	}
	return key, err
}

// seekLive returns the first key of a query that is live after the flush, or "" if there is none.
// After f.maxReads versions it gives up, and returns the key that it has reached.
func (f *deadRangeFinder) seekLive(query *table.Query) (string, error) {
	sources := []table.Source{f.flushed.Source(query, table.Newest), f.ingested.Source(*query)}
	sources = append(sources, f.base.LiveInTables(query, f.base.Man.Flushed.Rev, f.now)...)
	all := f.limited(table.Merge(sources, query.Reverse))
	src := table.Visible(all, table.Newest, f.now, query.Reverse)
	defer src.Close()
	if src.Next() {
		return string(src.Cur().Key), nil
	}
	return all.end, src.Err()
}

func (f *deadRangeFinder) limited(src table.Source) *limitedSource {
	return &limitedSource{Source: src, ctx: f.ctx, left: f.maxReads}
}

// A limitedSource yields a limited number of versions of its Source. It fails if its context ends.
type limitedSource struct {
	table.Source
	ctx  context.Context
	left int64  // how many more versions it may yield
	end  string // the last key, if the limit has stopped the source; otherwise ""
}

func (s *limitedSource) Next() bool {
	if s.left == 0 {
		s.end = string(s.Cur().Key)
		return false
	}
	if s.left%table.CheckEvery == 0 && s.ctx.Err() != nil {
		return false
	}
	s.left--
	return s.Source.Next()
}

func (s *limitedSource) Err() error { return cmp.Or(s.Source.Err(), s.ctx.Err()) }
