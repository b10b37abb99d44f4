package format

import (
	"encoding/binary"
	"math/bits"
	"slices"
	"unicode/utf16"
	"unicode/utf8"

	"kvsh/format/field"
	"kvsh/format/words"
)

// This file escapes text for JSON output. Beyond what JSON requires, it escapes each character that
// a terminal would not show as itself. words.Escape finds those characters.

// NeedsNoJSONEscapes reports whether b is ASCII that AppendJSON would only put in quotes.
func NeedsNoJSONEscapes(b []byte) bool { return words.PlainASCII(b, '"', '\\') == len(b) }

// AppendJSON appends b, which is UTF-8, as a JSON string.
func AppendJSON(dst, b []byte) []byte {
	dst = slices.Grow(dst, len(b)+len(`""`))
	dst = append(dst, '"')

	// Many values are themselves JSON, and have a quote every few bytes. words.Escape would make a
	// call for each quote, so this loop copies plain ASCII and quotes itself, eight bytes at a time.
	// It stops at any other byte, and after a long run without quotes, where words.Escape is fast.
	const chunkSize, longRun = 8, 128
	specialBytes := words.StopsAt('"', '\\')
	sinceQuote := 0
	for len(b) >= chunkSize && sinceQuote < longRun {
		// specialBytes.In returns a mask whose lowest set bit lies in the first byte that needs
		// attention, or 0 if all eight bytes are plain. For the chunk name":"A, plainSize is 4.
		chunk := binary.LittleEndian.Uint64(b)
		plainSize := bits.TrailingZeros64(specialBytes.In(chunk)) / 8

		// It is faster to store the whole chunk and drop the excess than to copy a part of it.
		plainEnd := len(dst) + plainSize
		dst = binary.LittleEndian.AppendUint64(dst, chunk)[:plainEnd]
		b = b[plainSize:]
		sinceQuote += plainSize
		if plainSize == chunkSize {
			continue
		}

		if b[0] != '"' {
			break
		}
		dst = append(dst, `\"`...)
		b = b[1:]
		sinceQuote = 0
	}

	dst = words.Escape(dst, b, '"', '\\', escapeJSON)
	return append(dst, '"')
}

// AppendEmbedded appends text, which must be valid JSON, without its white space, so that it can be
// part of a line of JSON output. Any character that a terminal would not show as itself is then
// inside a string, where it can be replaced by an escape. A byte that is not UTF-8 becomes \ufffd.
func AppendEmbedded(dst, text []byte) []byte {
	return words.Escape(dst, field.Compact(text), 0, 0, escapeJSON)
}

// escapeJSON appends the escape sequence for one character.
func escapeJSON(dst, character []byte) []byte {
	switch character[0] {
	case '"', '\\':
		return append(dst, '\\', character[0])
	case '\n', '\r', '\t':
		return words.AppendEscapedByte(dst, character[0])
	}

	const hex = "0123456789abcdef"
	// Any other character becomes \uXXXX, or two such escapes if it needs a surrogate pair.
	r, _ := utf8.DecodeRune(character)
	for _, unit := range utf16.AppendRune(make([]uint16, 0, 2), r) {
		dst = append(dst, '\\', 'u', hex[unit>>12], hex[unit>>8&15], hex[unit>>4&15], hex[unit&15])
	}
	return dst
}
