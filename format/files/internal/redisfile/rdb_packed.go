package redisfile

import (
	"math/bits"
	"strconv"
	"strings"
)

// Redis packs a small collection into one string, as a listpack, a ziplist (before Redis 7) or an intset. The functions in
// this file return the items of such a string, with integers in decimal, and report whether it is well formed. Integers are
// little-endian unless a table says otherwise.

// endOfPack is the last byte of a listpack or ziplist.
const endOfPack = 0xff

// unpackListpack reads a listpack: 6 bytes of sizes, and the items. Each item is followed by its own length.
//
//	0xxxxxxx              an unsigned integer of 7 bits
//	10LLLLLL              a string of L bytes
//	110xxxxx xxxxxxxx     a signed big-endian integer of 13 bits
//	1110LLLL LLLLLLLL     a string with a big-endian length
//	0xf0                  a string with a length of 4 bytes
//	0xf1 to 0xf4          an integer of 2, 3, 4 or 8 bytes
func unpackListpack(packed []byte) (items [][]byte, ok bool) {
	p := packReader{rest: packed}
	p.take(6) // the total size (4 bytes) and the number of items (2)

	for !p.failed {
		before := len(p.rest)
		var item []byte
		switch first := p.next(); {
		case first == endOfPack:
			return items, len(p.rest) == 0
		case first < 0x80:
			item = decimalText(int64(first))
		case first < 0xc0:
			item = p.take(first & 0x3f)
		case first < 0xe0:
			item = decimalText(signExtend(uint64(first<<8|p.next()), 13))
		case first < 0xf0:
			item = p.take(first&0x0f<<8 | p.next())
		case first == 0xf0:
			item = p.take(int(littleEndian(p.take(4))))
		case first <= 0xf4:
			item = p.integer([]int{2, 3, 4, 8}[first-0xf1])
		default:
			return nil, false
		}
		items = append(items, item)

		// Skip the item's trailing length, which lets Redis walk backward. It has 7 bits in each
		// byte, so its size follows from the size of the item. Some servers put an extra zero byte
		// before a length whose bits are all set.
		lengthSize := (bits.Len(uint(before-len(p.rest))) + 6) / 7
		if p.next() == 0 {
			lengthSize++
		}
		p.take(lengthSize - 1)
	}
	return nil, false
}

// unpackZiplist reads a ziplist: 10 bytes of sizes, and the items. Each item follows the length of the previous one, which
// is one byte, or 0xfe and 4 bytes.
//
//	00LLLLLL                      a string of L bytes
//	01LLLLLL LLLLLLLL             a string with a big-endian length
//	0x80                          a string with a big-endian length of 4 bytes
//	0xfe, 0xc0, 0xf0, 0xd0, 0xe0  an integer of 1, 2, 3, 4 or 8 bytes
//	0xf1 to 0xfd                  the integers 0 to 12
func unpackZiplist(packed []byte) (items [][]byte, ok bool) {
	p := packReader{rest: packed}
	p.take(10) // the total size (4 bytes), the offset of the last item (4) and their number (2)

	for !p.failed {
		// Skip the length of the previous item, unless the list ends here.
		switch p.next() {
		case endOfPack:
			return items, len(p.rest) == 0
		case 0xfe:
			p.take(4)
		}

		var item []byte
		first := p.next()
		integerKind := strings.IndexByte("\xfe\xc0\xf0\xd0\xe0", byte(first))
		switch {
		case first < 0x40:
			item = p.take(first)
		case first < 0x80:
			item = p.take(first&0x3f<<8 | p.next())
		case first == 0x80:
			item = p.take(int(bits.ReverseBytes32(uint32(littleEndian(p.take(4))))))
		case integerKind >= 0:
			item = p.integer([]int{1, 2, 3, 4, 8}[integerKind])
		case first >= 0xf1 && first <= 0xfd:
			item = decimalText(int64(first - 0xf1))
		default:
			return nil, false
		}
		items = append(items, item)
	}
	return nil, false
}

// unpackIntset reads an intset: the size of each integer (4 bytes), their count (4 bytes), and then
// the integers.
func unpackIntset(packed []byte) (items [][]byte, ok bool) {
	p := packReader{rest: packed}
	size := littleEndian(p.take(4))
	count := littleEndian(p.take(4))
	if (size != 2 && size != 4 && size != 8) || size*count != uint64(len(p.rest)) {
		return nil, false
	}
	for range count {
		items = append(items, p.integer(int(size)))
	}
	return items, !p.failed
}

// A packReader consumes a packed string. After a read past its end, failed stays true and the results mean nothing.
type packReader struct {
	rest   []byte
	failed bool
}

// take consumes n bytes.
func (p *packReader) take(n int) []byte {
	if n < 0 || n > len(p.rest) {
		p.rest, p.failed = nil, true
		return nil
	}
	b := p.rest[:n]
	p.rest = p.rest[n:]
	return b
}

// next consumes one byte.
func (p *packReader) next() int { return int(littleEndian(p.take(1))) }

// integer consumes a signed integer of size bytes, and returns it in decimal.
func (p *packReader) integer(size int) []byte {
	return decimalText(signExtend(littleEndian(p.take(size)), 8*size))
}

// littleEndian decodes an unsigned integer of up to 8 bytes.
func littleEndian(b []byte) (n uint64) {
	for i, c := range b {
		n |= uint64(c) << (8 * i)
	}
	return n
}

// signExtend interprets the lowest width bits of n as a signed integer.
func signExtend(n uint64, width int) int64 { return int64(n<<(64-width)) >> (64 - width) }

func decimalText(n int64) []byte { return strconv.AppendInt(nil, n, 10) }
