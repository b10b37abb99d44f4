package syncer

import (
	"encoding/binary"
	"slices"

	"kvsh/engine"
)

// A packedVector is a versionVector, the record of which writes a writer had seen, as it is stored
// and sent. The empty vector is the empty string. Any other vector is:
//
//	size     field
//	4        writer, big-endian
//	uvarint  number of ancestors; left out if no spans follow
//	-        the spans of the ancestors and then of the losers, up to the end
//
// A span, which is a set of writes, is:
//
//	varint   its last stamp, minus the last stamp of the previous span (or 0)
//	uvarint  its last stamp minus its first stamp
//	1 or 5   its writer
//	1 or 5   its tie-breaker
//
// Writers and tie-breakers often repeat, so each is one byte: an index into a list of the numbers
// seen so far. The list begins with 0 and the writer of the vector. An index just past its end is
// followed by a new number in 4 bytes, big-endian, which is appended to the list.
type packedVector string

const writerSize = 4

// maxPackedSpans allows for maxSpans ancestors and as many losers.
const maxPackedSpans = 2 * maxSpans

// hasSpans reports whether the version vector lists any writes explicitly.
func (p packedVector) hasSpans() bool { return len(p) > writerSize }

// pack encodes a version vector.
func (v *versionVector) pack() packedVector {
	spans := slices.Concat(v.ancestors, v.losers)
	if v.writer == unknownWriter && len(spans) == 0 {
		return ""
	}

	b := binary.BigEndian.AppendUint32(make([]byte, 0, 64), v.writer)
	if len(spans) > 0 {
		b = binary.AppendUvarint(b, uint64(len(v.ancestors)))
	}

	numbers := []uint32{0, v.writer}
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
		appendNumber(s.tieBreaker)
		previous = s.last
	}
	return packedVector(b)
}

// unpack decodes a version vector. A malformed one counts as missing; see unknownWriter.
func (p packedVector) unpack() versionVector {
	if len(p) < writerSize {
		return versionVector{}
	}
	v := versionVector{writer: binary.BigEndian.Uint32([]byte(p[:writerSize]))}
	if !p.hasSpans() {
		return v
	}

	d := decoder{rest: []byte(p[writerSize:])}
	numbers := []uint32{0, v.writer}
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
		return versionVector{}
	}

	previous := engine.Stamp(0)
	for i := uint64(0); i < maxPackedSpans && len(d.rest) > 0; i++ {
		s := span{last: previous + engine.Stamp(d.varint())}
		s.first = s.last - engine.Stamp(d.uvarint())
		s.writer = readNumber()
		s.tieBreaker = readNumber()
		if d.failed {
			return versionVector{}
		}

		if i < ancestorCount {
			v.ancestors = append(v.ancestors, s)
		} else {
			v.losers = append(v.losers, s)
		}
		previous = s.last
	}
	return v
}
