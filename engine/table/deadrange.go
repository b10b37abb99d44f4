package table

import (
	"bytes"

	"kvsh/engine"
)

// A deadRange is a range of internal keys in which readers find nothing, such as the finished jobs of a queue. Without it, each scan
// for the next job would read the deletes of all the others. A memtable remembers one dead range: the last that a scan has found.
type deadRange struct {
	lo, hi []byte     // hi is not part of the dead range
	rev    engine.Rev // for readers at this revision or a later one,
	now    int64      // and at this time or later, in Unix milliseconds
}

// minDeadRange is how many versions a scan must have skipped for a dead range.
const minDeadRange = 256

// A deadRangeRecorder remembers the dead range before the first version that a scan yields.
type deadRangeRecorder struct {
	mem *Memtable
	o   *Query
}

func (dead *deadRange) has(ikey []byte) bool {
	return bytes.Compare(dead.lo, ikey) <= 0 && bytes.Compare(ikey, dead.hi) < 0
}

// shorten ends the dead range before a key that was written.
func (dead *deadRange) shorten(ikey []byte) {
	if dead.has(ikey) {
		dead.hi = ikey
	}
}

// SkipDeadRange returns where a reader at a revision and a time can begin to read the range of o, which is in forward order. That is
// o.Lo, or the end of a dead range.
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

// RecordDeadRange lets src remember a dead range in m. src must come from Visible, and must yield all that readers find in the range of o.
func (m *Memtable) RecordDeadRange(src Source, o *Query) {
	if s, ok := src.(*visible); ok && o.Match == nil && o.Skip == nil && o.Hi != nil {
		s.recorder = deadRangeRecorder{m, o}
	}
}

// record sets the dead range from the beginning of the range to a key, or to the end of the range if the key is nil.
func (r *deadRangeRecorder) record(next []byte, at engine.Rev, nowMillis int64) {
	if next == nil {
		next = r.o.Hi
	}
	r.mem.mu.Lock()
	defer r.mem.mu.Unlock()
	if at >= r.mem.newest { // otherwise a later commit may have written to the range
		r.mem.deadRange = deadRange{bytes.Clone(r.o.Lo), bytes.Clone(next), at, nowMillis}
	}
}

// Passed tells m of commits that are not in m, up to revision rev. They may have written to the dead range.
func (m *Memtable) Passed(rev engine.Rev) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.newest, m.deadRange = max(m.newest, rev), deadRange{}
}
