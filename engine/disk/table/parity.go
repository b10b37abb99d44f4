package table

import (
	"bytes"
	"context"
	"crypto/subtle"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"iter"
	"math/bits"
	"runtime/debug"
	"slices"
	"sort"
)

// The checksums of a block are in the index, so one bad sector there would cost thousands of intact
// blocks. A table with flagParity therefore continues after its footer, with enough redundancy to
// rebuild any sector of 4 KiB (see rebuild.go):
//
//	body    n sectors: the header up to the footer, and zeros to the end of that sector
//	parity  w sectors
//	sums    the CRC-32 of each sector of the body, 4 bytes each
//
// Sector i of the file is in column i mod w. Each column has one sector of parity, which is the XOR
// of its sectors in the body. For n = 6 and w = 4, with the parity in capitals:
//
//	sector  0 1 2 3 4 5 6 7 8 9
//	column  a b c d a b C D A B
//
// The sums show which sector of a column is bad, and the rest of the column gives its content. So
// any w adjacent sectors can be rebuilt.
//
// w follows from n, and n from the size of the file, so no stored number is needed to find these
// parts. Reads use nothing that follows the footer, and damage there affects no key.
const (
	flagParity = 1 << 1

	paritySector   = 4096 // bytes
	parityRatio    = 128  // a large body has at least so many sectors for each sector of parity
	maxParityWidth = 256  // sectors
	sectorSumSize  = 4

	// parityChunk is how many bytes are read at a time to compute the parity of a file.
	parityChunk = 256 << 10
)

// HasParity reports whether parity follows the footer of the table.
func (p *Info) HasParity() bool { return p.flags&flagParity != 0 }

// SizeWithoutParity returns the size of the file up to the end of its footer.
func (t *Table) SizeWithoutParity() int64 { return t.footerEnd }

// parityWidth returns w for a body of n sectors. It is a power of two, so that a writer, which
// learns n last, can fold a wider parity.
func parityWidth(n int64) int64 {
	limit := min(max(n/parityRatio, 1), maxParityWidth)
	return 1 << (bits.Len64(uint64(limit)) - 1)
}

// sectorsUpTo returns the number of sectors that the bytes before an offset occupy.
func sectorsUpTo(offset int64) int64 { return (offset + paritySector - 1) / paritySector }

// sizeWithParity returns the size of a file whose body has n sectors.
func sizeWithParity(n int64) int64 { return (n+parityWidth(n))*paritySector + n*sectorSumSize }

// bodySectors is the inverse of sizeWithParity. ok is false if no table with parity has that size.
func bodySectors(size int64) (n int64, ok bool) {
	n = int64(sort.Search(int(size/paritySector), func(i int) bool { return sizeWithParity(int64(i)) >= size }))
	return n, n > 0 && sizeWithParity(n) == size
}

// paritySectorOf returns which of the w sectors of parity covers sector i of a body of n sectors.
func paritySectorOf(i, n int64) int64 { return (i - n) & (parityWidth(n) - 1) }

// A parityWriter computes what follows the bytes that are added to it.
type parityWriter struct {
	size    int64  // how many bytes were added
	sum     uint32 // of the incomplete sector
	sums    []byte // of the complete sectors
	columns []byte // the parity for a width of maxParityWidth, by column; shorter for a small body
}

func (p *parityWriter) add(b []byte) {
	const maxColumnsSize = maxParityWidth * paritySector
	p.columns = slices.Grow(p.columns, min(len(b), maxColumnsSize-len(p.columns)))

	for len(b) > 0 {
		at := int(p.size % maxColumnsSize)
		part := b[:min(len(b), paritySector-at%paritySector)]
		if at == len(p.columns) {
			p.columns = append(p.columns, part...)
		} else {
			subtle.XORBytes(p.columns[at:], p.columns[at:], part)
		}

		p.sum = crc32.Update(p.sum, crc32.IEEETable, part)
		p.size += int64(len(part))
		if p.size%paritySector == 0 {
			p.sums = binary.LittleEndian.AppendUint32(p.sums, p.sum)
			p.sum = 0
		}
		b = b[len(part):]
	}
}

// finish returns the rest of the file: the zeros that end the body, the parity and the sums.
func (p *parityWriter) finish() []byte {
	n := sectorsUpTo(p.size)
	rest := make([]byte, sizeWithParity(n)-p.size)
	zeros := rest[:n*paritySector-p.size]
	p.add(zeros)

	parity := rest[len(zeros):]
	for column := range int64(len(p.columns) / paritySector) {
		to := parity[paritySectorOf(column, n)*paritySector:]
		subtle.XORBytes(to, to, p.columns[column*paritySector:][:paritySector])
	}
	copy(parity[parityWidth(n)*paritySector:], p.sums)
	return rest
}

// computeParity returns what should follow the first size bytes of the file.
func (t *Table) computeParity(ctx context.Context, size int64) ([]byte, error) {
	var p parityWriter
	for p.size < size {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		p.add(t.bytesAt(p.size, min(size-p.size, parityChunk)))
	}
	return p.finish(), nil
}

// VerifyParity returns a *engine.CorruptError if the bytes after the footer do not match the rest
// of the table. If Verify has found no fault, only the protection against a bad sector is lost.
func (t *Table) VerifyParity(ctx context.Context) (err error) {
	defer CatchFault(&err, debug.SetPanicOnFault(true))
	if !t.Info.HasParity() {
		return nil
	}
	want, err := t.computeParity(ctx, t.footerEnd)
	if err != nil {
		return err
	}
	if !bytes.Equal(want, t.bytesAt(t.footerEnd, t.size()-t.footerEnd)) {
		return t.Corrupt(t.footerEnd, "the parity does not match")
	}
	return nil
}

// footersIn yields what looks like a footer in b, from the last to the first. For each, it yields
// the position in b at which it ends, and the offset that it records for its end.
func footersIn(b []byte) iter.Seq2[int64, int64] {
	return func(yield func(at, recordedEnd int64) bool) {
		for {
			at := bytes.LastIndex(b, []byte(FootMagic)) + len(FootMagic)
			if at < tableFooterSize || !yield(int64(at), int64(binary.LittleEndian.Uint64(b[at-tableFooterSize:]))) {
				return
			}
			b = b[:at-1]
		}
	}
}

// findFooter returns the end of the last footer between two offsets. It passes over the copy of the
// footer in the parity, and over a table that is stored in a value, because those record another
// offset than their own.
func (t *Table) findFooter(from, to int64) (end int64, ok bool) {
	for at, recordedEnd := range footersIn(t.bytesAt(from, to-from)) {
		if from+at == recordedEnd {
			return recordedEnd, true
		}
	}
	return 0, false
}

// footerInLastSector is findFooter for the place that the size of a file with parity implies.
func (t *Table) footerInLastSector() (end int64, ok bool) {
	n, ok := bodySectors(t.size())
	if !ok {
		return 0, false
	}
	// The footer may begin in the sector before.
	return t.findFooter(max((n-1)*paritySector+1-tableFooterSize, 0), n*paritySector)
}

// footerNearEnd is findFooter for a file that may have lost or gained some bytes at its end.
func (t *Table) footerNearEnd() (end int64, ok bool) {
	return t.findFooter(t.earliestFooter(), t.size())
}

// earliestFooter returns an offset that precedes the footer, however much parity follows it.
func (t *Table) earliestFooter() int64 {
	maxSums := sectorsUpTo(t.size()) * sectorSumSize
	return max(t.size()-(maxParityWidth+2)*paritySector-maxSums, 0)
}

// locateFooter returns where the footer ends, given the flags in the header.
func (t *Table) locateFooter(flags uint32) (end int64, err error) {
	size := t.size()
	if flags&flagParity == 0 {
		return size, nil
	}
	if end, ok := t.footerInLastSector(); ok {
		return end, nil
	}

	if end, ok := t.footerNearEnd(); ok {
		want := sizeWithParity(sectorsUpTo(end))
		if size < want {
			return 0, t.Corrupt(size, fmt.Sprintf("the file is truncated, and should have %d bytes", want))
		}
		return 0, t.Corrupt(want, "other bytes follow the end of the table")
	}
	if n, ok := bodySectors(size); ok {
		return 0, t.Corrupt((n-1)*paritySector, "the footer is damaged")
	}
	return 0, t.Corrupt(size-tableFooterSize, noFooterReason)
}

// EndsLikeTable reports whether a file ends with a footer, or with a footer and as much parity as
// that footer implies. Unlike findFooter, it also recognizes a table whose first bytes are missing.
func EndsLikeTable(r *io.SectionReader) bool {
	t := &Table{reader: r}
	from := t.earliestFooter()
	tail := t.bytesAt(from, t.size()-from)
	if bytes.HasSuffix(tail, []byte(FootMagic)) {
		return true
	}
	for at, recordedEnd := range footersIn(tail) {
		if int64(len(tail))-at == sizeWithParity(sectorsUpTo(recordedEnd))-recordedEnd {
			return true
		}
	}
	return false
}
