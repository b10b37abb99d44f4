package redisfile

import (
	"fmt"
	"hash/crc64"
	"strconv"
	"sync"

	"kvsh/format/files/internal/codec"
)

// This file decodes the primitives of an RDB dump (rdb.go): bytes, lengths and strings. All of them
// are read through readBytes, which keeps the checksum of the dump up to date.
//
// A string is stored in one of three forms: as a length and its bytes, as a small integer that
// stands for its decimal text, or compressed with LZF. It is read in two steps, header and body, so
// that a string that is too large can be refused or skipped before it is loaded.

// crcTable returns the table for Redis's CRC-64, which uses the Jones polynomial. The polynomial is
// in the reversed form that package crc64 expects.
var crcTable = sync.OnceValue(func() *crc64.Table { return crc64.MakeTable(0x95ac9329ac4bc9b5) })

// readBytes consumes the next n bytes and adds them to the checksum. The result is valid until the
// next call.
func (m *redisReader) readBytes(n int) ([]byte, error) {
	if err := m.In.Ensure(n); err != nil {
		return nil, err
	}
	b := m.In.Window()
	if len(b) < n {
		return nil, m.In.ErrorAt(len(b), "cut off inside the dump")
	}
	m.In.Consume(n)

	// Package crc64 inverts the checksum before and after an update, and Redis does not.
	m.crc = ^crc64.Update(^m.crc, crcTable(), b[:n])
	return b[:n], nil
}

func (m *redisReader) readByte() (byte, error) {
	b, err := m.readBytes(1)
	if err != nil {
		return 0, err
	}
	return b[0], nil
}

// readUint64 reads a little-endian integer of 8 bytes.
func (m *redisReader) readUint64() (uint64, error) {
	b, err := m.readBytes(8)
	return littleEndian(b), err
}

// discard skips the next n bytes without holding them all in memory.
func (m *redisReader) discard(n uint64) error {
	for n > 0 {
		b, err := m.readBytes(int(min(n, codec.ReadSize)))
		if err != nil {
			return err
		}
		n -= uint64(len(b))
	}
	return nil
}

// The first byte of a length says how it is stored. Longer lengths are big-endian.
//
//	00LLLLLL            a length of 6 bits
//	01LLLLLL LLLLLLLL   a length of 14 bits
//	10000000            a length in the next 4 bytes
//	10000001            a length in the next 8 bytes
//	110000EE            no length, but the special encoding E of a string
const (
	length14Bits = 0b0100_0000
	length32Bits = 0b1000_0000
	length64Bits = 0b1000_0001

	specialEncoding = 0b1100_0000
)

// lzfEncoding is the special encoding of a compressed string. The encodings 0, 1 and 2 are integers
// of 1, 2 and 4 bytes.
const lzfEncoding = 3

// readLength reads a length, a count, or another number that is stored like them.
func (m *redisReader) readLength() (uint64, error) {
	n, _, err := m.readLengthOrEncoding()
	return n, err
}

// readLengthOrEncoding reads a length. If it finds a special encoding of a string instead,
// isEncoding is true and n identifies the encoding.
func (m *redisReader) readLengthOrEncoding() (n uint64, isEncoding bool, err error) {
	b, err := m.readBytes(1)
	if err != nil {
		return 0, false, err
	}
	first := b[0]

	var moreBytes int
	switch {
	case first < length14Bits:
		return uint64(first), false, nil
	case first < length32Bits:
		n = uint64(first - length14Bits)
		moreBytes = 1
	case first == length32Bits:
		moreBytes = 4
	case first == length64Bits:
		moreBytes = 8
	case first >= specialEncoding && first <= specialEncoding+lzfEncoding:
		return uint64(first - specialEncoding), true, nil
	default:
		return 0, false, m.In.ErrorAt(0, fmt.Sprintf("byte %#02x where a length was expected", first))
	}

	b, err = m.readBytes(moreBytes)
	for _, c := range b {
		n = n<<8 | uint64(c)
	}
	return n, false, err
}

// A stringHeader says how the string that follows it is stored.
type stringHeader struct {
	form stringForm

	// storedSize is the number of bytes in the dump, and size their number after decompression.
	storedSize, size uint64
}

type stringForm uint8

const (
	rawString stringForm = iota
	integerString
	compressedString
)

func (h stringHeader) exceeds(limit uint64) bool { return max(h.size, h.storedSize) > limit }

// readKey appends the next string to dst. It is an error if the string is too long for a key.
func (m *redisReader) readKey(dst []byte) ([]byte, error) {
	h, err := m.readStringHeader()
	if err != nil {
		return dst, err
	}
	if h.exceeds(codec.MaxKeySize) {
		return dst, m.In.ErrorAt(0, fmt.Sprintf("a string of %d bytes, the limit is %d", h.size, codec.MaxKeySize))
	}
	return m.readStringBody(dst, h)
}

// readValueString appends the next string, which is a value or a part of one, to dst. A string that
// is too long for a value is an error, unless an option allows skipping it. Then dst is returned
// unchanged and m.isTooLarge is set.
func (m *redisReader) readValueString(dst []byte) ([]byte, error) {
	h, err := m.readStringHeader()
	if err != nil {
		return dst, err
	}
	if h.exceeds(codec.MaxValueSize) {
		if err := m.skipTooLarge(); err != nil {
			return dst, err
		}
		return dst, m.discard(h.storedSize)
	}
	return m.readStringBody(dst, h)
}

// skipString skips a string of any length.
func (m *redisReader) skipString() error {
	h, err := m.readStringHeader()
	if err != nil {
		return err
	}
	return m.discard(h.storedSize)
}

func (m *redisReader) readStringHeader() (stringHeader, error) {
	n, isEncoding, err := m.readLengthOrEncoding()
	switch {
	case err != nil:
		return stringHeader{}, err
	case !isEncoding:
		return stringHeader{form: rawString, storedSize: n, size: n}, nil
	case n != lzfEncoding:
		return stringHeader{form: integerString, storedSize: 1 << n, size: 1 << n}, nil
	}

	// A compressed string has its size before and after decompression.
	storedSize, err := m.readLength()
	if err != nil {
		return stringHeader{}, err
	}
	size, err := m.readLength()
	return stringHeader{form: compressedString, storedSize: storedSize, size: size}, err
}

// readStringBody decodes the string that follows the header h, and appends it to dst.
func (m *redisReader) readStringBody(dst []byte, h stringHeader) ([]byte, error) {
	stored, err := m.readBytes(int(h.storedSize))
	if err != nil {
		return dst, err
	}

	switch h.form {
	case rawString:
		return append(dst, stored...), nil
	case integerString:
		return strconv.AppendInt(dst, signExtend(littleEndian(stored), 8*len(stored)), 10), nil
	}

	dst, ok := appendLZF(dst, stored, int(h.size))
	if !ok {
		return dst, m.In.ErrorAt(0, "bad compressed data")
	}
	return dst, nil
}

// appendLZF decompresses src, which is in Redis's LZF format, and appends the result to dst. It
// reports whether src is valid and decompresses to exactly n bytes. src is a series of these items:
//
//	000LLLLL                     literal: the L+1 bytes that follow
//	LLLooooo oooooooo            short match: repeat L+2 bytes from o+1 bytes back; L is 1 to 6
//	111ooooo LLLLLLLL oooooooo   long match: repeat L+9 bytes from o+1 bytes back
func appendLZF(dst, src []byte, n int) (_ []byte, ok bool) {
	const (
		literal   = 0b000
		longMatch = 0b111
	)
	start, end := len(dst), len(dst)+n

	for i := 0; i < len(src); {
		tag, lowBits := int(src[i]>>5), int(src[i]&0b11111)
		i++

		if tag == literal {
			length := lowBits + 1
			if i+length > len(src) || len(dst)+length > end {
				return dst, false
			}
			dst = append(dst, src[i:i+length]...)
			i += length
			continue
		}

		length := tag + 2
		if tag == longMatch && i < len(src) {
			length += int(src[i])
			i++
		}
		if i == len(src) {
			return dst, false
		}
		distance := (lowBits<<8 | int(src[i])) + 1
		i++

		from := len(dst) - distance
		if from < start || len(dst)+length > end {
			return dst, false
		}
		// Copy byte by byte, because the source may overlap the copy.
		for k := range length {
			dst = append(dst, dst[from+k])
		}
	}
	return dst, len(dst) == end
}
