package words

import (
	"math/bits"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Quote returns text as a word that Split reads back as the same text. The word is bare if IsBare
// allows that, and otherwise in the simplest quotes that work:
//
//	text        word
//	user:1      user:1       bare
//	a b         'a b'        literal, in single quotes
//	it's        "it's"       in double quotes, because of the apostrophe
//	a<TAB>b     "a\tb"       in double quotes, because it needs an escape
func Quote(text string) string { return Replace("", text, false) }

// Replace is Quote for completion: it returns the word that replaces typed, the part that the user
// has typed so far. It keeps the opening quote of typed if text can be written in such quotes. If
// open is true, it omits the closing quote, because more will be typed.
func Replace(typed, text string, open bool) string {
	// In city='New, only the value is in quotes.
	if at := strings.IndexAny(typed, `'"`); at > 0 && strings.HasPrefix(text, typed[:at]) {
		if name := typed[:at]; strings.HasSuffix(name, "=") && !beginsJSON(name[0]) {
			return name + Replace(typed[at:], text[at:], open)
		}
	}

	isLiteral := !strings.Contains(text, "'") && IsPlain(text)
	quote := ""
	switch {
	case strings.HasPrefix(typed, `"`):
		quote = `"`
	case isLiteral && strings.HasPrefix(typed, "'"):
		quote = "'"
	case IsBare(text), text == "" && open: // no quotes
	case isLiteral:
		quote = "'"
	default:
		quote = `"`
	}

	word := quote + text
	if quote == `"` {
		word = string(AppendEscaped([]byte(quote), text, true))
	}
	if open {
		return word
	}
	return word + quote
}

// IsBare reports whether text needs no quotes, because it has only letters, digits and _-./:@%+,=
func IsBare[T string | []byte](text T) bool {
	for i := 0; i < len(text); {
		r, n := decodeRune(text, i)
		isPunctuation := r < utf8.RuneSelf && strings.IndexByte("_-./:@%+,=", byte(r)) >= 0
		isAllowed := isPunctuation || unicode.IsLetter(r) || unicode.IsDigit(r) // false for invalid UTF-8
		if !isAllowed || !IsPrintable(r) {
			return false
		}
		i += n
	}
	return len(text) > 0
}

// AppendEscaped appends text. It writes characters that a terminal does not show as \n \t \r \0 \xHH or \u{H…}. With
// quoting it also escapes backslashes and double quotes, so that the result is a word if double quotes are put around
// it.
func AppendEscaped[T string | []byte](dst []byte, text T, quoting bool) []byte {
	var quote, slash byte
	if quoting {
		quote, slash = '"', '\\'
	}
	return Escape(dst, text, quote, slash, func(dst []byte, part T) []byte {
		if len(part) == 1 {
			return AppendEscapedByte(dst, part[0])
		}
		r, _ := decodeRune(part, 0)
		return append(strconv.AppendInt(append(dst, `\u{`...), int64(r), 16), '}')
	})
}

// Escape appends text to dst, but lets escape append each part that needs escaping: a character
// that a terminal does not show as itself, a byte of invalid UTF-8, or one of the ASCII bytes a and
// b. Pass 0 for an a or b that is not needed, since NUL is escaped anyway.
func Escape[T string | []byte](dst []byte, text T, a, b byte, escape func(dst []byte, part T) []byte) []byte {
	start := 0 // the start of the plain text that has not been appended yet
	for i := 0; ; {
		// Skip a run of plain ASCII quickly. The condition avoids a useless call for each non-ASCII
		// character.
		if i < len(text) && text[i] < utf8.RuneSelf {
			i += PlainASCII(text[i:], a, b)
		}
		if i == len(text) {
			return append(dst, text[start:]...)
		}

		// An ASCII byte here has stopped PlainASCII, so it needs escaping.
		n, isPlain := 1, false
		if text[i] >= utf8.RuneSelf {
			n, isPlain = plainAt(text, i)
		}
		if !isPlain {
			dst = escape(append(dst, text[start:i]...), text[i:i+n])
			start = i + n
		}
		i += n
	}
}

// PlainASCII returns how many bytes at the start of text are printable ASCII other than a and b,
// which must be ASCII too.
func PlainASCII[T string | []byte](text T, a, b byte) int {
	stops := StopsAt(a, b)
	i := 0
	// Test eight bytes at a time, and then the remaining bytes one by one.
	for ; i+8 <= len(text); i += 8 {
		t := text[i : i+8]
		w := uint64(t[0]) | uint64(t[1])<<8 | uint64(t[2])<<16 | uint64(t[3])<<24 |
			uint64(t[4])<<32 | uint64(t[5])<<40 | uint64(t[6])<<48 | uint64(t[7])<<56
		found := stops.In(w)
		if found != 0 {
			return i + bits.TrailingZeros64(found)/8
		}
	}
	for ; i < len(text); i++ {
		if c := text[i]; c < ' ' || c >= 0x7f || c == a || c == b {
			break
		}
	}
	return i
}

// Stops finds the bytes at which PlainASCII stops, eight bytes at a time. Its fields hold the bytes
// a and b, each repeated eight times.
type Stops struct{ allA, allB uint64 }

// eachByte has a 1 in each of its bytes, so c*eachByte repeats the byte c eight times.
const eachByte = 0x0101010101010101

// StopsAt returns the Stops for the arguments a and b of PlainASCII.
func StopsAt(a, b byte) Stops { return Stops{uint64(a) * eachByte, uint64(b) * eachByte} }

// In returns 0 if the eight bytes of w, in little-endian order, are all plain. Otherwise the lowest
// bit that is set belongs to the first byte that is not.
func (s Stops) In(w uint64) uint64 {
	// From left to right, the terms set the high bit of a byte that is not ASCII, is DEL, is a
	// control character, equals a, or equals b. A carry or borrow can set a false bit in a higher
	// byte, but only such a byte causes one, so the lowest bit that is set is exact.
	return (w | (w + eachByte) | (w - ' '*eachByte) | ((w ^ s.allA) - eachByte) | ((w ^ s.allB) - eachByte)) & (eachByte << 7)
}

// AppendEscapedByte appends the escape for one byte, such as \n, \" or \x1b.
func AppendEscapedByte(dst []byte, c byte) []byte {
	switch c {
	case '\n':
		return append(dst, `\n`...)
	case '\t':
		return append(dst, `\t`...)
	case '\r':
		return append(dst, `\r`...)
	case 0:
		return append(dst, `\0`...)
	case '"', '\\':
		return append(dst, '\\', c)
	}
	const digits = "0123456789abcdef"
	return append(dst, '\\', 'x', digits[c>>4], digits[c&15])
}

// Shared returns the longest common prefix of texts that ends with a whole character.
func Shared(texts []string) string {
	if len(texts) == 0 {
		return ""
	}
	shared := texts[0]
	for _, text := range texts[1:] {
		n := 0
		for n < min(len(shared), len(text)) && shared[n] == text[n] {
			n++
		}
		shared = shared[:n]
	}
	for len(shared) > 0 && len(shared) < len(texts[0]) && !utf8.RuneStart(texts[0][len(shared)]) {
		shared = shared[:len(shared)-1]
	}
	return shared
}
