package tomlfile

import (
	"bytes"
	"iter"

	"kvsh/format/files/internal/codec"
)

// The library's parser holds a whole expression in memory, and one array can fill the file. So a
// text is measured by a scan that builds nothing. The scan checks no syntax: it needs to be right
// only up to the first error, where the parser stops.

// tokens yields the bytes of text, except for white space within a line. Of a string or a comment,
// it yields only the first byte.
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
			// A multi-line string may end with quotes of its own.
			return len(text) - len(bytes.TrimLeft(text[i:], string(quote)))
		}
	}
	return len(text)
}

// A position is the state of a scan between two tokens. The zero value is the start of a text.
type position struct {
	inValue  bool   // otherwise it is in a name or a header, or before one
	brackets []byte // the opening brackets of the arrays and inline tables around it
}

func (p *position) inArray() bool { return bytes.HasSuffix(p.brackets, []byte{'['}) }

// advance moves p past a token.
func (p *position) advance(token byte) {
	depth := len(p.brackets)
	switch token {
	case '=':
		p.inValue = true
	case ',':
		p.inValue = p.inArray()
	case '\n':
		p.inValue = p.inValue && depth > 0
	case '[', '{':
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
