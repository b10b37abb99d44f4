package field

import (
	"encoding/binary"
	"encoding/json/jsontext"
	"math/bits"
)

// This file scans the tokens of JSON text in place, without decoding them. The reader (reader.go)
// builds on it to scan objects and arrays.
//
// A query reads a few fields from every value. This scanner validates a value and finds all of them
// in one pass, which is faster than gjson, and far faster than decoding it with encoding/json.
//
// A function whose name ends in End takes the offset at which a token starts. It returns the offset
// after the token, or -1 if the token is not valid. The expression c|0x20 converts an ASCII letter
// to lower case.

// maxDepth is how deeply objects and arrays may be nested, as in encoding/json.
const maxDepth = 10_000

// Parse returns JSON text as a Value, without the white space around it. Any other text is returned
// unchanged, with the kind Text.
func Parse(text []byte) Value {
	start := skip(text, 0)
	r := reader{text: text}
	end := r.readValue(start, nil, 0)
	if end < 0 || skip(text, end) < len(text) {
		return Value{Text, text}
	}
	return Value{KindOf(text[start]), text[start:end]}
}

// Members calls visit with each member of an object, in order. Names and values are passed as they
// are written, so a name has its quotes and may occur twice. Members returns false if text is not a
// JSON object, possibly after it has visited some members. It accepts the same objects as
// encoding/json, and is several times as fast.
func Members(text []byte, visit func(name, value []byte)) bool {
	return checkObject(text, func(m member) { visit(text[m.start:m.nameEnd], text[m.value:m.end]) })
}

// checkObject is Members with the position of each member.
func checkObject(text []byte, visit func(member)) bool {
	r := reader{text: text}
	i := after(text, skip(text, 0), '{')
	if i < 0 {
		return false
	}
	i = skip(text, i)
	if after(text, i, '}') > 0 {
		return skip(text, i+1) == len(text)
	}

	for {
		endOfName, valueStart := nameEnd(text, i)
		if endOfName < 0 {
			return false
		}
		valueEnd := r.readValue(valueStart, nil, 1)
		if valueEnd < 0 {
			return false
		}
		visit(member{i, endOfName, valueStart, valueEnd})

		i = skip(text, valueEnd)
		if after(text, i, ',') < 0 {
			end := after(text, i, '}')
			return end > 0 && skip(text, end) == len(text)
		}
		i = skip(text, i+1)
	}
}

// Compact removes the white space from valid JSON. It returns text itself if there is none.
func Compact(text []byte) []byte {
	var dst []byte
	copied := 0 // text[:copied] is in dst
	for i := 0; i < len(text); {
		switch c := text[i]; {
		case c == '"':
			i = stringEnd(text, i)
		case c <= ' ':
			dst = append(dst, text[copied:i]...)
			i = skip(text, i)
			copied = i
		default:
			i++
		}
	}
	if copied == 0 {
		return text
	}
	return append(dst, text[copied:]...)
}

// Quote returns text, which is valid UTF-8, as a JSON string.
func Quote(text string) []byte { return appendQuoted(make([]byte, 0, len(text)+len(`""`)), text) }

func appendQuoted(dst []byte, text string) []byte {
	dst, _ = jsontext.AppendQuote(dst, text) // It fails only for invalid UTF-8.
	return dst
}

// skip returns the offset of the first byte at or after i that is not white space.
func skip(text []byte, i int) int {
	for i < len(text) && text[i] <= ' ' && (text[i] == ' ' || text[i] == '\n' || text[i] == '\t' || text[i] == '\r') {
		i++
	}
	return i
}

// after returns i+1 if the byte at offset i is c, and otherwise -1.
func after(text []byte, i int, c byte) int {
	if i < len(text) && text[i] == c {
		return i + 1
	}
	return -1
}

// nameEnd scans a member name and its colon. It returns the offset after the name and the offset of
// the value, or -1 for both.
func nameEnd(text []byte, i int) (end, valueStart int) {
	if after(text, i, '"') < 0 {
		return -1, -1
	}
	end = stringEnd(text, i)
	if end < 0 {
		return -1, -1
	}
	afterColon := after(text, skip(text, end), ':')
	if afterColon < 0 {
		return -1, -1
	}
	return end, skip(text, afterColon)
}

// These masks have the lowest and the highest bit of each byte in a word. So lowBits*c has the byte
// c in all eight places.
const (
	lowBits  = 0x0101010101010101
	highBits = 0x8080808080808080
)

// stringEnd scans a string. It searches eight bytes at a time for a quote, a backslash or a control character.
func stringEnd(text []byte, i int) int {
	i++
	for {
		for i+8 <= len(text) {
			word := binary.LittleEndian.Uint64(text[i:])
			// quotes is zero in each byte where word has a quote, and backslashes likewise.
			quotes := word ^ lowBits*'"'
			backslashes := word ^ lowBits*'\\'

			// (x - lowBits*n) &^ x sets the high bit of the first byte of x that is less than n,
			// and of no byte before it. With n = 1 it finds a zero byte, and with n = ' ' a control
			// character.
			special := (quotes-lowBits)&^quotes | (backslashes-lowBits)&^backslashes | (word-lowBits*' ')&^word
			if special&highBits != 0 {
				i += bits.TrailingZeros64(special&highBits) / 8
				break
			}
			i += 8
		}

		// Here i is at a special byte, or fewer than eight bytes remain.
		switch {
		case i >= len(text) || text[i] < ' ':
			return -1
		case text[i] == '"':
			return i + 1
		case text[i] != '\\':
			i++
		default:
			i = escapeEnd(text, i)
			if i < 0 {
				return -1
			}
		}
	}
}

// escapeEnd scans an escape sequence in a string.
func escapeEnd(text []byte, i int) int {
	if i+1 == len(text) {
		return -1
	}
	switch text[i+1] {
	case '"', '\\', '/', 'b', 'f', 'n', 'r', 't':
		return i + 2
	case 'u':
		end := i + len(`\u0000`)
		if end > len(text) {
			return -1
		}
		for _, c := range text[i+2 : end] {
			isHexLetter := c|0x20 >= 'a' && c|0x20 <= 'f'
			if !isDigit(c) && !isHexLetter {
				return -1
			}
		}
		return end
	}
	return -1
}

// literalEnd scans true, false or null.
func literalEnd(text []byte, i int) int {
	for _, literal := range []string{"true", "false", "null"} {
		end := i + len(literal)
		if end <= len(text) && string(text[i:end]) == literal {
			return end
		}
	}
	return -1
}

// digitsEnd scans a run of digits, which may be empty.
func digitsEnd(text []byte, i int) int {
	for i < len(text) && isDigit(text[i]) {
		i++
	}
	return i
}

// numberEnd scans a number.
func numberEnd(text []byte, start int) int {
	if text[start] == '-' {
		start++
	}
	end := digitsEnd(text, start)
	hasLeadingZero := end > start+1 && text[start] == '0'
	if end == start || hasLeadingZero {
		return -1
	}

	if end < len(text) && text[end] == '.' {
		start = end + 1
		end = digitsEnd(text, start)
		if end == start {
			return -1
		}
	}

	if end < len(text) && text[end]|0x20 == 'e' {
		start = end + 1
		if start < len(text) && (text[start] == '+' || text[start] == '-') {
			start++
		}
		end = digitsEnd(text, start)
		if end == start {
			return -1
		}
	}
	return end
}
