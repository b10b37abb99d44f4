package log

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"

	"kvsh/engine"
	"kvsh/engine/vfs"
)

// ErrStop is an error that a callback returns to end a scan early.
var ErrStop = errors.New("stop")

// The log is a series of files called segments. A segment is a series of frames, each of which is a
// length followed by the record of one commit. A Scanner stops at the first damage, but check and
// repair also need the records after it. So Walk divides the segments into pieces, intact or not:
//
//	in the log                   Rec  Raw        Bad  ResumesAt
//	record 7                     7
//	garbage in place of 8 and 9       the bytes  set  10
//	record 10                    10
//	record 14 in place of 11     14              set  14
//
// After damage, Walk searches for the next intact record and resumes there. A stored value may
// itself contain the bytes of a record, so such a search can be misled; see damageSize.
//
// Walk needs only the segments, so it can read a database that cannot be opened. It writes nothing
// and takes no lock.

// A Piece is a part of a segment: a record, or a damaged place. It is valid only during the call
// that receives it.
type Piece struct {
	Seg    *Segment
	Before Position // where the piece begins
	End    int64    // the offset where the piece ends
	Rec    *Record  // nil if no record can be read

	// The remaining fields are zero for an intact record that continues the log.
	Raw        []byte // the damaged bytes
	Bad        string // a description of the damage
	Newer      bool   // a newer version of kvsh wrote the record
	Unreadable bool   // the disk cannot read a sector of the piece

	// ResumesAt is the revision with which the log goes on: the revision of Rec, of the next record
	// or of the next segment. It is 0 if the damage extends to the end of the log.
	ResumesAt engine.Rev
}

// LastUnreadable returns the last revision that a damaged place has destroyed. The first is the
// revision after p.Before. The result is 0 if the piece has a record, if no revision is missing
// there, or if the damage extends to the end of the log.
func (p *Piece) LastUnreadable() engine.Rev {
	if p.Rec != nil || p.ResumesAt <= p.Before.Rev+1 {
		return 0
	}
	return p.ResumesAt - 1
}

// walkBuffers saves an allocation per segment if a caller walks one segment at a time.
var walkBuffers = sync.Pool{New: func() any { return new([]byte) }}

// Walk calls f with each piece of several segments in order, until f returns an error, and returns
// that error. If records are missing between two segments, f gets a damaged piece of length 0. If
// until is not nil, Walk ends there.
func Walk(ctx context.Context, dir *vfs.Dir, segments []*Segment, until *Position, f func(*Piece) error) error {
	buf := walkBuffers.Get().(*[]byte)
	defer func() {
		// Drop a buffer that has grown, or the pool would keep a huge record for each processor.
		if cap(*buf) <= ScanBuffer {
			walkBuffers.Put(buf)
		}
	}()
	return WalkWithBuffer(ctx, dir, segments, until, buf, f)
}

// WalkWithBuffer is Walk for a caller that walks many times. It reads into *buf, which it grows to
// the size of the largest record.
func WalkWithBuffer(
	ctx context.Context, dir *vfs.Dir, segments []*Segment, until *Position, buf *[]byte, f func(*Piece) error,
) error {
	var reached Position // where the walk of the previous segment ended
	for _, segment := range segments {
		if err := ctx.Err(); err != nil {
			return err
		}
		if until != nil && segment.First > until.Segment {
			return nil
		}

		w := segmentWalker{
			dir:     dir,
			segment: segment,
			buf:     buf,
			end:     endOf(segment.First, until),
			pos:     startOf(segment.First, reached),
		}
		if err := w.walk(f); err != nil {
			return err
		}
		if w.end > endOfFile {
			// The walk has reached until, which lies in this segment. Any later segments were
			// created after the caller chose that position.
			return nil
		}

		reached = w.pos
		if !w.leadsToNextSegment() {
			reason := fmt.Sprintf("the next segment begins at revision %d", segment.Next)
			hole := Piece{Seg: segment, Before: reached, End: reached.Offset, Bad: reason, ResumesAt: segment.Next}
			if err := f(&hole); err != nil {
				return err
			}
		}
	}
	return nil
}

// LastRev returns the highest revision among the readable records of a segment, or 0 if it has none.
func LastRev(ctx context.Context, dir *vfs.Dir, segment *Segment) (last engine.Rev, err error) {
	err = Walk(ctx, dir, []*Segment{segment}, nil, func(p *Piece) error {
		if p.Rec != nil {
			last = max(last, p.Rec.Rev)
		}
		return nil
	})
	return last, err
}

// A segmentWalker splits one segment into pieces.
type segmentWalker struct {
	dir     *vfs.Dir
	segment *Segment
	buf     *[]byte
	end     int64 // the offset at which to stop, or endOfFile

	// pos is the position after the last piece. isAfterDamage means that this piece had no record,
	// so the revision that the log has reached is not known.
	pos           Position
	isAfterDamage bool
}

// walk calls f with each piece of the segment. It scans up to the first damage, passes that on as
// one piece, and starts a new scan after it.
func (w *segmentWalker) walk(f func(*Piece) error) error {
	for {
		scanner, err := w.startScan()
		if err != nil {
			return err
		}
		bad, err := w.walkIntact(scanner, f)
		scanner.Close()
		if err != nil || bad == nil {
			return err
		}

		piece, after, err := w.readBadPiece(bad, scanner.end)
		if err != nil {
			return err
		}
		w.pos = after
		w.isAfterDamage = piece.Rec == nil
		if err := f(piece); err != nil {
			return err
		}
		if w.pos.Offset >= scanner.end {
			return nil
		}
	}
}

// startScan opens the segment at w.pos. If a writer has moved the segment from log/ to history/
// since it was listed, startScan updates w.segment.Folder.
func (w *segmentWalker) startScan() (*segmentScanner, error) {
	finder := Finder{Dir: w.dir, Folder: w.segment.Folder}
	file, err := finder.open(w.segment.First)
	if err != nil {
		return nil, err
	}
	w.segment.Folder = finder.Folder
	return scanSegment(file, w.pos, w.end, *w.buf)
}

// walkIntact calls f with each record of a scan. It returns the bad place that has stopped the
// scan, or nil if there is none.
func (w *segmentWalker) walkIntact(scanner *segmentScanner, f func(*Piece) error) (*BadPlace, error) {
	piece := Piece{Seg: w.segment, Rec: &scanner.Rec}
	for {
		hasRecord, err := scanner.Next()
		if !hasRecord {
			*w.buf = scanner.buf // keep the buffer, which the scanner may have grown
			if bad, ok := errors.AsType[*BadPlace](err); ok {
				return bad, nil
			}
			return nil, err
		}

		piece.Before, piece.End = w.pos, scanner.At.Offset
		w.pos = scanner.At
		w.isAfterDamage = false
		if err := f(&piece); err != nil {
			return nil, err
		}
	}
}

// readBadPiece returns the piece at w.pos, where a scan has found a bad place, and the position at
// which the next scan can start. The piece does not extend past the offset end.
func (w *segmentWalker) readBadPiece(bad *BadPlace, end int64) (piece *Piece, after Position, err error) {
	// Zeroing reads unreadable sectors as zeros, so that the records after them can be found.
	data, err := ReadSegmentFrom(vfs.Zeroing{FS: w.dir}, w.segment.File(), w.pos.Offset)
	if err != nil {
		return nil, Position{}, err
	}
	data = data[:min(int64(len(data)), end-w.pos.Offset)]
	piece = &Piece{Seg: w.segment, Before: w.pos, Bad: bad.Reason, Newer: bad.Newer, Unreadable: bad.Unreadable}

	if rec, size := recordAt(data); rec != nil {
		// The record is intact in itself, but does not continue the log. Resume the log from it.
		piece.Rec = rec
		piece.ResumesAt = rec.Previous() + 1
		piece.End = w.pos.Offset + int64(size)
		after = Position{Rev: rec.Rev, Sum: rec.Sum, Stamp: rec.Stamp, Segment: w.pos.Segment, Offset: piece.End}
		return piece, after, nil
	}

	size := w.damageSize(data)
	piece.Raw = data[:size]
	piece.ResumesAt = w.segment.Next
	piece.End = w.pos.Offset + int64(size)

	// Let the next scan accept the record after the damage, whatever its revision and predecessor.
	after = w.pos
	after.Offset = piece.End
	after.NoSum = true
	if next, _ := recordAt(data[size:]); next != nil {
		after.Rev = next.Previous()
		piece.ResumesAt = after.Rev + 1
	}
	return piece, after, nil
}

// damageSize returns the number of bytes before the next intact record in data, which begins with
// damage. If there is no such record, all of data is damaged.
func (w *segmentWalker) damageSize(data []byte) int {
	if len(data) == 0 {
		return 0
	}

	// If the length of the damaged frame is intact, the next record starts right after it. Try that
	// first, because a search could mistake bytes inside the damaged record's value for a record.
	if _, size, ok := frameAt(data); ok {
		next, _ := recordAt(data[size:])
		if next != nil && next.Rev > w.pos.Rev {
			return size
		}
	}

	// Search from the second byte on. Accept any revision from the segment's first on, not only
	// those after w.pos.Rev: the previous record may itself have been found inside a value, with a
	// revision that is too high.
	acceptAny := func(*Record) bool { return true }
	offset := searchRecord(data[1:], w.segment.First-1, acceptAny)
	if offset < 0 {
		return len(data)
	}
	return 1 + offset
}

// leadsToNextSegment reports whether the next segment, if any, begins where the walk has ended. It
// may begin later if this segment ends in damage, which explains the missing records.
func (w *segmentWalker) leadsToNextSegment() bool {
	expected := w.pos.Rev + 1
	switch {
	case w.segment.isLast():
		return true
	case w.isAfterDamage:
		return w.segment.Next >= expected
	}
	return w.segment.Next == expected
}

// recordAt decodes the frame at the start of data, and returns the record and the size of the
// frame. It returns nil if there is no valid record.
func recordAt(data []byte) (rec *Record, size int) {
	encoded, size, ok := frameAt(data)
	if !ok {
		return nil, 0
	}
	rec = new(Record)
	if rec.Parse(encoded) != nil {
		return nil, 0
	}
	return rec, size
}

// frameAt splits off the frame at the start of data: a length, followed by an encoded record. It
// returns false if the length is invalid, or if data is too short.
func frameAt(data []byte) (encoded []byte, size int, ok bool) {
	prefixSize, length, _, err := parseFrame(data[:min(len(data), binary.MaxVarintLen64)])
	size = prefixSize + length
	if err != nil || size > len(data) {
		return nil, 0, false
	}
	return data[prefixSize:size], size, true
}
