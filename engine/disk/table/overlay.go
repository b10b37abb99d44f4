package table

import (
	"bytes"
	"slices"
	"sort"
)

// An Overlay holds the uncommitted writes of a transaction in key order, for its scans. Use it from one goroutine.
//
// A transaction may scan after every write, and inserting into one sorted list would then take quadratic time. So the
// writes are kept in a few sorted runs, each at least twice as long as the next (the logarithmic method of Bentley and
// Saxe, 1980). A run never changes, so a scan does not see the writes that are added while it is open.
type Overlay struct {
	runs [][]*Version // oldest first

	// dead holds no versions. It only remembers a range without live keys that scans can skip (see
	// deadrange.go). The transaction needs a dead range of its own, because this range includes the
	// keys that the transaction itself has deleted.
	dead Memtable
}

// Add adds writes, which replace earlier writes of the same keys. All must have the revision Newest, and writes of one
// key in the same call must be equal. Add sorts and keeps the slice.
func (o *Overlay) Add(writes []*Version) {
	if len(writes) == 0 {
		return
	}
	for _, w := range writes {
		if !w.Deleted {
			o.dead.deadRange.shorten(w.Key)
		}
	}

	slices.SortFunc(writes, compareVersions)
	run := slices.CompactFunc(writes, func(a, b *Version) bool { return bytes.Equal(a.Key, b.Key) })

	// Merge the new run with its predecessors until the run before it is at least twice as long.
	// For example, adding 3 new keys to runs of 16 and 4 keys leaves runs of 16 and 7.
	kept := len(o.runs)
	for kept > 0 && len(o.runs[kept-1]) < 2*len(run) {
		kept--
		run = mergeWrites(o.runs[kept], run)
	}
	o.runs = slices.Replace(o.runs, kept, len(o.runs), run)
}

// mergeWrites merges two runs into a new one. If both have a key, the newer run wins.
func mergeWrites(older, newer []*Version) []*Version {
	merged := make([]*Version, 0, len(older)+len(newer))
	for len(older) > 0 && len(newer) > 0 {
		switch bytes.Compare(older[0].Key, newer[0].Key) {
		case -1:
			merged, older = append(merged, older[0]), older[1:]
		case 0:
			older = older[1:]
		default:
			merged, newer = append(merged, newer[0]), newer[1:]
		}
	}
	return append(append(merged, older...), newer...)
}

// Over lays the writes over the committed data, and returns a source of the versions that the
// transaction sees at the time nowMillis. openCommitted must return the versions that the
// transaction would see without its writes. The writes have their values even if q.KeysOnly is set.
func (o *Overlay) Over(openCommitted func(*Query) (Source, error), q *Query, nowMillis int64) (Source, error) {
	rest := *q
	if !q.Reverse {
		rest.Lo = o.dead.SkipDeadRange(q, Newest, nowMillis)
	}
	committed, err := openCommitted(&rest)
	if err != nil {
		return nil, err
	}

	own := o.sources(&rest)
	if len(own) == 0 {
		return committed, nil
	}
	src := Visible(Merge(append(own, committed), q.Reverse), Newest, nowMillis, q.Reverse)
	o.dead.RecordDeadRange(src, q)
	return src, nil
}

// sources returns sources of the writes that q selects. The newest run comes first, so Merge yields the latest write of
// each key.
func (o *Overlay) sources(q *Query) (sources []Source) {
	for _, run := range slices.Backward(o.runs) {
		run = run[searchWrites(run, q.Lo):]
		if q.Hi != nil {
			run = run[:searchWrites(run, q.Hi)]
		}
		if len(run) > 0 {
			sources = append(sources, &overlaySource{rest: run, reverse: q.Reverse, match: q.Match})
		}
	}
	return sources
}

// searchWrites returns the number of writes in a run that come before an internal key.
func searchWrites(run []*Version, ikey []byte) int {
	// Skip the search in a common case: the upper end of a narrow range that contains no writes.
	if len(run) == 0 || bytes.Compare(run[0].Key, ikey) >= 0 {
		return 0
	}
	return sort.Search(len(run), func(i int) bool { return bytes.Compare(run[i].Key, ikey) >= 0 })
}

// An overlaySource yields the matching writes in a part of a run.
type overlaySource struct {
	rest    []*Version
	reverse bool
	match   func(userKey []byte) bool // may be nil
	current *Version
}

func (s *overlaySource) Cur() *Version { return s.current }
func (s *overlaySource) Err() error    { return nil }
func (s *overlaySource) Close()        {}

func (s *overlaySource) Next() bool {
	for len(s.rest) > 0 {
		if s.reverse {
			last := len(s.rest) - 1
			s.current, s.rest = s.rest[last], s.rest[:last]
		} else {
			s.current, s.rest = s.rest[0], s.rest[1:]
		}
		if s.match == nil || s.match(UserKey(s.current.Key)) {
			return true
		}
	}
	return false
}
