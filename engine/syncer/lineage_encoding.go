package syncer

import (
	"encoding/binary"
	"slices"

	"kvsh/engine"
)

// A packedLineage is a lineage as it is stored and sent. The empty lineage is the empty string.
//
//	size     field
//	4        writer, big-endian
//	uvarint  number of ancestors; left out if no spans follow
//	-        the ancestors and then the defeated writes, up to the end
//
// A span is the difference between its last stamp and the last stamp of the previous span (varint),
// its length (uvarint), its writer and its tag. A writer or tag is one byte: an index into the
// numbers seen so far, which begin with 0 and the writer of the lineage. The index after the last
// one introduces a new number in 4 bytes.
type packedLineage string

const writerSize = 4

// maxPackedSpans allows for maxSpans ancestors and as many defeated writes.
const maxPackedSpans = 2 * maxSpans

// hasSpans reports whether the lineage lists any writes explicitly.
func (p packedLineage) hasSpans() bool { return len(p) > writerSize }

// pack encodes a lineage.
func (l *lineage) pack() packedLineage {
	spans := slices.Concat(l.ancestors, l.defeated)
	if l.writer == unknownWriter && len(spans) == 0 {
		return ""
	}

	b := binary.BigEndian.AppendUint32(make([]byte, 0, 64), l.writer)
	if len(spans) > 0 {
		b = binary.AppendUvarint(b, uint64(len(l.ancestors)))
	}

	numbers := []uint32{0, l.writer}
	appendNumber := func(n uint32) {
		i := slices.Index(numbers, n)
		if i >= 0 {
			b = append(b, byte(i))
			return
		}
		b = append(b, byte(len(numbers)))
		b = binary.BigEndian.AppendUint32(b, n)
		numbers = append(numbers, n)
	}

	previous := engine.Stamp(0)
	for _, s := range spans {
		b = binary.AppendVarint(b, int64(s.last-previous))
		b = binary.AppendUvarint(b, uint64(s.last-s.first))
		appendNumber(s.writer)
		appendNumber(s.tag)
		previous = s.last
	}
	return packedLineage(b)
}

// unpack decodes a lineage. A malformed one is treated like the missing lineage of an older
// release.
func (p packedLineage) unpack() lineage {
	if len(p) < writerSize {
		return lineage{}
	}
	l := lineage{writer: binary.BigEndian.Uint32([]byte(p[:writerSize]))}
	if !p.hasSpans() {
		return l
	}

	d := decoder{rest: []byte(p[writerSize:])}
	numbers := []uint32{0, l.writer}
	readNumber := func() uint32 {
		i := int(d.byte())
		if i < len(numbers) {
			return numbers[i]
		}
		numbers = append(numbers, d.uint32())
		return numbers[len(numbers)-1]
	}

	ancestorCount := d.uvarint()
	if d.failed {
		return lineage{}
	}
	previous := engine.Stamp(0)
	for i := uint64(0); i < maxPackedSpans && len(d.rest) > 0; i++ {
		s := span{last: previous + engine.Stamp(d.varint())}
		s.first = s.last - engine.Stamp(d.uvarint())
		s.writer = readNumber()
		s.tag = readNumber()
		if d.failed {
			return lineage{}
		}

		if i < ancestorCount {
			l.ancestors = append(l.ancestors, s)
		} else {
			l.defeated = append(l.defeated, s)
		}
		previous = s.last
	}
	return l
}
