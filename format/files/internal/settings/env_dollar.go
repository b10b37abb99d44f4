package settings

import (
	"bytes"
	"strconv"
	"strings"
	"unicode/utf8"

	"kvsh/format/files/internal/codec"
)

// bash's export -p prints a value with control characters in ANSI-C quotes, such as $'one\ntwo'.
// This file decodes those quotes for the .env reader.

// decodeDollarQuotes decodes the $'…' at the start of text as bash does, and returns its length in text. The length is 0 if text
// does not start with such a string, or if the string has an unknown escape or does not end in its line.
func decodeDollarQuotes(text []byte) (decoded []byte, length int) {
	if !bytes.HasPrefix(text, []byte("$'")) {
		return nil, 0
	}
	for i := len("$'"); i < len(text) && text[i] != '\n'; i++ {
		switch text[i] {
		case '\'':
			return decoded, i + 1
		case '\\':
			escape := dollarEscape().Find(text[i+1 : min(i+len(`\U0010ffff`), len(text))])
			if escape == nil {
				return nil, 0
			}
			decoded = appendDollarEscape(decoded, string(escape))
			i += len(escape)
		default:
			decoded = append(decoded, text[i])
		}
	}
	return nil, 0
}

// dollarEscape matches what may follow a backslash in $'…': a letter or a quoted character as in C,
// a byte in octal or hexadecimal (\101, \x41), a code point (\u00e9, \U0001f600), or a control
// character (\cA).
var dollarEscape = codec.LazyRegexp(
	`^(?:[abeEfnrtv\\'"?]|[0-7]{1,3}|x[[:xdigit:]]{1,2}|u[[:xdigit:]]{1,4}|U[[:xdigit:]]{1,8}|c[A-Za-z])`)

// appendDollarEscape appends the character that a match of dollarEscape stands for.
func appendDollarEscape(dst []byte, escape string) []byte {
	if i := strings.IndexByte(`abeEfnrtv\'"?`, escape[0]); i >= 0 {
		return append(dst, "\a\b\x1b\x1b\f\n\r\t\v\\'\"?"[i])
	}
	switch escape[0] {
	case 'c':
		return append(dst, escape[1]&0x1f) // \cA and \ca are both Control-A, the byte 1
	case 'x':
		code, _ := strconv.ParseUint(escape[1:], 16, 32)
		return append(dst, byte(code))
	case 'u', 'U':
		code, _ := strconv.ParseUint(escape[1:], 16, 32)
		return utf8.AppendRune(dst, rune(code))
	}

	// The remaining escapes are octal.
	code, _ := strconv.ParseUint(escape, 8, 32)
	return append(dst, byte(code))
}
