package table

import (
	"bytes"

	"kvsh/engine"
)

// A Retention says which versions a merge (compaction) of tables must keep.
type Retention struct {
	// From is the oldest revision whose state must stay readable.
	From engine.Rev

	// Before is a time in Unix milliseconds. No reader needs a value that had expired by then.
	Before int64

	// Unnoted, if not nil, reports whether a tombstone or an expired version is the only evidence
	// that its key is gone, because sync has not recorded that in its metadata yet. The merge then
	// keeps a tombstone.
	Unnoted func(v *Version) bool

	// Replaced, if not nil, reports whether a table outside the merge has a version of the key that
	// is newer than v, with a revision of at most From. The merge then drops v.
	Replaced func(v *Version) bool

	// Bottom reports whether neither the log nor any table outside the merge has an
	// older version of the internal key.
	Bottom func(ikey []byte) bool
}

// Retained returns a source with the versions of src that a merge must keep, so that reads at
// r.From and later return the same as before. src must be in forward order. Closing the new source
// closes src.
//
// For each key, Retained keeps all versions after r.From. It also keeps the newest version at or
// before r.From, unless r.Replaced reports it. If that version is a tombstone, or had expired by
// r.Before, no reader needs its value. Retained drops it if r.Bottom says that it hides no older
// version, unless r.Unnoted asks for it. Otherwise it stays as a tombstone with the same revision.
// For example, with r.From = 5:
//
//	key  revision  version    result
//	a    9         value      kept: after From
//	a    4         value      kept: the state at From
//	a    2         value      dropped: hidden by revision 4
//	b    3         tombstone  dropped if Bottom(b), else kept
//	c    5         expired    dropped if Bottom(c), else turned into a tombstone
func Retained(src Source, r Retention) Source {
	return &retained{src: src, r: r}
}

// A retained is the source that Retained returns.
type retained struct {
	src   Source
	r     Retention
	v     Version // the current version
	key   []byte  // the current key
	has   bool    // key is set
	floor bool    // the newest version at or before r.From was read: drop all older ones
}

func (s *retained) Cur() *Version { return &s.v }

func (s *retained) Err() error { return s.src.Err() }

func (s *retained) Close() { s.src.Close() }

func (s *retained) Next() bool {
	for s.src.Next() {
		s.v = *s.src.Cur()
		if !s.has || !bytes.Equal(s.v.Key, s.key) {
			s.key, s.has, s.floor = append(s.key[:0], s.v.Key...), true, false
		}
		if s.v.Rev > s.r.From {
			return true
		}

		// Of the versions at or before From, only the newest one can matter.
		if s.floor {
			continue
		}
		s.floor = true
		if s.r.Replaced != nil && s.r.Replaced(&s.v) {
			continue
		}

		gone := s.v.Expired(s.r.Before)
		if !gone && !s.v.Deleted {
			return true
		}
		if (s.r.Unnoted == nil || !s.r.Unnoted(&s.v)) && s.r.Bottom(s.key) {
			continue
		}
		if gone {
			s.v.Value, s.v.Size, s.v.Expires, s.v.Deleted = nil, 0, 0, true
		}
		return true
	}
	return false
}
