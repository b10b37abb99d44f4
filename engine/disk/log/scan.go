package log

import (
	"fmt"
	"io/fs"
	"slices"

	"kvsh/engine"
	"kvsh/engine/vfs"
)

// The log is a series of files called segments, each named after the revision of its first record.
// A scan checks that the records form one chain: each record names the revision of its predecessor
// (Record.Previous), and holds its checksum. segmentScanner (in segment.go) checks the records of
// one file, and a Scanner joins the files.
//
// Typically a scan starts at the last flushed revision, which MANIFEST records, and ends at the
// last committed one, which the file MARK records. With the segments 1, 5 and 9, a scan from
// revision 6 to 10 opens segment 5, skips records 5 and 6, and returns records 7 to 10.

// A Scanner reads the records after a position, in order and from one segment to the next. It
// stops at the first bytes that are not the next record, and reports them as a BadPlace.
type Scanner struct {
	// A segment is identified by its first revision. firsts lists the segments in ascending order.
	firsts []engine.Rev
	open   func(first engine.Rev) (vfs.File, error)

	// The scan begins after start. It ends at limit, or at the end of the log if limit is nil.
	start Position
	limit *Position

	// segment reads the segment firsts[index]. It is nil until that segment has been opened, and
	// resumeAt is the position of the scan meanwhile.
	segment  *segmentScanner
	index    int
	resumeAt Position

	// beforeRecord is the position before the record that Next has just returned.
	beforeRecord Position

	// Buf is the memory that the scan reads into. It may be nil.
	Buf []byte
}

// missingSegment is the value of Scanner.index if every segment begins after the first record that
// the scan needs.
const missingSegment = -1

// NewScanner returns a scanner of the records after from. firsts are the first revisions of the
// segments, in ascending order, and open opens one of them. If to is nil, the scan ends at the
// end of the log. Otherwise it ends at to, and it is an error if the log ends before that.
func NewScanner(open func(engine.Rev) (vfs.File, error), firsts []engine.Rev, from Position, to *Position) *Scanner {
	// Find the last segment that begins at or before the first record of the scan.
	index, beginsSegment := slices.BinarySearch(firsts, from.Rev+1)
	if !beginsSegment {
		index--
	}
	return &Scanner{firsts: firsts, open: open, start: from, limit: to, index: index, resumeAt: from}
}

// Scan calls f with each record of a new Scanner, and with the position before the record. If f
// returns an error, Scan returns that error and the position before the record. Otherwise it
// returns the position after the last good record.
func Scan(
	open func(engine.Rev) (vfs.File, error), firsts []engine.Rev, from Position, to *Position,
	f func(*Record, Position) error,
) (Position, error) {
	s := NewScanner(open, firsts, from, to)
	defer s.Close()
	for {
		rec, err := s.Next()
		if rec == nil {
			return s.Position(), err
		}
		if err := f(rec, s.beforeRecord); err != nil {
			return s.beforeRecord, err
		}
	}
}

// Next returns the next record, or nil at the end. The slices of the record are valid until
// the next call. The error is a *BadPlace or an error of the file system.
func (s *Scanner) Next() (*Record, error) {
	for {
		if s.segment == nil {
			if !s.needsSegment() {
				return nil, s.checkEnd()
			}
			if err := s.openSegment(); err != nil {
				return nil, err
			}
		}
		if s.reachesLimit(s.segment.At.Rev) {
			s.Close()
			return nil, s.checkEnd()
		}

		s.beforeRecord = s.segment.At
		hasRecord, err := s.segment.Next()
		if err != nil {
			return nil, err
		}
		if !hasRecord {
			if err := s.finishSegment(); err != nil {
				return nil, err
			}
			continue
		}

		// The first segment may have records from before the start, which are skipped.
		rec := &s.segment.Rec
		if rec.Rev > s.start.Rev {
			return rec, nil
		}
		if s.contradictsStart(rec) {
			s.segment.At = s.beforeRecord
			reason := fmt.Errorf("MANIFEST expects the checksum %08x for this record, it has %08x", s.start.Sum, rec.Sum)
			return nil, s.segment.bad(reason)
		}
	}
}

// Position returns the position after the last record.
func (s *Scanner) Position() Position {
	if s.segment != nil {
		return s.segment.At
	}
	return s.resumeAt
}

// Piece returns the record that Next has just returned, together with its segment and offsets.
// folder is the folder from which that segment was opened. The record is valid until the next call
// of Next.
func (s *Scanner) Piece(folder string) *Piece {
	return &Piece{
		Seg:    &Segment{Folder: folder, First: s.beforeRecord.Segment},
		Before: s.beforeRecord,
		End:    s.segment.At.Offset,
		Rec:    &s.segment.Rec,
	}
}

// Close closes the current segment.
func (s *Scanner) Close() {
	if s.segment == nil {
		return
	}
	s.resumeAt = s.segment.At
	s.Buf = s.segment.buf
	s.segment.Close()
	s.segment = nil
}

func (s *Scanner) hasLimit() bool { return s.limit != nil }

// reachesLimit reports whether the scan is complete once it has read revision rev.
func (s *Scanner) reachesLimit(rev engine.Rev) bool { return s.hasLimit() && rev >= s.limit.Rev }

// contradictsStart reports whether rec has the revision of the start position, but not its
// checksum. The start position then belongs to a different history.
func (s *Scanner) contradictsStart(rec *Record) bool {
	return rec.Rev == s.start.Rev && !s.start.NoSum && rec.Sum != s.start.Sum
}

// needsSegment reports whether the scan must open another segment. Call it only while no segment is
// open.
func (s *Scanner) needsSegment() bool {
	if s.reachesLimit(s.resumeAt.Rev) {
		return false
	}
	if len(s.firsts) == 0 {
		// The log is merely empty, unless a limit says that it has records.
		return s.hasLimit()
	}
	return s.index < len(s.firsts)
}

// openSegment opens the segment firsts[index] as s.segment.
func (s *Scanner) openSegment() error {
	if s.index == missingSegment {
		return engine.Errorf(fs.ErrNotExist, "the segment with revision %d is missing", s.resumeAt.Rev+1)
	}

	first := s.firsts[s.index]
	if first != s.resumeAt.Segment {
		s.resumeAt = startOf(first, s.resumeAt)
	}
	f, err := s.open(first)
	if err != nil {
		return err
	}
	s.segment, err = scanSegment(f, s.resumeAt, endOf(first, s.limit), s.Buf)
	return err
}

// finishSegment closes the current segment, selects the next one, and checks that it continues the
// log.
func (s *Scanner) finishSegment() error {
	s.Close()
	lastRead := s.resumeAt.Rev

	s.index++
	if s.hasLimit() {
		// Skip segments that begin at a revision that was already read. They are left over from a
		// newer state of the database, which somebody has overwritten with an older copy.
		for s.index < len(s.firsts) && s.firsts[s.index] <= lastRead {
			s.index++
		}
	}

	if s.needsSegment() && s.firsts[s.index] != lastRead+1 {
		return s.missingRecordsError("the next segment begins at revision %d", s.firsts[s.index])
	}
	return nil
}

// checkEnd returns a *BadPlace if the log lacks records that MANIFEST or MARK says it has. Its
// messages assume that the start comes from MANIFEST, and the limit from MARK.
func (s *Scanner) checkEnd() error {
	end, limit := s.resumeAt, s.limit
	switch {
	case end.Rev < s.start.Rev:
		return s.missingRecordsError("the log ends here, but the tables hold revisions up to %d", s.start.Rev)
	case !s.hasLimit():
		return nil
	case end.Rev < limit.Rev:
		return s.missingRecordsError("records up to revision %d had been acknowledged", limit.Rev)
	case end.Rev == limit.Rev && !end.Matches(*limit):
		reason := fmt.Sprintf("MARK expects the checksum %08x for revision %d, it has %08x", limit.Sum, limit.Rev, end.Sum)
		return &BadPlace{At: end, Reason: reason}
	}
	return nil
}

func (s *Scanner) missingRecordsError(format string, rev engine.Rev) error {
	return &BadPlace{At: s.resumeAt, Reason: fmt.Sprintf(format, rev), Missing: true}
}

// startOf returns the position at the start of the segment first. reached is the position that the
// scan has reached. If the segment does not begin there, the checksum of the previous record is not
// known, except for segment 1, whose first record has the predecessor checksum 0.
func startOf(first engine.Rev, reached Position) Position {
	start := Position{Rev: first - 1, Segment: first}
	if first == reached.Rev+1 {
		start.Sum, start.NoSum, start.Stamp = reached.Sum, reached.NoSum, reached.Stamp
	} else {
		start.NoSum = first > 1
	}
	return start
}

// endOfFile is the end offset of a scan that reads the whole segment.
const endOfFile = -1

// endOf returns the offset at which to stop reading a segment. limit may be nil.
func endOf(first engine.Rev, limit *Position) int64 {
	if limit != nil && first == limit.Segment {
		return limit.Offset
	}
	return endOfFile
}
