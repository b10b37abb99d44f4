package files

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc64"
	"strconv"
	"sync"

	"kvsh/format"
	"kvsh/format/redis"
)

// RDB is a dump of Redis or Valkey: dump.rdb, and the base of append-only files. It is only read. Newer versions of the
// format have added types and changed none, so any version is read as far as its types are known.
//
//	"REDIS" version (4 digits), or "VALKEY" version (3 digits)
//	opcode or type of a value (1 byte) and what belongs to it, again and again
//	opcode 255, then the CRC-64 of all before (8 bytes, little-endian; 0: none)
//
// A dump that was cut or changed anywhere is refused, unless it was written with
// rdbchecksum no: then only a cut is.
const (
	rdbMagic    = "REDIS"
	valkeyMagic = "VALKEY"
	rdbHeader   = len(rdbMagic) + 4
	rdbSummed   = 5 // the first version with a checksum
)

// isDump reports whether text begins like a dump.
func isDump(text []byte) bool {
	return bytes.HasPrefix(text, []byte(rdbMagic)) || bytes.HasPrefix(text, []byte(valkeyMagic))
}

const (
	lastType  = 240 // of a value; what is above it is not about a key
	arrayType = 28
)

// crcTable returns the polynomial of Jones, reversed as package crc64 wants it.
var crcTable = sync.OnceValue(func() *crc64.Table { return crc64.MakeTable(0x95ac9329ac4bc9b5) })

// dump reads the dump that the file begins with.
func (m *redisReader) dump() error {
	head, err := m.take(rdbHeader)
	if err != nil {
		return err
	}
	number, isValkey := bytes.CutPrefix(head, []byte(valkeyMagic))
	m.isValkey = isValkey
	version, err := strconv.Atoi(string(bytes.TrimPrefix(number, []byte(rdbMagic))))
	if err != nil || version < 1 {
		return m.fail(0, "invalid RDB version: "+format.QuoteStart(head))
	}
	var expires int64 // of the value that comes next, as in redis.Value
	for {
		b, err := m.take(1)
		if err != nil {
			return err
		}
		switch code := b[0]; code {
		case 252: // milliseconds
			if b, err = m.take(8); err == nil {
				expires = int64(binary.LittleEndian.Uint64(b))
			}
		case 253: // seconds
			if b, err = m.take(4); err == nil {
				expires = int64(int32(binary.LittleEndian.Uint32(b))) * 1000
			}
		case 254:
			var n uint64
			if n, _, err = m.length(); err == nil {
				m.choose(n)
			}
		case 255:
			if version < rdbSummed {
				return nil
			}
			sum := m.crc
			if b, err = m.take(8); err != nil {
				return err
			}
			if got := binary.LittleEndian.Uint64(b); got != 0 && got != sum {
				return m.fail(0, "checksum mismatch: the dump is damaged")
			}
			return nil
		default:
			err = m.item(code, expires)
			if code <= lastType {
				expires = 0
			}
		}
		if err != nil {
			return err
		}
	}
}

// item reads a key and its value, or what is not about a key.
func (m *redisReader) item(code byte, expires int64) (err error) {
	parts, ok := rdbParts[code]
	if m.isValkey && code > 21 && code < 244 {
		parts, ok = valkeyParts[code]
	}
	if code <= lastType {
		if m.key, err = m.string(m.key[:0], MaxKeySize); err != nil {
			return err
		}
		if code == 0 { // a string
			if m.value, err = m.string(m.value[:0], MaxValueSize); err != nil {
				return err
			}
			return m.Set(m.key, redis.Value{Bytes: m.value, Expires: expires})
		}
		if ok {
			if err := m.skip(parts[0], m.key); err != nil {
				return err
			}
		}
	}
	switch {
	case !ok:
		return m.fail(0, fmt.Sprintf("unknown type %d in the dump", code))
	case code == arrayType:
		return m.array()
	}
	return m.pass(parts[1])
}

// take takes the next n bytes, which are valid until the next call.
func (m *redisReader) take(n int) ([]byte, error) {
	if err := m.atLeast(n); err != nil {
		return nil, err
	}
	b := m.window()
	if len(b) < n {
		return nil, m.fail(len(b), "cut off inside the dump")
	}
	m.use(n)
	// Redis neither begins nor ends with the complement, as package crc64 does.
	m.crc = ^crc64.Update(^m.crc, crcTable(), b[:n])
	return b[:n], nil
}

// discard takes the next n bytes, however many.
func (m *redisReader) discard(n uint64) error {
	for n > 0 {
		b, err := m.take(int(min(n, readSize)))
		if err != nil {
			return err
		}
		n -= uint64(len(b))
	}
	return nil
}

// length reads a length. If it is one of the four encodings of a string instead, isEncoded
// is set.
func (m *redisReader) length() (n uint64, isEncoded bool, err error) {
	b, err := m.take(1)
	if err != nil {
		return 0, false, err
	}
	more := 0 // bytes of the length that follow, the highest first
	switch first := b[0]; {
	case first>>6 == 0:
		return uint64(first), false, nil
	case first>>6 == 1:
		n, more = uint64(first&0x3f), 1
	case first == 0x80:
		more = 4
	case first == 0x81:
		more = 8
	case first >= 0xc0 && first <= 0xc3:
		return uint64(first & 3), true, nil
	default:
		return 0, false, m.fail(0, fmt.Sprintf("byte %#02x where a length was expected", first))
	}
	b, err = m.take(more)
	for _, c := range b {
		n = n<<8 | uint64(c)
	}
	return n, false, err
}

// string appends the next string to dst, which may have most bytes. If most is 0, the string
// is only passed over.
func (m *redisReader) string(dst []byte, most uint64) ([]byte, error) {
	n, isEncoded, err := m.length()
	if err != nil {
		return dst, err
	}
	size := n // before decompression
	switch {
	case isEncoded && n < 3: // an integer of 1, 2 or 4 bytes
		b, err := m.take(1 << n)
		if err != nil {
			return dst, err
		}
		var integer [8]byte
		copy(integer[8-len(b):], b)
		return strconv.AppendInt(dst, int64(binary.LittleEndian.Uint64(integer[:]))>>(64-8*len(b)), 10), nil
	case isEncoded:
		if size, _, err = m.length(); err == nil {
			n, _, err = m.length()
		}
		if err != nil {
			return dst, err
		}
	}
	if most == 0 {
		return dst, m.discard(size)
	}
	if max(n, size) > most {
		return dst, m.fail(0, fmt.Sprintf("a string of %d bytes, the limit is %d", n, most))
	}
	b, err := m.take(int(size))
	if err != nil || !isEncoded {
		return append(dst, b...), err
	}
	dst, ok := appendLZF(dst, b, int(n))
	if !ok {
		return dst, m.fail(0, "bad compressed data")
	}
	return dst, nil
}

// appendLZF appends the n bytes that src holds in the LZF compression of Redis, and reports
// whether src is such data, no more and no less.
//
//	000LLLLL                     the L+1 bytes that follow
//	LLLooooo oooooooo            L+2 bytes again, from o+1 bytes back; L is 1 to 6
//	111ooooo LLLLLLLL oooooooo   L+9 bytes again, from o+1 bytes back
func appendLZF(dst, src []byte, n int) (_ []byte, ok bool) {
	start := len(dst)
	for i := 0; i < len(src); {
		c := int(src[i])
		i++
		if c < 1<<5 {
			end := i + c + 1
			if end > len(src) || len(dst)-start+c+1 > n {
				return dst, false
			}
			dst = append(dst, src[i:end]...)
			i = end
			continue
		}
		length := c>>5 + 2
		if length == 7+2 && i < len(src) {
			length += int(src[i])
			i++
		}
		if i == len(src) {
			return dst, false
		}
		from := len(dst) - (c&0x1f<<8 | int(src[i])) - 1
		i++
		if from < start || len(dst)-start+length > n {
			return dst, false
		}
		for k := range length { // one by one: the piece may overlap its copy
			dst = append(dst, dst[from+k])
		}
	}
	return dst, len(dst)-start == n
}
