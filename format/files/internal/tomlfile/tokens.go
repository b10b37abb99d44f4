package tomlfile

import (
	"bytes"
	"iter"

	"kvsh/format/files/internal/codec"
)

// This file scans TOML without building anything, so that countItems can measure a text before it
// is parsed. The parser of go-toml cannot do that job, because it holds a whole expression in
// memory, and one array can fill the file.
//
// The scan checks no syntax. It needs to be right only up to the first error, where the parser
// stops.

// tokens yields the bytes of text, except for white space within a line. A string or a comment is
// one token, represented by its first byte. For example, the line a = "x" # note yields a, =, " and
// #.
func tokens(text []byte) iter.Seq[byte] {
	return func(yield func(byte) bool) {
		for rest := text; len(rest) > 0; rest = rest[tokenLength(rest):] {
			isSpace := rest[0] == ' ' || rest[0] == '\t' || rest[0] == '\r'
			if !isSpace && !yield(rest[0]) {
				return
			}
		}
	}
}

func isQuote(c byte) bool { return c == '"' || c == '\'' }

func tokenLength(text []byte) int {
	switch {
	case isQuote(text[0]):
		return stringLength(text)
	case text[0] == '#':
		comment, _, _ := bytes.Cut(text, codec.LineFeed)
		return len(comment)
	}
	return 1
}

// stringLength returns the length of the string that text begins with, including its quotes.
func stringLength(text []byte) int {
	quote, delimiter := text[0], text[:1]
	if bytes.HasPrefix(text, []byte{quote, quote, quote}) {
		delimiter = text[:3]
	}
	for i := len(delimiter); i < len(text); i++ {
		switch {
		case text[i] == '\\' && quote == '"':
			i++
		case bytes.HasPrefix(text[i:], delimiter):
			// A multi-line string may end with quotes of its own, as in """a"""", so skip them all.
			return len(text) - len(bytes.TrimLeft(text[i:], string(quote)))
		}
	}
	return len(text)
}

// A position tells whether a scan is in a name or in a value. It is the state between two tokens,
// and its zero value is the start of a text.
type position struct {
	inValue  bool   // false in a name or a table header, or before one
	brackets []byte // the opening brackets of the enclosing arrays and inline tables
}

func (p *position) inArray() bool { return bytes.HasSuffix(p.brackets, []byte{'['}) }

// advance moves p past a token.
func (p *position) advance(token byte) {
	depth := len(p.brackets)
	switch token {
	case '=':
		p.inValue = true
	case ',':
		// A value follows in an array, but a name follows in an inline table.
		p.inValue = p.inArray()
	case '\n':
		// A line feed ends a value, unless a bracket is still open.
		p.inValue = p.inValue && depth > 0
	case '[', '{':
		// Outside a value, a bracket belongs to a table header, and is not tracked.
		if p.inValue {
			p.brackets = append(p.brackets, token)
			p.inValue = p.inArray()
		}
	case ']', '}':
		if depth > 0 {
			p.brackets = p.brackets[:depth-1]
			p.inValue = true
		}
	}
}
