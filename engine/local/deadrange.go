package local

import (
	"bytes"
	"cmp"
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
)

// deadRangeAfterFlush returns the dead range that the tables have once tail is flushed to them. If it cannot find one, the
// result is empty, which only makes scans slower.
func (db *DB) deadRangeAfterFlush(base *view.Base, tail *logTail) manifest.DeadRange {
	finder := deadRangeFinder{base: base, flushed: tail.versions, now: db.opts.now().UnixMilli()}
	if len(tail.ingests) > 0 {
		return manifest.DeadRange{}
	}
	dead, err := finder.find()
	if err != nil {
		return manifest.DeadRange{}
	}
	return dead
}

// A deadRangeFinder finds the dead range of the tables after a flush. See manifest.DeadRange.
type deadRangeFinder struct {
	base    *view.Base   // the tables before the flush
	flushed *table.Batch // what the flush adds
	now     int64        // Unix milliseconds
}

// find extends the dead range that the tables had before. If the flush deletes many keys elsewhere, it returns the dead range
// around those keys instead.
func (f *deadRangeFinder) find() (dead manifest.DeadRange, err error) {
	defer table.CatchFault(&err, debug.SetPanicOnFault(true))
	deleted := f.middleOfDeletes()
	dead = f.base.Man.DeadRange()
	if dead.Lo < dead.Hi && dead.Now <= f.now {
		dead.Now = f.now
		dead.Hi, err = f.firstLiveKey(dead.Lo)
		if err != nil || deleted == "" || dead.Has(deleted) {
			return dead, err
		}
	}
	if deleted == "" {
		return manifest.DeadRange{}, nil
	}
	dead.Now = f.now
	dead.Lo, err = f.afterLastLiveKey(deleted)
	if err == nil {
		dead.Hi, err = f.firstLiveKey(deleted)
	}
	return dead, err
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
	sources := append([]table.Source{f.flushed.Source(query, table.Newest)}, f.base.LiveInTables(query, f.base.Man.Flushed.Rev, f.now)...)
	all := &limitedSource{Source: table.Merge(sources, query.Reverse), left: maxDeadRangeReads}
	src := table.Visible(all, table.Newest, f.now, query.Reverse)
	defer src.Close()
	if src.Next() {
		return string(src.Cur().Key), nil
	}
	return all.end, src.Err()
}

// A limitedSource ends after some versions. Then end is the key of the last one.
type limitedSource struct {
	table.Source
	left int
	end  string
}

func (s *limitedSource) Next() bool {
	if s.left == 0 {
		s.end = string(s.Cur().Key)
		return false
	}
	s.left--
	return s.Source.Next()
}
