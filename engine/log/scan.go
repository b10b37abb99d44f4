package log

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"kvsh/engine"
	"kvsh/engine/ospath"
	"kvsh/engine/vfs"
)

// A Scanner reads the records after a position, in order and from one segment to the next. It
// stops at the first bad place.
type Scanner struct {
	open   func(first engine.Rev) (vfs.File, error)
	firsts []engine.Rev // the segments, by their first revisions
	i      int          // index of the current segment, or of the next one if s is nil
	from   Position     // where the scan begins
	to     *Position    // where the scan ends; nil: at the end of the log

	at     Position        // after the last segment that was read
	before Position        // before the last record
	s      *segmentScanner // reads the current segment; nil: open the next one
	Buf    []byte          // memory that the scan reads into; may be nil
}

// NewScanner returns a scanner of the records after from. firsts are the first revisions of the
// segments, in ascending order, and open opens one of them. If to is nil, the scan ends at the
// end of the log. Otherwise it ends at to, and it is an error if the log ends before that.
func NewScanner(open func(engine.Rev) (vfs.File, error), firsts []engine.Rev, from Position, to *Position) *Scanner {
	i, ok := slices.BinarySearch(firsts, from.Rev+1)
	if !ok {
		i--
	}
	return &Scanner{open: open, firsts: firsts, i: i, from: from, to: to, at: from}
}

// SegmentsIn returns a function that opens the segments of one folder, for NewScanner.
func SegmentsIn(fsys vfs.FS, folder string) func(engine.Rev) (vfs.File, error) {
	return func(first engine.Rev) (vfs.File, error) { return fsys.Open(ospath.Join(folder, SegmentName(first))) }
}

// A Finder opens segments for a reader, who takes no lock. A flush may move a segment from log/ to history/ at any time,
// but none ever moves back.
type Finder struct {
	Dir    *vfs.Dir
	Folder string // where the last segment was: Dir or HistoryDir
}

// Open opens a segment, for NewScanner. fs.ErrNotExist means that it was deleted, because its history is no longer kept,
// or that it is lost.
func (s *Finder) Open(first engine.Rev) (vfs.File, error) {
	s.Folder = Dir
	name := SegmentName(first)
	if there, err := s.Dir.Stat(ospath.Join(HistoryDir, name)); err == nil {
		// If it is in log/ too, the longer one is complete: somebody has copied the database over an older copy of itself.
		if here, err := s.Dir.Stat(ospath.Join(Dir, name)); err != nil || here.Size() < there.Size() {
			s.Folder = HistoryDir
		}
	}
	return s.open(first)
}

// open opens a segment that was in s.Folder a moment ago.
func (s *Finder) open(first engine.Rev) (vfs.File, error) {
	f, err := s.Dir.Open(ospath.Join(s.Folder, SegmentName(first)))
	if errors.Is(err, fs.ErrNotExist) && s.Folder == Dir {
		s.Folder = HistoryDir
		return s.open(first)
	}
	return f, err
}

// Next returns the next record, or nil at the end. The slices of the record are valid until
// the next call. The error is a *BadPlace or an error of the file system.
func (l *Scanner) Next() (*Record, error) {
	for {
		if l.s == nil {
			if l.i == len(l.firsts) || (len(l.firsts) == 0 && l.to == nil) || (l.to != nil && l.at.Rev >= l.to.Rev) {
				return nil, l.checkEnd()
			}
			if err := l.openSegment(); err != nil {
				return nil, err
			}
		}
		if l.to != nil && l.s.At.Rev >= l.to.Rev {
			l.Close()
			continue
		}
		l.before = l.s.At
		more, err := l.s.Next()
		if err != nil {
			return nil, err
		}
		if !more {
			l.Close()
			l.i++
			for l.to != nil && l.i < len(l.firsts) && l.firsts[l.i] <= l.at.Rev {
				l.i++ // skip segments that are left over from a newer state
			}
			if l.i < len(l.firsts) && l.at.Rev+1 != l.firsts[l.i] && (l.to == nil || l.at.Rev < l.to.Rev) {
				return nil, l.missing("the next segment begins at revision %d", l.firsts[l.i])
			}
			continue
		}
		rec := &l.s.Rec
		if rec.Rev == l.from.Rev && !l.from.NoSum && rec.Sum != l.from.Sum {
			l.s.At = l.before
			return nil, l.s.bad(fmt.Errorf("MANIFEST expects the checksum %08x for this record, it has %08x", l.from.Sum, rec.Sum))
		}
		if rec.Rev > l.from.Rev {
			return rec, nil
		}
	}
}

func (l *Scanner) openSegment() error {
	if l.i < 0 {
		return engine.Errorf(fs.ErrNotExist, "the segment with revision %d is missing", l.at.Rev+1)
	}
	first, end := l.firsts[l.i], int64(-1)
	if first != l.at.Segment {
		l.at = startOf(first, l.at)
	}
	if l.to != nil && first == l.to.Segment {
		end = l.to.Offset
	}
	f, err := l.open(first)
	if err == nil {
		l.s, err = scanSegment(f, l.at, end, l.Buf)
	}
	return err
}

// Position returns the position after the last record.
func (l *Scanner) Position() Position {
	if l.s != nil {
		return l.s.At
	}
	return l.at
}

// Piece returns the record that Next has just returned, with its place. folder is where its segment was opened.
func (l *Scanner) Piece(folder string) *Piece {
	return &Piece{Seg: &Segment{Folder: folder, First: l.before.Segment}, Before: l.before, End: l.s.At.Offset, Rec: &l.s.Rec}
}

// Close closes the current segment.
func (l *Scanner) Close() {
	if l.s != nil {
		l.at, l.Buf = l.s.At, l.s.buf
		l.s.Close()
		l.s = nil
	}
}

// checkEnd returns a *BadPlace if the log lacks records that MANIFEST or MARK says it has.
func (l *Scanner) checkEnd() error {
	at, to := l.at, l.to
	switch {
	case at.Rev < l.from.Rev:
		return l.missing("the log ends here, but the tables hold revisions up to %d", l.from.Rev)
	case to != nil && at.Rev < to.Rev:
		return l.missing("records up to revision %d had been acknowledged", to.Rev)
	case to != nil && at.Rev == to.Rev && at.Sum != to.Sum && !at.NoSum && !to.NoSum:
		return &BadPlace{At: at, Reason: fmt.Sprintf("MARK expects the checksum %08x for revision %d, it has %08x", to.Sum, to.Rev, at.Sum)}
	}
	return nil
}

func (l *Scanner) missing(format string, rev engine.Rev) error {
	return &BadPlace{At: l.at, Reason: fmt.Sprintf(format, rev), Missing: true}
}

// Scan calls f with each record of a new Scanner, and with the position before the record. If f
// returns an error, Scan returns that error and the position before the record. Otherwise it
// returns the position after the last good record.
func Scan(open func(engine.Rev) (vfs.File, error), firsts []engine.Rev, from Position, to *Position, f func(*Record, Position) error) (Position, error) {
	l := NewScanner(open, firsts, from, to)
	defer l.Close()
	for {
		r, err := l.Next()
		if r == nil {
			return l.Position(), err
		}
		if err := f(r, l.before); err != nil {
			return l.before, err
		}
	}
}

// startOf returns the position at the start of a segment. at is the position that the scan has
// reached. If the segment does not begin there, the checksum of the previous record is not known.
func startOf(first engine.Rev, at Position) Position {
	p := Position{Rev: first - 1, Segment: first}
	if first == at.Rev+1 {
		p.Sum, p.NoSum, p.Stamp = at.Sum, at.NoSum, at.Stamp
	} else {
		p.NoSum = first > 1
	}
	return p
}
