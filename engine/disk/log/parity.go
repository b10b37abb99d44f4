package log

import (
	"crypto/subtle"
	"encoding/binary"
	"hash/crc32"

	"kvsh/engine"
	"kvsh/engine/vfs"
)

// Until a flush, the log has the only copy of a commit. So MARK continues with a parity of the log,
// from which [Rebuild] can recover one bad sector. The parity covers the segment that has the first
// unflushed record, and all later ones, up to the position in the mark. It thus holds nothing that
// is not also in log/, and loses a value when the value's segment leaves that folder.
//
// Parity format, version 1. Integers are little-endian, and offsets are in MARK.
//
//	offset  size  field
//	100     4     CRC-32 (IEEE) of the position in the mark (bytes 32 to 71), followed by
//	              the fields after this one
//	104     1     version: 1
//	105     3     zero
//	108     8     the first covered segment; 0 if the parity covers nothing
//	116     8     n, the number of covered bytes in all segments together
//	124     -     4096 bytes, or n if that is less: byte i is the XOR of the bytes at i,
//	              i+4096, ... of each covered segment
//
// The parity is optional. It is missing if the disk is full, and has the wrong checksum if a power
// failure has torn the file, or if the mark was moved without it. None of that is damage: readers
// ignore the parity, and the next writer computes it again.
const (
	paritySumAt     = MarkSize
	parityVersionAt = 104
	parityFirstAt   = 108
	parityCoveredAt = 116
	paritySectorAt  = 124

	parityVersion = 1
	sectorSize    = 4096
)

// A Parity is the parity of the log up to some position, which its owner must remember. The zero
// value covers nothing.
type Parity struct {
	// file has the bytes of the whole of MARK, so that a commit writes them in one call. They are
	// followed by zeros.
	file [paritySectorAt + sectorSize]byte

	// fileSize is the size of MARK when it was last read or written, up to len(file).
	fileSize int
}

func (p *Parity) first() engine.Rev {
	return engine.Rev(binary.LittleEndian.Uint64(p.file[parityFirstAt:]))
}

func (p *Parity) covered() int64 { return int64(binary.LittleEndian.Uint64(p.file[parityCoveredAt:])) }
func (p *Parity) sector() []byte { return p.file[paritySectorAt:] }

// size returns the size of MARK with this parity. It grows with the log, so that a tiny database
// needs no additional block of the disk.
func (p *Parity) size() int { return paritySectorAt + int(min(uint64(p.covered()), sectorSize)) }

func (p *Parity) coverNothing() { clear(p.file[:]) }

func (p *Parity) checksum() uint32 {
	sum := crc32.ChecksumIEEE(p.file[markPositionAt:markPositionEnd])
	return crc32.Update(sum, crc32.IEEETable, p.file[parityVersionAt:p.size()])
}

// Read reads the parity from an open MARK. Unless it is intact and ends at end, p covers nothing.
func (p *Parity) Read(f vfs.File, end Position) {
	p.fileSize, _ = f.ReadAt(p.file[:], 0)
	clear(p.file[p.size():])
	mark := (&Mark{Pos: end}).Encode()
	copy(p.file[:], mark[:])

	isIntact := p.fileSize >= p.size() && p.checksum() == binary.LittleEndian.Uint32(p.file[paritySumAt:])
	if !isIntact || p.file[parityVersionAt] != parityVersion {
		p.coverNothing()
	}
}

// WriteMark is like the function WriteMark, but also writes p, which must end at m.Pos. If that
// fails, as on a full disk, it writes the mark alone, because no commit depends on the parity.
func (p *Parity) WriteMark(dir *vfs.Dir, f *vfs.File, m *Mark) error {
	mark := m.Encode()
	copy(p.file[:], mark[:])
	p.file[parityVersionAt] = parityVersion
	binary.LittleEndian.PutUint32(p.file[paritySumAt:], p.checksum())

	// The rest of a longer parity may hold removed values.
	if p.fileSize > p.size() {
		if err := (*f).Truncate(int64(p.size())); err != nil {
			return err
		}
	}
	p.fileSize = p.size()
	err := overwriteMark(dir, f, p.file[:p.size()])
	if err == nil || *f == nil {
		return err
	}

	// Cut off what is left of the old parity. That also frees a sector that the disk cannot read.
	if err := (*f).Truncate(MarkSize); err != nil {
		return err
	}
	p.fileSize = MarkSize
	return WriteMark(dir, f, m)
}

// Add adds a record that was appended at the position at, where p ends. See NextPosition for
// segmentSize.
func (p *Parity) Add(at Position, record []byte, segmentSize int64) {
	if p.first() != 0 {
		p.addFrame(recordStart(at, segmentSize).Offset, record)
	}
}

// addFrame adds a record whose frame begins at an offset of its segment.
func (p *Parity) addFrame(offset int64, record []byte) {
	var length [binary.MaxVarintLen64]byte
	n := binary.PutUvarint(length[:], uint64(len(record)))
	p.xor(offset, length[:n])
	p.xor(offset+int64(n), record)
	binary.LittleEndian.PutUint64(p.file[parityCoveredAt:], uint64(p.covered()+FrameSize(len(record))))
}

// xor adds the bytes at an offset of a segment to the parity sector, or takes them out again.
func (p *Parity) xor(offset int64, b []byte) {
	for len(b) > 0 {
		target := p.sector()[offset%sectorSize:]
		n := subtle.XORBytes(target, target, b)
		offset, b = offset+int64(n), b[n:]
	}
}

// Cover makes p cover the segments that may have records after the revision flushed, and reports
// whether it had to compute p again for that. firsts lists the segments of log/, which ends at end.
// p must end there too, or cover nothing.
//
// Cover uses only verified records. If one is damaged or cannot be read, p covers nothing.
func (p *Parity) Cover(dir *vfs.Dir, firsts []engine.Rev, flushed engine.Rev, end Position) (isNew bool) {
	for len(firsts) > 1 && firsts[1] <= flushed+1 {
		firsts = firsts[1:]
	}
	if p.first() == firsts[0] {
		return false
	}

	p.coverNothing()
	binary.LittleEndian.PutUint64(p.file[parityFirstAt:], uint64(firsts[0]))
	var encoded []byte
	_, err := Scan(SegmentsIn(dir, Dir), firsts, beforeSegment(firsts[0]), &end, func(r *Record, at Position) error {
		encoded = r.AppendTo(encoded[:0])
		p.addFrame(at.Offset, encoded)
		return nil
	})
	if err != nil {
		p.coverNothing()
	}
	return true
}

// beforeSegment returns the position from which a scan reads a whole segment.
func beforeSegment(first engine.Rev) Position { return Position{Rev: first - 1, NoSum: true} }
