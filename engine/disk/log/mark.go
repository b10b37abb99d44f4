package log

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"runtime/debug"

	"kvsh/engine"
	"kvsh/engine/vfs"
)

// MARK format, version 1. Integers are little-endian.
//
// MARK says up to which record the log is acknowledged. A writer overwrites it in place after
// it has appended records, and has synced them if fsync is "always". The mark fits into one
// sector, and a commit does not sync it. So after a power failure, an older MARK may be back, and the
// log may hold more than MARK says. If the machine has not restarted since, MARK is exact.
//
//	offset  size  field
//	0       4     magic: "kvMK"
//	4       1     version: 1
//	5       3     zero
//	8       8     copy of the database, as in MANIFEST
//	16      16    boot: identifies the disk, and the start of the machine during
//	              which this was written; zeros if the system does not tell
//	32      8     committed: the highest acknowledged revision
//	40      8     segment of that record: first revision of the file
//	48      8     end of that record: offset in the file
//	56      8     stamp of that record
//	64      4     checksum of that record; 0 if bit 0 of the flags is set
//	68      4     flags: bit 0, the checksum is not known
//	72      8     durable: the highest revision known to be on disk
//	80      8     time when that became known, in Unix milliseconds
//	88      8     generation of MANIFEST when this was written
//	96      4     CRC-32 (IEEE) of every byte before this field
//	100     -     optional: the parity of the log; see parity.go
const (
	MarkFile    = "MARK" // name in the directory of the database
	MarkSize    = 100    // bytes, without the parity
	markMagic   = "kvMK"
	markVersion = 1

	// The fields from "committed" to "flags" are the position at which the log ends.
	markPositionAt, markPositionEnd = 32, 72
)

// A Mark is the content of MARK, the commit watermark. A transaction is committed once MARK covers
// its record. Pos is ahead of Durable while acknowledged records have not been synced.
type Mark struct {
	Copy       uint64     // the ID of the copy of the database, as in MANIFEST
	Boot       vfs.BootID // the disk, and the boot of the machine, on which it was written
	Pos        Position   // the position after the last acknowledged record
	Durable    engine.Rev // the records up to this revision are known to be on the disk
	SyncedAt   int64      // when Durable was set, in Unix milliseconds
	Generation uint64     // the generation of MANIFEST when the mark was written
}

// Current reports whether the mark was written on this disk since the machine last started. If so,
// no power failure can have brought back an older mark, and the mark is exact. If boot is unknown
// (zero), no mark is current.
func (m *Mark) Current(boot vfs.BootID) bool { return boot != vfs.BootID{} && m.Boot == boot }

// Encode returns the bytes of MARK, without the parity.
func (m *Mark) Encode() [MarkSize]byte {
	var b [MarkSize]byte
	le := binary.LittleEndian
	copy(b[0:], markMagic)
	b[4] = markVersion
	le.PutUint64(b[8:], m.Copy)
	copy(b[16:], m.Boot[:])
	le.PutUint64(b[32:], uint64(m.Pos.Rev))
	le.PutUint64(b[40:], uint64(m.Pos.Segment))
	le.PutUint64(b[48:], uint64(m.Pos.Offset))
	le.PutUint64(b[56:], uint64(m.Pos.Stamp))
	le.PutUint32(b[64:], m.Pos.Sum)
	if m.Pos.NoSum {
		le.PutUint32(b[64:], 0)
		le.PutUint32(b[68:], 1)
	}
	le.PutUint64(b[72:], uint64(m.Durable))
	le.PutUint64(b[80:], uint64(m.SyncedAt))
	le.PutUint64(b[88:], m.Generation)
	le.PutUint32(b[96:], crc32.ChecksumIEEE(b[:96]))
	return b
}

// DecodeMark decodes the result of Mark.Encode, and ignores any bytes after it. reason is empty on
// success, and otherwise says what is wrong with b.
func DecodeMark(b []byte) (m Mark, reason string) {
	le := binary.LittleEndian
	switch {
	case len(b) < MarkSize:
		return m, "wrong size"
	case string(b[:4]) != markMagic:
		return m, "not a kvsh MARK"
	case crc32.ChecksumIEEE(b[:96]) != le.Uint32(b[96:]):
		return m, "checksum mismatch"
	case b[4] != markVersion || le.Uint32(b[68:])&^1 != 0:
		return m, "unknown version"
	}

	m.Copy = le.Uint64(b[8:])
	copy(m.Boot[:], b[16:])
	m.Pos = Position{
		Rev:     engine.Rev(le.Uint64(b[32:])),
		Segment: engine.Rev(le.Uint64(b[40:])),
		Offset:  int64(le.Uint64(b[48:])),
		Stamp:   engine.Stamp(le.Uint64(b[56:])),
		Sum:     le.Uint32(b[64:]),
		NoSum:   le.Uint32(b[68:]) == 1,
	}
	m.Durable = engine.Rev(le.Uint64(b[72:]))
	m.SyncedAt = int64(le.Uint64(b[80:]))
	m.Generation = le.Uint64(b[88:])
	return m, ""
}

// MarkOf reads MARK of the database in dir, whose MANIFEST has the given copy ID. If MARK is
// missing, damaged or from another copy, reason says so, and err is nil. A caller may use m only if
// reason is empty and err is nil.
func MarkOf(dir *vfs.Dir, copyID uint64) (m Mark, reason string, err error) {
	f, err := OpenMark(dir, 0)
	if f == nil || err != nil {
		return m, "missing", err
	}
	defer f.Close()
	return ReadMark(f, copyID)
}

// ReadMark is MarkOf for an open file. A read can overlap a writer's update and return a mix of two
// marks, so ReadMark tries three times before it reports a bad one.
func ReadMark(f vfs.File, copyID uint64) (m Mark, reason string, err error) {
	var b [MarkSize]byte
	for range 3 {
		n, e := f.ReadAt(b[:], 0)
		if vfs.IsUnreadable(e) {
			return m, vfs.ErrUnreadable.Error(), nil
		}
		if n == 0 && e != nil && !errors.Is(e, io.EOF) {
			return m, "", e
		}
		if m, reason = DecodeMark(b[:n]); reason == "" {
			break
		}
	}
	if reason == "" && m.Copy != copyID {
		reason = "belongs to another copy of the database"
	}
	return m, reason, nil
}

// A LiveMark tells without a system call whether MARK has changed. It maps MARK into memory,
// where a write of another process is visible before that write returns. If MARK is not mapped,
// Equals returns false.
type LiveMark struct {
	data  []byte // the bytes of MARK; nil: not mapped
	unmap func() error
	tried bool
}

// Open maps MARK, which is open as f, if the file system supports that. Later calls do nothing,
// even if the first one failed.
func (l *LiveMark) Open(f vfs.File) {
	if l.tried {
		return
	}
	l.tried = true
	if m, ok := f.(vfs.LiveMapper); ok {
		if data, unmap, err := m.MapLive(MarkSize); err == nil {
			l.data, l.unmap = data, unmap
		}
	}
}

// Equals reports whether MARK still has the bytes raw. False does not prove that there is a new
// commit, so the caller must then read the file: a writer may be in the middle of changing it, or
// it may have been truncated.
func (l *LiveMark) Equals(raw string) (same bool) {
	if l.data == nil {
		return false
	}

	// If the file was truncated, reading the memory causes a fault that would end the process. Turn
	// the fault into a panic, and restore the previous setting on return.
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if recover() != nil {
			same = false
		}
	}()
	return string(l.data) == raw
}

// Close unmaps MARK.
func (l *LiveMark) Close() {
	if l.data != nil {
		_ = l.unmap() // it fails only if there is a bug, and nothing could be done about it
		l.data = nil
	}
}

// OpenMark opens MARK with the given flags of os.OpenFile. If the file is missing, both f and err
// are nil.
func OpenMark(dir *vfs.Dir, flag int) (f vfs.File, err error) {
	f, err = dir.OpenFile(MarkFile, flag|vfs.NoFollow, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return f, err
}

// WriteMark overwrites MARK in place, and does not sync it. If *f is nil, WriteMark first opens or
// creates the file and stores it in *f, for the caller to reuse and close. The parity
// stays valid only if m.Pos has not changed; see Parity.WriteMark.
func WriteMark(dir *vfs.Dir, f *vfs.File, m *Mark) error {
	b := m.Encode()
	return overwriteMark(dir, f, b[:])
}

func overwriteMark(dir *vfs.Dir, f *vfs.File, content []byte) error {
	if *f == nil {
		created, err := dir.OpenFile(MarkFile, os.O_RDWR|os.O_CREATE|vfs.NoFollow, 0o600)
		if err != nil {
			return err
		}
		*f = created
	}
	_, err := (*f).WriteAt(content, 0)
	return err
}

// ChangeMark rewrites an open MARK file in place with the changes that change makes. It does
// nothing if the file is unreadable or damaged, and ignores a failed write.
func ChangeMark(f vfs.File, change func(*Mark)) {
	var buf [MarkSize]byte
	if _, err := f.ReadAt(buf[:], 0); err != nil {
		return
	}
	mark, damage := DecodeMark(buf[:])
	if damage != "" {
		return
	}

	change(&mark)
	buf = mark.Encode()
	_, _ = f.WriteAt(buf[:], 0)
}
