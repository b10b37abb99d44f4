package local

import (
	"bytes"
	"cmp"
	"context"
	"runtime/debug"

	"kvsh/engine/manifest"
	"kvsh/engine/table"
	"kvsh/engine/view"
)

const (
	// minDeadRange is how many neighbouring keys a flush must delete before it looks for a dead range.
	minDeadRange = 256

	// maxDeadRangeReads is how many versions a flush reads to find an end of the dead range. The next flush continues there.
	maxDeadRangeReads = 1 << 20

	// readsPerIngested is how many more versions a flush may read for each write of a large commit,
	// so that one flush can cover a large delete of keys that have several versions.
	readsPerIngested = 8
)

// deadRangeAfterFlush returns the dead range that the tables have once tail is flushed to them. If it
// cannot find one, the result is empty, which only makes scans slower. It fails only if ctx ends.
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
	ingested *view.Selection // the tables that the flush adds
	now      int64           // Unix milliseconds
	maxReads int64           // versions, for each end of the range
}

// find returns the dead range around a large delete, if the flush has one. Otherwise it extends the
// previous dead range, unless the flush deletes many neighbouring keys elsewhere.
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

// updatePrevious returns the dead range from before the flush, with the end that it has afterwards.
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

	// Leave out the first versions. A dead range ends at its first live key, so a new key just before
	// the deleted ones would otherwise leave the range empty.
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

// middleOfDeletes returns a key in the middle of the longest list of neighbours that the flush deletes, or "" if that is short.
func (f *deadRangeFinder) middleOfDeletes() string {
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

// firstLiveKey returns the first key from lo on that readers find after the flush, or the end of all keys.
func (f *deadRangeFinder) firstLiveKey(lo string) (string, error) {
	key, err := f.seekLive(&table.Query{Lo: []byte(lo), KeysOnly: true})
	return cmp.Or(key, afterAllKeys), err
}

// afterLastLiveKey returns the key after the last one before hi that readers find after the flush.
func (f *deadRangeFinder) afterLastLiveKey(hi string) (string, error) {
	key, err := f.seekLive(&table.Query{Hi: []byte(hi), KeysOnly: true, Reverse: true})
	if key != "" {
		key += "\x00"
	}
	return key, err
}

// seekLive returns the first key of a range that readers find after the flush, or "". If that is too far away, it returns a key on
// the way there.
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

// A limitedSource ends after some versions. Then end is the key of the last one. It fails if its
// context ends.
type limitedSource struct {
	table.Source
	ctx  context.Context
	left int64
	end  string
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
