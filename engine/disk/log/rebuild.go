package log

import (
	"context"
	"errors"
	"slices"

	"kvsh/engine"
	"kvsh/engine/vfs"
)

// XORing the damaged segments with their parity (see parity.go) gives the bits that differ in the
// bad sector. The log has no per-sector checksums, so nothing says which sector is bad. Rebuild
// therefore tries each sector in turn, starting at the first bad record, until all covered records
// pass their checksums and the log ends where MARK says.

// Rebuilt holds a segment whose bad sector was reconstructed from the parity in MARK.
type Rebuilt struct {
	File    string // the path of the segment below the directory of the database
	Offset  int64  // where the rebuilt bytes begin; there are at most 4096
	Content []byte // the whole segment as it was written

	first engine.Rev // the name of the segment
}

// Rebuild reconstructs a segment that has one bad sector. It returns nil if the covered segments
// are undamaged or truncated, if they have more damage, or if MARK has no intact parity. It fails
// only if ctx is done. boot identifies the current boot of the machine.
//
// Rebuild writes nothing and takes no lock. To read the database as if it were intact, add the
// result to a vfs.Patched.
func Rebuild(ctx context.Context, dir *vfs.Dir, boot vfs.BootID) (*Rebuilt, error) {
	m := rebuilder{dir: dir}
	if !m.load() {
		return nil, nil
	}
	bad, ok := errors.AsType[*BadPlace](m.verify(nil))
	if !ok {
		return nil, nil
	}

	// A power failure may tear the records that were not durable. That is no damage.
	isMarkExact := m.mark.Current(boot)
	mayBeTorn := !isMarkExact && bad.At.Rev >= m.mark.Durable
	if mayBeTorn && !bad.Unreadable {
		return nil, nil
	}

	rebuilt := m.subtractSegments(bad.At.Segment)
	if rebuilt == nil {
		return nil, nil
	}

	// An intact record in the wrong place is not due to a bad sector. MARK may belong to another
	// history, whose record must not replace this one.
	size := int64(len(rebuilt.Content))
	if rec, _ := recordAt(rebuilt.Content[min(bad.At.Offset, size):]); rec != nil && !bad.Unreadable {
		return nil, nil
	}

	covered := m.coveredSize(rebuilt.first, size)
	for rebuilt.Offset = bad.At.Offset - bad.At.Offset%sectorSize; rebuilt.Offset < covered; rebuilt.Offset += sectorSize {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		m.flip(rebuilt, covered)
		if m.verify(rebuilt) != nil {
			m.flip(rebuilt, covered)
			continue
		}

		// After a restart, the sector may have had commits that MARK does not know of. If they are
		// destroyed, the rebuilt segment would seem to end in a harmless torn tail.
		_, rest := CountRecords(rebuilt.Content[covered:])
		mayHideCommit := !isMarkExact && rebuilt.Offset+sectorSize > covered && len(rest) > 0
		if mayHideCommit {
			return nil, nil
		}
		return rebuilt, nil
	}
	return nil, nil
}

// A rebuilder has the parts of a database that Rebuild needs.
type rebuilder struct {
	dir      *vfs.Dir
	mark     Mark
	parity   Parity
	segments []*Segment // those that the parity covers
}

// load reads MARK and lists the covered segments. It reports whether there are any.
func (m *rebuilder) load() bool {
	f, err := OpenMark(m.dir, 0)
	if f == nil || err != nil {
		return false
	}
	defer f.Close()

	var raw [MarkSize]byte
	n, _ := f.ReadAt(raw[:], 0)
	mark, reason := DecodeMark(raw[:n])
	if reason != "" {
		return false
	}
	m.mark = mark
	m.parity.Read(f, mark.Pos)

	first := m.parity.first()
	segments, _, _ := List(m.dir) // The caller reports a folder that cannot be listed.
	m.segments = slices.DeleteFunc(segments, func(s *Segment) bool { return s.First < first || s.First > mark.Pos.Segment })
	return len(m.segments) > 0 && m.segments[0].First == first
}

// verify scans the covered records. If rebuilt is not nil, it takes the place of its segment.
func (m *rebuilder) verify(rebuilt *Rebuilt) error {
	firsts := make([]engine.Rev, len(m.segments))
	for i, s := range m.segments {
		firsts[i] = s.First
	}
	open := func(first engine.Rev) (vfs.File, error) {
		f, err := m.dir.Open(m.segments[slices.Index(firsts, first)].File())
		if err == nil && rebuilt != nil && first == rebuilt.first {
			f = vfs.Content(rebuilt.Content).Apply(f)
		}
		return f, err
	}
	_, err := Scan(open, firsts, beforeSegment(firsts[0]), &m.mark.Pos, func(*Record, Position) error { return nil })
	return err
}

// subtractSegments takes the covered segments out of m.parity, with zeros for unreadable sectors.
// It returns the segment damaged as it is now. It returns nil after an error, or if the segments do
// not have the size that the parity covers.
func (m *rebuilder) subtractSegments(damaged engine.Rev) (segment *Rebuilt) {
	missing := m.parity.covered()
	for _, s := range m.segments {
		content, err := ReadSegmentFrom(vfs.Zeroing{FS: m.dir}, s.File(), 0)
		if err != nil {
			return nil
		}
		covered := m.coveredSize(s.First, int64(len(content)))
		m.parity.xor(0, content[:covered])
		missing -= covered
		if s.First == damaged {
			segment = &Rebuilt{File: s.File(), Content: content, first: s.First}
		}
	}
	if missing != 0 {
		return nil
	}
	return segment
}

// coveredSize returns how many bytes of a segment of some size the parity covers.
func (m *rebuilder) coveredSize(first engine.Rev, size int64) int64 {
	if first == m.mark.Pos.Segment {
		return min(size, m.mark.Pos.Offset)
	}
	return size
}

// flip applies the remainder of the parity to the sector's worth of bytes at rebuilt.Offset, but
// not beyond the offset end. A second call undoes that.
func (m *rebuilder) flip(rebuilt *Rebuilt, end int64) {
	for at := rebuilt.Offset; at < min(end, rebuilt.Offset+sectorSize); at++ {
		rebuilt.Content[at] ^= m.parity.sector()[at%sectorSize]
	}
}
