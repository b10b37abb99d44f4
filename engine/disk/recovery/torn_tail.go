package recovery

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/vfs"
)

// The torn tail is everything in log/ after LogEnd.End, the end of the last record that recovery
// keeps. Usually it is the remains of a commit whose writer crashed. Recovery moves it to
// quarantine/, so that new records can follow directly after End.
//
// A script commits many transactions with one append, so the tail may have hundreds of complete
// records, and may continue in later segments (the files of the log):
//
//	segment 1                        segment 9
//	[ 1 .. 6 | 7  8 ]                [ 9  10  half of 11 ]
//	         ^ End, first TailPart   second TailPart

// A TailPart is the part of the torn tail that is in one segment.
type TailPart struct {
	Segment engine.Rev // the first revision of the segment
	Offset  int64      // where the part begins in the segment
	Data    []byte     // may be empty
}

// File returns the path of the segment below the directory of the database.
func (p *TailPart) File() string { return segmentPath(log.Dir, p.Segment) }

// ReadTail returns the parts of the torn tail in order. e.Torn must not be nil.
func (e *LogEnd) ReadTail(dir *vfs.Dir) (tail []TailPart, err error) {
	for _, first := range e.Firsts {
		if first < e.End.Segment {
			continue
		}
		part := TailPart{Segment: first}
		if first == e.End.Segment {
			part.Offset = e.End.Offset
		}
		part.Data, err = log.ReadSegmentFrom(dir, part.File(), part.Offset)
		if err != nil {
			return nil, err
		}
		tail = append(tail, part)
	}
	return tail, nil
}

// CountTransactions returns the number of transactions in a torn tail, including a last one that is
// cut short. It returns 0 if the tail has no complete record, if damage hides the number, or if the
// tail is left over from a newer state.
func (e *LogEnd) CountTransactions(tail []TailPart) int {
	if e.isTailLeftover {
		return 0
	}

	var complete, cutShort int
	for _, part := range tail {
		count, rest := log.CountRecords(part.Data)
		complete += count
		switch {
		case len(rest) == 0:
		case log.IsCutShort(rest):
			cutShort++
		default:
			return 0
		}
	}
	if complete == 0 {
		return 0
	}
	return complete + cutShort
}

// MayDiscard reports whether recovery drops a torn tail instead of moving it to quarantine/. A
// power failure can leave zeros in place of an append, and those give the user nothing to review.
// But if the append may have been acknowledged, the file in quarantine/ is the record of that loss.
func (e *LogEnd) MayDiscard(tail []TailPart) bool {
	isNonzero := func(b byte) bool { return b != 0 }
	hasContent := func(p TailPart) bool { return slices.ContainsFunc(p.Data, isNonzero) }
	isAllZeros := sizeOf(tail) > 0 && !slices.ContainsFunc(tail, hasContent)
	return isAllZeros && e.TornAnswer() == NeverAcknowledged
}

func sizeOf(tail []TailPart) (size int) {
	for _, part := range tail {
		size += len(part.Data)
	}
	return size
}

// cutTornTail removes the torn tail from the log, and records each part before it removes it. It
// begins with the last segment, so if a crash stops it, the log still has a torn tail, and the next
// writer continues.
func (e *LogEnd) cutTornTail(dir *vfs.Dir, now time.Time, notify func(engine.Notice)) error {
	tail, err := e.ReadTail(dir)
	if err != nil {
		return err
	}
	recordRemoval := manifest.Quarantine
	if e.MayDiscard(tail) {
		recordRemoval = manifest.LogDiscarded
	}

	// The note goes to repair.log, in the form that ParseNote expects.
	note := e.Torn.Reason + "; " + string(e.TornAnswer())
	for _, part := range slices.Backward(tail) {
		if len(part.Data) > 0 {
			if err := recordRemoval(dir, part.File(), part.Offset, part.Data, note, now); err != nil {
				return err
			}
		}
		if err := e.removePart(dir, part); err != nil {
			return err
		}
	}
	e.Firsts = slices.DeleteFunc(e.Firsts, func(first engine.Rev) bool { return first > e.End.Segment })

	notify(e.cutNotice(tail))
	return log.SyncDirs(dir)
}

// removePart truncates the segment in which the log ends, or deletes a later segment.
func (e *LogEnd) removePart(dir *vfs.Dir, part TailPart) error {
	if part.Segment == e.End.Segment {
		return log.Truncate(dir, log.Dir, e.End)
	}
	return dir.Remove(part.File())
}

// cutNotice says what cutTornTail has removed.
func (e *LogEnd) cutNotice(tail []TailPart) engine.Notice {
	file := segmentPath(log.Dir, e.End.Segment)
	if e.MayDiscard(tail) {
		return engine.Notice{Text: fmt.Sprintf("%s: cut %d zero bytes after revision %d", file, sizeOf(tail), e.End.Rev)}
	}

	var what string
	switch count := e.CountTransactions(tail); {
	case count == 1:
		what = "off 1 transaction"
	case count > 1:
		what = fmt.Sprintf("off %s transactions", groupDigits(count))
	case e.isTailLeftover:
		what = fmt.Sprintf("%d bytes of a newer state", sizeOf(tail))
	default:
		what = fmt.Sprintf("%d bytes of an unfinished transaction", sizeOf(tail))
	}
	text := fmt.Sprintf("%s: cut %s after revision %d, %s", file, what, e.End.Rev, Kept)
	return engine.Notice{Kind: engine.NoticeQuarantined, Text: text}
}

// groupDigits formats a count with thousands separators, as in "1,024". The engine may not import
// package format, which would do that.
func groupDigits(count int) string {
	if count < 1000 {
		return strconv.Itoa(count)
	}
	return fmt.Sprintf("%s,%03d", groupDigits(count/1000), count%1000)
}
