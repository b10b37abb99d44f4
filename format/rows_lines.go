package format

import (
	"bytes"
	"fmt"
	"unicode"
	"unicode/utf8"

	"kvsh/format/words"
)

// This file writes the three modes that need no quoting, in which a separator follows each cell:
//
//	mode  after a cell             bytes of a cell
//	Raw   tab, or LF for the last  unchanged
//	TSV   tab, or LF for the last  with backslash escapes; see AppendTSV
//	NUL   NUL                      unchanged; a NUL among them is an error
//
// TSV with a header is meant to be imported again. It therefore gets a few more escapes, which keep
// an importer from trimming a name, skipping a row, or mistaking the file for one with CSV quoting.
// A listing of keys and values has no header, so its first row is escaped if it looks like one.

// lineRows is the encoder (see rows.go) of the modes Raw, TSV and NUL.
type lineRows struct {
	mode   Mode
	cols   []Column
	header bool // begin with the names of the columns; only for TSV
	hasRow bool // the first row has been encoded
}

// begin appends the header, if there is one.
func (e *lineRows) begin(dst []byte, _ [][]cell) []byte {
	if !e.header {
		return dst
	}

	for i, c := range e.cols {
		dst = AppendTSVName(dst, []byte(c.Name))
		dst = e.appendAfter(dst, i)
	}
	return dst
}

// appendAfter appends the separator that follows cell i of a row.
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
	// Only the first row changes e, because several goroutines may encode the later ones.
	if !e.hasRow {
		e.hasRow = true
		if e.passesForHeader(cells) {
			key := cells[0].b
			dst = append(AppendTSV(words.AppendEscapedByte(dst, key[0]), key[1:]), '\t')
			return append(AppendTSV(dst, cells[1].b), '\n'), nil
		}
	}

	for i := range cells {
		c := &cells[i]
		switch {
		case !c.isBytes():
			dst = c.appendPlain(dst)
		case c.absent:
		case e.header && len(c.b) > 0 && ((i == 0 && looksLikeHeader(e.cols, cells)) || looksQuoted(c.b)):
			// Escape the first byte, so that the row is not taken for a repeated header, nor the
			// cell for a quoted one.
			dst = AppendTSV(AppendHexEscapes(dst, c.b[:1]), c.b[1:])
		case e.header && len(cells) == 1 && len(bytes.TrimSpace(c.b)) == 0:
			// An importer would skip a line of only spaces.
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

// passesForHeader reports whether an importer would drop the first row of a listing as a header.
func (e *lineRows) passesForHeader(cells []cell) bool {
	const maxNameSize = 256 // spares copying a large value
	isListing := e.mode == TSV && !e.header && len(cells) == 2 && e.cols[0].Name == "key" && e.cols[1].Name == "value"
	if !isListing || !cells[0].isBytes() || !cells[1].isBytes() || len(cells[1].b) > maxNameSize {
		return false
	}
	return IsPairHeader(string(cells[0].b), string(cells[1].b))
}

// looksQuoted reports whether a cell is written like "a ""b""", which would make an importer conclude that the table
// uses CSV quoting.
func looksQuoted(b []byte) bool { return b[0] == '"' && bytes.Contains(b[1:], []byte(`""`)) }

// AppendTSV appends b as a field of TSV, which is text on one line. It writes \t, \n, \r, \0 and \\
// for those bytes. It writes \xHH for bytes that are not UTF-8, for each byte of the other runes in
// isEscapedInTSV, and for a byte order mark at the start of b, which a reader would strip from the
// first field of a file.
func AppendTSV(dst, b []byte) []byte {
	const byteOrderMark = "\ufeff"
	if rest, ok := bytes.CutPrefix(b, []byte(byteOrderMark)); ok {
		dst, b = AppendHexEscapes(dst, []byte(byteOrderMark)), rest
	}

	return words.Escape(dst, b, 0, '\\', func(dst, character []byte) []byte {
		r, size := utf8.DecodeRune(character)
		if size > 1 && !isEscapedInTSV(r) {
			return append(dst, character...)
		}
		return appendEscapedBytes(dst, character)
	})
}

// isEscapedInTSV reports whether r is a control, ends a line, or changes the direction of the text
// that follows. The ranges are spelled out so that the output does not change with Go's version of
// Unicode.
func isEscapedInTSV(r rune) bool {
	isControl := r < ' ' || (0x7f <= r && r <= 0x9f)
	isLineSeparator := r == 0x2028 || r == 0x2029
	isBidirectional := (0x202a <= r && r <= 0x202e) || (0x2066 <= r && r <= 0x2069)
	return isControl || isLineSeparator || isBidirectional
}

// AppendTSVName is like AppendTSV for the name of a column.
func AppendTSVName(dst, name []byte) []byte {
	field := AppendTSV(nil, name)
	if len(bytes.TrimSpace(field)) < len(field) {
		// An importer would trim the spaces around the name.
		field = escapeSpaces(field)
	}
	if bytes.HasPrefix(field, []byte{'"'}) {
		// An importer would conclude that every cell of the table is quoted.
		dst, field = AppendHexEscapes(dst, field[:1]), field[1:]
	}
	return append(dst, field...)
}

// AppendHexEscapes appends each byte of b as \xHH.
func AppendHexEscapes(dst, b []byte) []byte {
	for _, c := range b {
		dst = fmt.Appendf(dst, `\x%02x`, c)
	}
	return dst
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

// QuoteStart quotes the first 64 bytes of b, to identify a key or value in a message. An ellipsis
// follows if b is longer.
func QuoteStart(b []byte) string {
	const most = 64
	if len(b) <= most {
		return Quote(b)
	}
	return Quote(b[:most]) + "…"
}
