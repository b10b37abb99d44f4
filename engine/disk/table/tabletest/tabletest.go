// Package tabletest helps tests to damage the files of tables. It has its own knowledge of the
// format, which package table describes.
//
// Other programs should not use this package.
package tabletest

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
)

// The functions below use these fields, given by their offsets. Integers are little-endian. The top
// index and a page both begin with a 4-byte count of their entries.
//
//	header       16 table ID, 60 checksum
//	footer       0 its own end, 8 table ID, 16 offset, 24 length and 32 checksum of the top index,
//	             36 length and 40 checksum of the properties, 44 the header's checksum,
//	             52 checksum, 56 magic
//	page entry   0 offset, 8 length and 12 checksum of the page (in the top index)
//	block entry  0 offset, 8 length of the keys, 16 length of the values,
//	             24 checksum of the keys, 28 checksum of the values (in a page)

const (
	headerSize     = 64
	footerSize     = 64
	blockEntrySize = 52
	pageEntrySize  = 36

	magic     = "\x89KVT\r\n\x1a\n"
	footMagic = "\x89kvt\r\n\x1a\n"
)

// FooterEnd returns where the footer of a table ends. If it finds no footer that records its own
// offset, it returns the size of the file.
func FooterEnd(data []byte) int {
	for b := data; ; {
		end := bytes.LastIndex(b, []byte(footMagic)) + len(footMagic)
		if end < footerSize {
			return len(data)
		}
		if binary.LittleEndian.Uint64(b[end-footerSize:]) == uint64(end) {
			return end
		}
		b = b[:end-1]
	}
}

// DestroyParity overwrites the parity of a table and the sums of its sectors, so that a bad sector
// cannot be rebuilt. It does nothing unless the file has the size of a table with parity.
func DestroyParity(data []byte) {
	const sector = 4096
	for w := 1; w <= 256; w *= 2 {
		// The file has sector*(n+w) + 4*n bytes. No other power of two leaves a multiple of sector+4.
		if rest := len(data) - w*sector; rest > 0 && rest%(sector+4) == 0 {
			clear(data[rest/(sector+4)*sector:])
		}
	}
}

// Forge corrects the checksums in the file of a damaged table, so that a test reaches the code that
// runs only if they are correct. It also restores the magic numbers, and the size and the ID in the
// footer. It skips parts that it cannot find, the history sections of a snapshot, and the parity.
func Forge(data []byte) {
	data = data[:FooterEnd(data)]
	size := len(data)
	if size < headerSize+footerSize {
		return
	}

	le, sum := binary.LittleEndian, crc32.ChecksumIEEE
	copy(data, magic)
	le.PutUint32(data[60:], sum(data[:60]))
	foot := data[size-footerSize:]
	copy(foot[56:], footMagic)
	le.PutUint64(foot, uint64(size))
	le.PutUint64(foot[8:], le.Uint64(data[16:]))
	le.PutUint32(foot[44:], le.Uint32(data[60:]))

	// part returns n bytes of the file, or nil if a damaged offset or length points outside it.
	part := func(off, n uint64) []byte {
		if off > uint64(size) || n > uint64(size)-off {
			return nil
		}
		return data[off:][:n]
	}

	// Each checksum is covered by the next level, so correct the blocks first, then their page, the
	// top index and the footer.
	topOff, topLen := le.Uint64(foot[16:]), le.Uint64(foot[24:])
	top := part(topOff, topLen)
	for i := 0; len(top) >= 4 && i < int(le.Uint32(top)) && len(top) >= 4+(i+1)*pageEntrySize; i++ {
		e := top[4+i*pageEntrySize:]
		off, n := le.Uint64(e), uint64(le.Uint32(e[8:]))
		page := part(off, n)
		for b := 0; len(page) >= 4 && b < int(le.Uint32(page)) && len(page) >= 4+(b+1)*blockEntrySize; b++ {
			d := page[4+b*blockEntrySize:]
			keys := uint64(le.Uint32(d[8:]))
			le.PutUint32(d[24:], sum(part(le.Uint64(d), keys)))
			le.PutUint32(d[28:], sum(part(le.Uint64(d)+keys, uint64(le.Uint32(d[16:])))))
		}
		le.PutUint32(e[12:], sum(page))
	}

	le.PutUint32(foot[32:], sum(top))
	le.PutUint32(foot[40:], sum(part(topOff+topLen, uint64(le.Uint32(foot[36:])))))
	le.PutUint32(foot[52:], sum(foot[:52]))
}

// A Part is a part of a table that has its own checksum in the index.
type Part struct {
	Name      string // "keys" and "values" for the runs of a block, or "index page"
	Off, Size int64  // in bytes
}

// Parts returns the parts of an intact table in the order of the file.
func Parts(data []byte) []Part {
	le := binary.LittleEndian
	var parts []Part
	top := data[le.Uint64(data[FooterEnd(data)-footerSize+16:]):]
	for i := range int(le.Uint32(top)) {
		entry := top[4+i*pageEntrySize:]
		off, size := int64(le.Uint64(entry)), int64(le.Uint32(entry[8:]))
		page := data[off:][:size]
		for b := range int(le.Uint32(page)) {
			block := page[4+b*blockEntrySize:]
			at, keys, values := int64(le.Uint64(block)), int64(le.Uint32(block[8:])), int64(le.Uint32(block[16:]))
			parts = append(parts, Part{"keys", at, keys}, Part{"values", at + keys, values})
		}
		parts = append(parts, Part{"index page", off, size})
	}
	return parts
}
