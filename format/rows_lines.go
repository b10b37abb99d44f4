package format

import (
	"bytes"
	"fmt"
	"unicode"
	"unicode/utf8"

	"kvsh/repl/words"
)

// lineRows are the modes in which a row is its cells with something after each: raw, TSV and NUL.
type lineRows struct {
	mode   Mode
	cols   []Column
	header bool
}

func (e *lineRows) begin(dst []byte, _ [][]cell) []byte {
	if !e.header {
		return dst
	}
	for i, c := range e.cols {
		name := AppendTSV(nil, []byte(c.Name))
		if len(bytes.TrimSpace(name)) < len(name) { // readers trim the blanks around a name
			name = escapeSpaces(name)
		}
		if bytes.HasPrefix(name, []byte{'"'}) { // readers take this for a table in which every cell is quoted
			name = append([]byte(`\x22`), name[1:]...)
		}
		dst = append(dst, name...)
		dst = e.appendAfter(dst, i)
	}
	return dst
}

// appendAfter appends what stands after cell i of a row.
func (e *lineRows) appendAfter(dst []byte, i int) []byte {
	switch {
	case e.mode == NUL:
		return append(dst, 0)
	case i < len(e.cols)-1:
		return append(dst, '\t')
	}
	return append(dst, '\n')
}

func (e *lineRows) row(dst []byte, cells []cell) ([]byte, error) {
	for i := range cells {
		c := &cells[i]
		switch {
		case !c.isBytes():
			dst = c.appendPlain(dst)
		case c.absent:
		case e.header && len(c.b) > 0 && ((i == 0 && looksLikeHeader(e.cols, cells)) || looksQuoted(c.b)):
			dst = AppendTSV(fmt.Appendf(dst, `\x%02x`, c.b[0]), c.b[1:])
		case e.header && len(cells) == 1 && len(bytes.TrimSpace(c.b)) == 0: // readers skip a blank line
			dst = append(dst, escapeSpaces(AppendTSV(nil, c.b))...)
		case e.mode == TSV:
			dst = AppendTSV(dst, c.b)
		case e.mode == NUL && bytes.IndexByte(c.b, 0) >= 0:
			return dst, fmt.Errorf("%s %s %w", e.cols[i].Name, QuoteStart(c.b), ErrNUL)
		default:
			dst = append(dst, c.b...)
		}
		dst = e.appendAfter(dst, i)
	}
	return dst, nil
}

// looksQuoted reports whether a cell is written like "a ""b""", which would make an importer conclude that the table
// uses CSV quoting.
func looksQuoted(b []byte) bool { return b[0] == '"' && bytes.Contains(b[1:], []byte(`""`)) }

// AppendTSV appends a field of TSV: \t \n \r \0 and \\ for those bytes, and \xHH for other controls,
// bytes that are not UTF-8, and each byte of a rune that does not print. Unicode's spaces, such as
// the no-break space, stay as they are. What is left is clean text on one line.
func AppendTSV(dst, b []byte) []byte {
	return words.Escape(dst, b, 0, '\\', func(dst, character []byte) []byte {
		r, _ := utf8.DecodeRune(character)
		if isSpace(r) {
			return append(dst, character...)
		}
		return appendEscapedBytes(dst, character)
	})
}

// isSpace reports whether r is a space of any width. A tab or a line separator is not.
func isSpace(r rune) bool { return r == ' ' || (r >= utf8.RuneSelf && unicode.Is(unicode.Zs, r)) }

func appendEscapedBytes(dst, b []byte) []byte {
	for _, c := range b {
		dst = words.AppendEscapedByte(dst, c)
	}
	return dst
}

// escapeSpaces returns a field of TSV with its spaces escaped too.
func escapeSpaces(field []byte) (escaped []byte) {
	for _, r := range string(field) {
		if isSpace(r) {
			escaped = appendEscapedBytes(escaped, []byte(string(r)))
		} else {
			escaped = utf8.AppendRune(escaped, r)
		}
	}
	return escaped
}

// QuoteStart quotes b for a message, which names a thing and need not hold all of it.
func QuoteStart(b []byte) string {
	const most = 64
	if len(b) <= most {
		return Quote(b)
	}
	return Quote(b[:most]) + "…"
}
