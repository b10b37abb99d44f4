package table

import (
	"bytes"

	"kvsh/engine"
)

// A dead range is a range of internal keys in which a reader finds no live key, because all of them
// are deleted or expired. The finished jobs of a queue are an example. Without a dead range, each
// scan for the next job would read the tombstones of all earlier jobs:
//
//	job/0001 ... job/0900  job/0901 ... job/0950
//	|-- deleted: dead ---| |------- live -------|
//
// A Memtable remembers one dead range, the latest that a forward scan has found before its first
// result (RecordDeadRange). A later scan that begins inside the range starts at its end
// (SkipDeadRange). Writing a value into the range shortens it, and commits that bypass the memtable
// discard it (Passed).

// A deadRange is valid for readers whose revision is at least rev and whose time is at least now.
// Earlier readers may still find keys in it. The zero value is empty.
type deadRange struct {
	lo, hi []byte // lo is inclusive, hi is exclusive
	rev    engine.Rev
	now    int64 // Unix milliseconds
}

// minDeadRange is how many versions a scan must have skipped before it records a dead range.
const minDeadRange = 256

// A deadRangeRecorder stores in mem the dead range that the scan of query o finds.
type deadRangeRecorder struct {
	mem *Memtable
	o   *Query
}

func (dead *deadRange) has(ikey []byte) bool {
	return bytes.Compare(dead.lo, ikey) <= 0 && bytes.Compare(ikey, dead.hi) < 0
}

// shorten makes the dead range end before ikey, if it contains that key. It does not copy ikey.
func (dead *deadRange) shorten(ikey []byte) {
	if dead.has(ikey) {
		dead.hi = ikey
	}
}

// SkipDeadRange returns the key at which a forward scan of o can begin, for a reader at the given
// revision and time. If o.Lo is in a dead range that is valid for this reader, the result is the
// end of the dead range, but at most o.Hi. Otherwise it is o.Lo.
func (m *Memtable) SkipDeadRange(o *Query, at engine.Rev, nowMillis int64) []byte {
	m.mu.RLock()
	defer m.mu.RUnlock()
	switch dead := &m.deadRange; {
	case at < dead.rev || nowMillis < dead.now || !dead.has(o.Lo):
		return o.Lo
	case o.Hi != nil && bytes.Compare(o.Hi, dead.hi) < 0:
		return o.Hi
	default:
		return dead.hi
	}
}

// RecordDeadRange makes src store in m the dead range that it finds before its first version. src
// must come from Visible, and must yield every live key in the range of o. RecordDeadRange does
// nothing if the scan is in reverse, has no upper bound, or may leave out keys through Match or
// Skip.
func (m *Memtable) RecordDeadRange(src Source, o *Query) {
	if s, ok := src.(*visible); ok && o.Match == nil && o.Skip == nil && o.Hi != nil {
		s.recorder = deadRangeRecorder{m, o}
	}
}

// record stores the dead range from the start of the query up to next, the first live key. If next
// is nil, the scan has found no live key, and the whole range of the query is dead.
func (r *deadRangeRecorder) record(next []byte, at engine.Rev, nowMillis int64) {
	if next == nil {
		next = r.o.Hi
	}

	r.mem.mu.Lock()
	defer r.mem.mu.Unlock()

	// A commit that is newer than the scan may have written to the range, so an outdated scan
	// records nothing.
	if at >= r.mem.newest {
		r.mem.deadRange = deadRange{bytes.Clone(r.o.Lo), bytes.Clone(next), at, nowMillis}
	}
}

// Passed tells m that there are commits up to revision rev whose versions were not added to m. It
// discards the dead range, because those commits may have written to it.
func (m *Memtable) Passed(rev engine.Rev) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.newest, m.deadRange = max(m.newest, rev), deadRange{}
}
