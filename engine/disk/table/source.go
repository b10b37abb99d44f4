package table

import (
	"bytes"
	"context"
	"runtime/debug"
	"slices"

	"kvsh/engine"
)

// The database is multi-version: a write adds a Version, and does not change the earlier ones. A
// Source is an iterator over versions. Tables, memtables and slices all provide sources, and reads
// and merges are built by stacking them:
//
//	Visible(Merge(sources))   the live keys that a reader sees at a revision (visible.go)
//	Retained(Merge(sources))  the versions that a compaction must keep (retained.go)

// A Version is the value of one key from one revision on. Its slices may point into a
// mapped file. Never change them, and copy them before you return them to a user.
type Version struct {
	Key     []byte       // internal key, see AppendKey
	Value   []byte       // nil for a delete; may be nil with Query.KeysOnly
	Size    int          // length of the value in bytes, set even if Value is left out
	Rev     engine.Rev   // the sequence number of the commit that wrote the version
	Stamp   engine.Stamp // the timestamp of that commit
	Origin  uint64       // the ID of the copy of the database that first made the change
	Expires int64        // when the version expires, in Unix milliseconds; 0: never
	Deleted bool         // the version is a tombstone
}

// Live reports whether the version is neither a tombstone nor expired at a time in Unix
// milliseconds.
func (v *Version) Live(nowMillis int64) bool { return !v.Deleted && !v.Expired(nowMillis) }

// Expired reports whether the version has expired at a time in Unix milliseconds.
func (v *Version) Expired(nowMillis int64) bool {
	return v.Expires != 0 && v.Expires <= nowMillis
}

// A Source yields versions sorted by key, and the versions of a key from the newest to the
// oldest; or all of them in exactly the reverse order. Two versions never have both the
// same key and the same revision.
//
// Next moves to the next version. Cur returns it. It is valid until the next call of Next. Its
// slices are valid until Close, unless the source says otherwise. After Next returns false, Err
// returns the error, or nil at the end. Call Close exactly once, as the last method.
type Source interface {
	Next() bool
	Cur() *Version
	Err() error
	Close()
}

// compareVersions compares two versions in the order of a source: by key, then newer
// versions first.
func compareVersions(a, b *Version) int {
	if c := bytes.Compare(a.Key, b.Key); c != 0 {
		return c
	}
	switch {
	case a.Rev > b.Rev:
		return -1
	case a.Rev < b.Rev:
		return 1
	}
	return 0
}

// isSameVersion reports whether a and b have the same key and revision. It is faster than
// compareVersions, because it compares the revisions first, and they usually differ.
func isSameVersion(a, b *Version) bool { return a.Rev == b.Rev && bytes.Equal(a.Key, b.Key) }

// FromSlice returns a source for vs, which must be in forward order. If reverse is
// set, it yields them from the last to the first. It does not copy vs.
func FromSlice(vs []Version, reverse bool) Source {
	if reverse {
		return &sliceSource{vs: vs, i: len(vs), step: -1}
	}
	return &sliceSource{vs: vs, i: -1, step: 1}
}

type sliceSource struct {
	vs   []Version
	i    int // index of the current version
	step int // 1 or -1
}

// isEmpty reports whether a source is known to yield nothing. Such a source need not be closed. A
// Memtable or a Batch returns one if it has no key in the range of a query.
func isEmpty(s Source) bool {
	vs, ok := s.(*sliceSource)
	return ok && len(vs.vs) == 0
}

func (s *sliceSource) Next() bool {
	s.i += s.step
	return s.i >= 0 && s.i < len(s.vs)
}

func (s *sliceSource) Cur() *Version { return &s.vs[s.i] }
func (s *sliceSource) Err() error    { return nil }
func (s *sliceSource) Close()        {}

// errorSource yields no version. It ends with an error.
type errorSource struct{ e error }

func (s errorSource) Next() bool    { return false }
func (s errorSource) Cur() *Version { return nil }
func (s errorSource) Err() error    { return s.e }
func (s errorSource) Close()        {}

// Concat returns a source that reads first to its end, and then reads second. Its Close method
// closes both sources.
func Concat(first, second Source) Source {
	return &concatSource{Source: first, other: second}
}

type concatSource struct {
	Source            // the current source
	other      Source // the second source, or the first once isInSecond is set
	isInSecond bool
}

func (s *concatSource) Next() bool {
	if s.Source.Next() {
		return true
	}
	if s.isInSecond || s.Err() != nil {
		return false
	}
	s.Source, s.other, s.isInSecond = s.other, s.Source, true
	return s.Source.Next()
}

func (s *concatSource) Close() {
	s.Source.Close()
	s.other.Close()
}

// Merge merges several sources into one. All must be in forward order, or all in reverse order if
// reverse is set. A version may be in several sources, for example in a table and in the log. Merge
// then yields it once, from the source that comes first in the list.
//
// The merge ends at the first error of any source. Closing it closes all sources. Merge keeps the
// slice, and may modify it.
func Merge(sources []Source, reverse bool) Source {
	if len(sources) > 1 {
		sources = slices.DeleteFunc(sources, isEmpty)
	}
	if len(sources) == 1 {
		return sources[0]
	}
	sign := 1
	if reverse {
		sign = -1
	}
	return &mergeSource{sources: sources, sign: sign}
}

// mergeSource keeps the sources that have not ended in a heap. The source with the next
// version is at the top.
type mergeSource struct {
	sources []Source
	heap    []mergeHead
	sign    int // 1, or -1 for the reverse order
	started bool
	e       error
}

// A mergeHead is a source in the heap.
type mergeHead struct {
	src   Source
	v     *Version // the current version of src
	index int      // the position of src in the list of sources, which breaks ties
}

func (m *mergeSource) Cur() *Version { return m.heap[0].v }
func (m *mergeSource) Err() error    { return m.e }

func (m *mergeSource) Close() {
	for _, s := range m.sources {
		s.Close()
	}
}

func (m *mergeSource) Next() bool {
	switch {
	case m.e != nil:
		return false
	case !m.started:
		m.started = true
		m.fill()
	case len(m.heap) > 0:
		m.advance(0)
	}

	// Skip the duplicates of the top version in other sources. In a heap, if any version equals the
	// top, then one of the two children of the top does.
	for m.e == nil {
		switch {
		case len(m.heap) > 1 && isSameVersion(m.heap[1].v, m.heap[0].v):
			m.advance(1)
		case len(m.heap) > 2 && isSameVersion(m.heap[2].v, m.heap[0].v):
			m.advance(2)
		default:
			return len(m.heap) > 0
		}
	}
	return false
}

// fill builds the heap of the first versions.
func (m *mergeSource) fill() {
	for i, s := range m.sources {
		if s.Next() {
			m.heap = append(m.heap, mergeHead{s, s.Cur(), i})
		} else if m.e = s.Err(); m.e != nil {
			return
		}
	}
	for i := len(m.heap)/2 - 1; i >= 0; i-- {
		m.down(i)
	}
}

// advance moves the source at index i to its next version, and restores the heap. i must be
// the top, or a child of the top with a version equal to that of the top.
func (m *mergeSource) advance(i int) {
	h := &m.heap[i]
	if h.src.Next() {
		h.v = h.src.Cur()
		m.down(i)
		return
	}
	if m.e = h.src.Err(); m.e != nil {
		return
	}
	last := len(m.heap) - 1
	m.heap[i] = m.heap[last]
	m.heap = m.heap[:last]
	if i < last {
		m.down(i)
	}
}

// down moves the head at index i down to its place in the heap.
func (m *mergeSource) down(i int) {
	for {
		c := 2*i + 1
		if c >= len(m.heap) {
			return
		}
		if c+1 < len(m.heap) && m.less(c+1, c) {
			c++
		}
		if !m.less(c, i) {
			return
		}
		m.heap[i], m.heap[c] = m.heap[c], m.heap[i]
		i = c
	}
}

func (m *mergeSource) less(i, j int) bool {
	a, b := &m.heap[i], &m.heap[j]
	if c := compareVersions(a.v, b.v) * m.sign; c != 0 {
		return c < 0
	}
	return a.index < b.index
}

// Sort sorts versions as in a table: by key, then newest first.
func Sort(vs []Version) {
	slices.SortFunc(vs, func(a, b Version) int { return compareVersions(&a, &b) })
}

// CheckEvery is how many versions a loop may process before it checks the context again.
const CheckEvery = 256

// Each calls f with every version of a source, and closes the source. It stops at the first error
// of f, of the source or of the context, and returns it.
func Each(ctx context.Context, src Source, f func(*Version) error) (err error) {
	defer src.Close()
	defer CatchFault(&err, debug.SetPanicOnFault(true))
	for n := 0; src.Next(); n++ {
		if n%CheckEvery == 0 {
			if err := ctx.Err(); err != nil {
				return err
			}
		}
		if err := f(src.Cur()); err != nil {
			return err
		}
	}
	return src.Err()
}
