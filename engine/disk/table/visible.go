package table

import (
	"bytes"

	"kvsh/engine"
)

// Visible returns a source with the versions of src that a reader at revision at sees. For each
// key, that is the newest version with a revision up to at, unless it is a tombstone or has expired
// at nowMillis (Unix milliseconds). For example, with at = 6:
//
//	key  revision  version    result
//	a    9         value      too new
//	a    5         value      yielded
//	a    2         value      hidden by revision 5
//	b    4         tombstone  not yielded
//	b    1         value      hidden by the tombstone
//
// reverse says that src is in reverse order. The slices of src must stay valid until Close. Closing
// the new source closes src.
func Visible(src Source, at engine.Rev, nowMillis int64, reverse bool) Source {
	if reverse {
		return &visibleReverse{src: src, at: at, now: nowMillis}
	}
	return &visible{Source: src, at: at, now: nowMillis}
}

// Latest is like Visible in forward order, but yields the newest version of a key even if it is a
// tombstone or has expired.
func Latest(src Source, at engine.Rev) Source { return &visible{Source: src, at: at, ended: true} }

// visible yields the first version of each key with a revision up to at.
type visible struct {
	Source
	ended bool // yield deletes and expired versions too
	at    engine.Rev
	now   int64

	// If decided is set, key is the last key whose newest visible version has been found. Its older
	// versions are skipped. key points into the memory of Source.
	key     []byte
	decided bool

	// recorder remembers the range without live keys that precedes the first result, so that later
	// scans can skip it (see deadrange.go). It is inactive if its mem is nil.
	recorder deadRangeRecorder
}

func (s *visible) Next() bool {
	skipped := 0
	for ; s.Source.Next(); skipped++ {
		v := s.Cur()
		if v.Rev > s.at || (s.decided && bytes.Equal(v.Key, s.key)) {
			continue
		}
		s.key, s.decided = v.Key, true
		if s.ended || v.Live(s.now) {
			if s.recorder.mem != nil {
				s.endDeadRange(skipped, v.Key)
			}
			return true
		}
	}
	if s.recorder.mem != nil && s.Err() == nil {
		s.endDeadRange(skipped, nil)
	}
	return false
}

// endDeadRange records the dead range if the scan has skipped enough versions, and deactivates the
// recorder. next is the first key that the scan yields, or nil if it yields none.
func (s *visible) endDeadRange(skipped int, next []byte) {
	if skipped >= minDeadRange {
		s.recorder.record(next, s.at, s.now)
	}
	s.recorder.mem = nil
}

// visibleReverse is visible for the reverse order. It reads the oldest version of a key
// first, so it must read up to the next key to find the version to yield.
type visibleReverse struct {
	src   Source
	at    engine.Rev
	now   int64
	v     Version // the newest version so far of the current key
	has   bool    // v is set
	ahead bool    // src is at the first version of the next key
	ended bool    // src has no more versions
}

func (s *visibleReverse) Cur() *Version { return &s.v }
func (s *visibleReverse) Err() error    { return s.src.Err() }
func (s *visibleReverse) Close()        { s.src.Close() }

func (s *visibleReverse) Next() bool {
	for !s.ended {
		// Read the versions of one key. The last one that is not too new is the visible one.
		s.has = false
		for s.ahead || s.src.Next() {
			s.ahead = false
			v := s.src.Cur()
			if v.Rev > s.at {
				continue
			}
			if s.has && !bytes.Equal(v.Key, s.v.Key) {
				s.ahead = true
				break
			}
			s.v, s.has = *v, true
		}

		// If src is not at the next key, it has ended. After an error, the current key may have a
		// newer version that was not read.
		if !s.ahead {
			s.ended = true
			if s.src.Err() != nil {
				return false
			}
		}
		if s.has && s.v.Live(s.now) {
			return true
		}
	}
	return false
}
