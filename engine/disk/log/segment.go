package log

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"

	"kvsh/engine"
	"kvsh/engine/ospath"
	"kvsh/engine/vfs"
)

// A segment is one file of the log. It is a series of frames, each of which is a length followed by
// the record of one commit (see record.go). Its name is the revision of its first record, in 20
// digits. New records go to the last segment of log/. Once a flush has written every record of a
// segment to the tables, the segment moves to history/:
//
//	history/00000000000000000001  revisions 1 to 4, which are also in the tables
//	log/00000000000000000005      revisions 5 to 8
//	log/00000000000000000009      revisions from 9 on; the next record goes here
//
// This file lists and reads segments, and never writes them.

const (
	Dir        = "log"     // folder of the segments with records that may not be in the tables yet
	HistoryDir = "history" // folder of the older segments
)

// SegmentName returns the name that tidwall/wal gives to the segment whose first record has
// revision first.
func SegmentName(first engine.Rev) string { return fmt.Sprintf("%020d", uint64(first)) }

// ParseSegmentName returns the revision in the name of a segment. It returns false for all other
// names.
func ParseSegmentName(name string) (engine.Rev, bool) {
	if len(name) != 20 {
		return 0, false
	}
	n, err := strconv.ParseUint(name, 10, 64)
	return engine.Rev(n), err == nil && n != 0
}

// MisleadsLibrary reports whether a file with this name would make tidwall/wal delete segments:
// the library would continue a truncation that was never begun. kvsh never creates such files.
// The library ignores all other names except those of segments.
func MisleadsLibrary(name string) bool {
	if len(name) < 20 {
		return false
	}
	_, numbered := ParseSegmentName(name[:20])
	return numbered && (name[20:] == ".START" || name[20:] == ".END")
}

// ListSegments returns the first revision of each segment in one folder, in ascending order, and
// the names of all other files.
func ListSegments(fsys vfs.FS, dir string) (firsts []engine.Rev, foreign []string, err error) {
	entries, err := fsys.ReadDir(dir)
	if err != nil {
		return nil, nil, err
	}
	for _, e := range entries {
		if first, ok := ParseSegmentName(e.Name()); ok {
			if !e.Type().IsRegular() {
				// tidwall/wal would write to the file that a link leads to.
				return nil, nil, NotPlain(filepath.Base(dir)+"/"+e.Name(), e.Type())
			}
			firsts = append(firsts, first)
		} else {
			foreign = append(foreign, e.Name())
		}
	}
	slices.Sort(firsts)
	return firsts, foreign, nil
}

// ListHistory returns the first revision of each segment in history/, in ascending order. If the
// folder is missing, there are none: some backup tools leave out empty folders.
func ListHistory(dir *vfs.Dir) ([]engine.Rev, error) {
	firsts, _, err := ListSegments(dir, HistoryDir)
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return firsts, err
}

// AllSegments returns the first revision of each segment in log/ and history/, in ascending order.
func AllSegments(dir *vfs.Dir) ([]engine.Rev, error) {
	// List log/ first. If a segment moves to history/ meanwhile, it is then found twice, and not
	// missed.
	current, _, err := ListSegments(dir, Dir)
	if err != nil {
		return nil, err
	}
	history, err := ListHistory(dir)
	if err != nil {
		return nil, err
	}
	firsts := append(history, current...)
	slices.Sort(firsts)
	return slices.Compact(firsts), nil
}

// A Position is a place between two records of the log.
type Position struct {
	Rev     engine.Rev   // the revision of the record before the position; 0 at the beginning
	Sum     uint32       // the checksum of that record
	NoSum   bool         // Sum is not known: do not compare it with the next record
	Stamp   engine.Stamp // the commit time of that record
	Segment engine.Rev   // first revision of the segment; 0: not known
	Offset  int64        // in the segment, in bytes
}

// Matches reports whether p and q are after the same record. It compares the revisions, and the
// checksums if both are known. Equal revisions alone do not prove it: after an older state was
// copied back, new transactions get revisions that were already used.
func (p Position) Matches(q Position) bool {
	return p.Rev == q.Rev && (p.NoSum || q.NoSum || p.Sum == q.Sum)
}

// ScanBuffer is how many bytes of a segment are read at once. A larger record gets a larger
// buffer. A scan reuses its buffer, because new memory costs page faults.
const ScanBuffer = 64 << 10

// A BadPlace is the error for bytes that are not the next record. They may be a torn tail, which an
// interrupted write leaves, or damage. Only the caller can tell which, from MARK and from later
// records. Package recovery does that.
type BadPlace struct {
	At     Position // after the last good record
	Reason string
	Newer  bool // the record is intact, but a newer version of kvsh wrote it

	// Missing means that the log ends here, although it should have more records.
	Missing bool

	// Unreadable means that the disk returned an error. The bytes are unknown, so they
	// are never treated as a torn tail.
	Unreadable bool
}

func (b *BadPlace) Error() string { return b.Reason }

// Corrupt returns the error for a bad place that is damage: a *engine.CorruptError, or an
// engine.ErrNewer. dir is the folder of the segment.
func (b *BadPlace) Corrupt(dir string) error {
	name := dir + "/" + SegmentName(b.At.Segment)
	if b.Newer {
		return fmt.Errorf("%s: %w", name, errNewerRecord)
	}
	return &engine.CorruptError{File: name, Offset: b.At.Offset, Rev: b.At.Rev + 1, Reason: b.Reason}
}

// A segmentScanner reads the records of one segment in order.
type segmentScanner struct {
	f      vfs.File
	At     Position // after the last record that was read
	end    int64    // offset where the scan ends
	wanted int64    // offset where the caller asked it to end; after end if the file is too short
	size   int64    // size of the file
	buf    []byte   // the read buffer, which grows as needed; may be nil
	data   []byte   // the bytes in buf that were read but not yet parsed; they begin at At
	Rec    Record   // the last record that was read
}

// scanSegment begins a scan of an open segment at a position. The scan ends at offset end, or
// at the end of the file if end is negative. It reads into buf, which may be nil. After an error it closes f.
func scanSegment(f vfs.File, at Position, end int64, buf []byte) (*segmentScanner, error) {
	info, err := f.Stat()
	if err != nil {
		f.Close()
		return nil, err
	}
	if end < 0 {
		end = info.Size()
	}
	s := &segmentScanner{f: f, At: at, wanted: end, size: info.Size(), buf: buf[:cap(buf)]}
	// If the file is too short, read the records that are there, so that the error names the first one that is not.
	s.end = min(end, max(s.size, at.Offset))
	return s, nil
}

// Close closes the segment. s.Rec must not be used after that.
func (s *segmentScanner) Close() { s.f.Close() }

// Next reads the next record into s.Rec, whose slices are valid until the next call. It returns
// false at the end, and a *BadPlace if the next bytes are not the next record.
func (s *segmentScanner) Next() (bool, error) {
	if s.At.Offset == s.end {
		if s.wanted > s.end {
			return false, s.truncated()
		}
		return false, nil
	}

	// Read the length prefix, a varint of at most 10 bytes, and check that the record fits before
	// s.end.
	if err := s.fill(16); err != nil {
		return false, err
	}
	n, length, short, err := parseFrame(s.data[:min(len(s.data), 10)])
	if err != nil {
		if short && s.wanted > s.end {
			return false, s.truncated()
		}
		if short {
			err = errors.New("cut inside a record")
		}
		return false, s.bad(err)
	}
	if left := s.end - s.At.Offset; int64(n)+int64(length) > left {
		if s.wanted > s.end {
			return false, s.truncated()
		}
		return false, s.bad(fmt.Errorf("cut inside a record: want %d bytes, have %d", length, left-int64(n)))
	}

	// Read the record, and check that it continues the chain of revisions and checksums.
	if err := s.fill(n + length); err != nil {
		return false, err
	}
	rec := &s.Rec
	if err := rec.Parse(s.data[n : n+length]); err != nil {
		return false, s.bad(err)
	}
	if rec.Previous() != s.At.Rev {
		return false, s.bad(fmt.Errorf("the record of revision %d is out of order", rec.Rev))
	}
	if rec.Prev != s.At.Sum && !s.At.NoSum {
		return false, s.bad(fmt.Errorf("the previous record has the checksum %08x, this one expects %08x", s.At.Sum, rec.Prev))
	}

	s.data = s.data[n+length:]

	// A record without operations may stand in for one that was lost or erased. The next record
	// still holds the checksum of the original, so NoSum turns that comparison off.
	s.At.Rev, s.At.Sum, s.At.NoSum, s.At.Stamp = rec.Rev, rec.Sum, rec.Count == 0, rec.Stamp
	s.At.Offset += int64(n + length)
	return true, nil
}

// fill reads until s.data holds n bytes, or all that are left before s.end. The caller has
// checked n, so a wrong length of a record cannot allocate much memory.
func (s *segmentScanner) fill(n int) error {
	unread := s.end - s.At.Offset
	n = int(min(int64(n), unread))
	if len(s.data) >= n {
		return nil
	}

	// Move the unparsed bytes to the front of a buffer that is large enough. A new buffer is
	// smaller than ScanBuffer if little is left to read, because a reader that follows the log gets
	// only a few bytes at a time.
	if need := max(n, int(min(unread, ScanBuffer)), 512); len(s.buf) < need {
		grown := make([]byte, need)
		copy(grown, s.data)
		s.buf, s.data = grown, grown[:len(s.data)]
	} else {
		copy(s.buf, s.data)
		s.data = s.buf[:len(s.data)]
	}

	have := len(s.data)
	want := int(min(int64(len(s.buf)), unread))
	got, err := s.f.ReadAt(s.buf[have:want], s.At.Offset+int64(have))
	s.data = s.buf[:have+got]
	switch {
	case len(s.data) >= n:
		return nil // a later call reports an unreadable sector after these bytes
	case vfs.IsUnreadable(err):
		return s.bad(vfs.ErrUnreadable)
	case err != nil && !errors.Is(err, io.EOF):
		return err
	}
	return s.bad(errors.New("the file was truncated while it was being read"))
}

// truncated returns the error for a file that ends before the acknowledged records do.
func (s *segmentScanner) truncated() error {
	return s.bad(fmt.Errorf("the file ends at byte %d, but acknowledged records end at %d", s.size, s.wanted))
}

func (s *segmentScanner) bad(reason error) error {
	return &BadPlace{
		At: s.At, Reason: reason.Error(),
		Newer: errors.Is(reason, engine.ErrNewer), Unreadable: reason == vfs.ErrUnreadable,
	}
}

// FindRecord reports whether a segment has an intact record at or after an offset that is newer
// than revision after and for which accept returns true. The record may begin at any byte.
// Recovery calls it to tell a torn tail from damage in the middle of the log.
func FindRecord(fsys vfs.FS, path string, offset int64, after engine.Rev, accept func(*Record) bool) (found bool, err error) {
	data, err := ReadSegmentFrom(fsys, path, offset)
	if err != nil {
		return false, err
	}
	return searchRecord(data, after, accept) >= 0, nil
}

// searchRecord returns the offset in data of the first frame whose record is intact, is newer than
// revision after, and satisfies accept. It returns -1 if there is none.
func searchRecord(data []byte, after engine.Rev, accept func(*Record) bool) int {
	magic := []byte{recordMagic[0], recordMagic[1], recordVersion}
	for at := 0; ; at++ {
		i := bytes.Index(data[at:], magic)
		if i < 0 {
			return -1
		}
		at += i

		// A record may begin here. Its length prefix would end just before it, and has at most 4
		// bytes for a record of maxRecordSize, so try each size.
		for n := 1; n <= min(4, at); n++ {
			head, length, _, err := parseFrame(data[at-n : at])
			if err != nil || head != n || length > len(data)-at {
				continue
			}
			var rec Record
			if rec.Parse(data[at:at+length]) == nil && rec.Rev > after && accept(&rec) {
				return at - n
			}
		}
	}
}

// maxSegmentSize is the largest size of a segment that a reader accepts, in bytes. A segment
// exceeds SegmentSize by at most one record.
const maxSegmentSize = 2 * engine.MaxTxSize

// ReadSegmentFrom reads a segment from an offset to its end. If the segment is too long,
// it returns a *engine.CorruptError.
func ReadSegmentFrom(fsys vfs.FS, path string, offset int64) ([]byte, error) {
	if info, err := fsys.Stat(path); err == nil && info.Size() > maxSegmentSize {
		return nil, &engine.CorruptError{
			File:   filepath.Base(ospath.Dir(path)) + "/" + filepath.Base(path),
			Offset: maxSegmentSize,
			Reason: fmt.Sprintf("%d bytes, longer than a segment can be", info.Size()),
		}
	}
	return vfs.ReadFrom(fsys, path, offset)
}
