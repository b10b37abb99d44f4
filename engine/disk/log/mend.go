package log

import (
	"context"
	"errors"
	"slices"

	"kvsh/engine"
	"kvsh/engine/vfs"
)

// If the covered segments are taken out of their parity (see parity.go), what remains is the XOR of
// the bad sector and its original. The log has no checksum for each sector, so the parity does not
// say which sector that is. Mend tries one after the other, from the first bad record on, until
// every covered record has its checksum and the chain of records ends as MARK says.

// A Mended is a damaged segment that the parity in MARK has rebuilt.
type Mended struct {
	File    string // the path of the segment below the directory of the database
	Offset  int64  // where the rebuilt bytes begin; there are at most 4096
	Content []byte // the whole segment as it was written

	first engine.Rev // the name of the segment
}

// Mend rebuilds a segment that has one bad sector. It returns nil if the covered segments are
// undamaged or cut off, if the parity cannot rebuild them, or if MARK has no intact parity. Its only
// error is that of ctx. boot identifies the current boot of the machine.
//
// Mend writes nothing and takes no lock. To read the database as if it were intact, add the result
// to a vfs.Patched.
func Mend(ctx context.Context, dir *vfs.Dir, boot vfs.BootID) (*Mended, error) {
	m := mender{dir: dir}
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

	mended := m.subtractSegments(bad.At.Segment)
	if mended == nil {
		return nil, nil
	}

	// An intact record in the wrong place is not due to a bad sector. MARK may belong to another
	// history, whose record must not replace this one.
	size := int64(len(mended.Content))
	if rec, _ := recordAt(mended.Content[min(bad.At.Offset, size):]); rec != nil && !bad.Unreadable {
		return nil, nil
	}

	covered := m.coveredSize(mended.first, size)
	for mended.Offset = bad.At.Offset - bad.At.Offset%sectorSize; mended.Offset < covered; mended.Offset += sectorSize {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		m.flip(mended, covered)
		if m.verify(mended) != nil {
			m.flip(mended, covered)
			continue
		}

		// After a restart, the sector may have had commits that MARK does not know of. If they are
		// destroyed, the mended segment would seem to end in a harmless torn tail.
		_, rest := CountRecords(mended.Content[covered:])
		mayHideCommit := !isMarkExact && mended.Offset+sectorSize > covered && len(rest) > 0
		if mayHideCommit {
			return nil, nil
		}
		return mended, nil
	}
	return nil, nil
}

// A mender has the parts of a database that Mend needs.
type mender struct {
	dir      *vfs.Dir
	mark     Mark
	parity   Parity
	segments []*Segment // those that the parity covers
}

// load reads MARK and lists the covered segments. It reports whether there are any.
func (m *mender) load() bool {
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

// verify scans the covered records. If mended is not nil, it takes the place of its segment.
func (m *mender) verify(mended *Mended) error {
	firsts := make([]engine.Rev, len(m.segments))
	for i, s := range m.segments {
		firsts[i] = s.First
	}
	open := func(first engine.Rev) (vfs.File, error) {
		f, err := m.dir.Open(m.segments[slices.Index(firsts, first)].File())
		if err == nil && mended != nil && first == mended.first {
			f = vfs.Content(mended.Content).Apply(f)
		}
		return f, err
	}
	_, err := Scan(open, firsts, beforeSegment(firsts[0]), &m.mark.Pos, func(*Record, Position) error { return nil })
	return err
}

// subtractSegments takes the covered segments out of m.parity, with zeros for unreadable sectors.
// It returns the segment damaged as it is now. It returns nil after an error, or if the segments do
// not have the size that the parity covers.
func (m *mender) subtractSegments(damaged engine.Rev) (segment *Mended) {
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
			segment = &Mended{File: s.File(), Content: content, first: s.First}
		}
	}
	if missing != 0 {
		return nil
	}
	return segment
}

// coveredSize returns how many bytes of a segment of some size the parity covers.
func (m *mender) coveredSize(first engine.Rev, size int64) int64 {
	if first == m.mark.Pos.Segment {
		return min(size, m.mark.Pos.Offset)
	}
	return size
}

// flip applies the remainder of the parity to the sector's worth of bytes at mended.Offset, but not
// beyond the offset end. A second call undoes that.
func (m *mender) flip(mended *Mended, end int64) {
	for at := mended.Offset; at < min(end, mended.Offset+sectorSize); at++ {
		mended.Content[at] ^= m.parity.sector()[at%sectorSize]
	}
}
