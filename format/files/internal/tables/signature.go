package tables

import (
	"bytes"
	"slices"
	"strings"
	"unicode/utf8"

	"kvsh/format"
	"kvsh/format/files/internal/codec"
)

// The cell CORP\nancy has a line feed if kvsh has exported it, and a backslash if a spreadsheet has.
// A table that export --key writes has no header by which to tell. Import decodes plain escapes, as
// Miller, psql and mysql do; see hasOnlyPlainEscapes. The export signs the first line that needs
// more. It spells one character of that line as \xHH, which means the same to a reader of such
// escapes, but which other writers do not choose:
//
//	the line has                 unsigned    signed         which character
//	\t, \n, \r, \\ or a quote    AB\nc       AB\x0ac        the first of these
//	only other escapes           red\x1b[0m  \x72ed\x1b[0m  the first plain one of that cell
//
// If that cell has no plain character, the first of the line serves. The reader accepts a signature
// only if the whole line is exactly what an export would write, so bin\x64\release and b'\x00' are
// none.

// dependsOnTSVStyle reports whether lines of TSV have a backslash, or a cell that begins with a
// quote.
func dependsOnTSVStyle(lines []byte) bool {
	if bytes.IndexByte(lines, '\\') >= 0 || bytes.HasPrefix(lines, quoteMark) {
		return true
	}
	return bytes.Contains(lines, []byte("\t\"")) || bytes.Contains(lines, []byte("\n\""))
}

// mayBeLiteral matches the backslashes and quotes in TSV that may be literal text. It does not match
// an escape whose letter is unlikely to begin a word, as in "Main St\nOslo", or a line break within
// prose, as in "line one\nline two".
var mayBeLiteral = codec.LazyRegexp(
	`\\[^ntr\\]|` + // no escape that all readers know
		`\\[tr][a-z]|` + // src\test, corp\rob
		`\\n[a-z]\w*(?:[^\w ]|$)|` + // app\node_modules, docs\notes.txt
		`[A-Z]{2}\\n[a-z]|` + // CORP\nancy smith
		`(?:^|[\s$({])\\n[a-z]|` + // \nu + 1
		`(?:^|[\t\n])"|` + // a cell that begins with a quote
		`\r`, // a CR, which no export has
)

// hasOnlyPlainEscapes reports whether the backslashes in lines of TSV are very likely escapes.
func hasOnlyPlainEscapes(lines []byte) bool {
	return !mayBeLiteral().Match(lines) && !codec.HasWindowsPath(lines, false)
}

// isSigned reports whether the current row, which was split from line, is the signed header or
// record of a TSV export.
func (r *row) isSigned(line []byte) bool {
	if r.dialect != exportDialect(TSV) || !bytes.Contains(line, []byte(`\x`)) {
		return false
	}
	if bytes.Equal(line, signedLine(r.fields)) {
		return true
	}

	// The escapes that protect a column name, as in total\x20, are a signature by themselves.
	isHeader := bytes.Equal(line, joinTSV(escapeAll(r.fields, format.AppendTSVName)))
	return isHeader && !bytes.Equal(line, joinTSV(escapeAll(r.fields, format.AppendTSV)))
}

// signedLine returns the signed line of TSV for some cells.
func signedLine(cells [][]byte) []byte {
	fields := escapeAll(cells, format.AppendTSV)
	sign(fields)
	return joinTSV(fields)
}

func escapeAll(cells [][]byte, appendCell func(dst, cell []byte) []byte) (fields [][]byte) {
	for _, cell := range cells {
		fields = append(fields, appendCell(nil, cell))
	}
	return fields
}

func joinTSV(fields [][]byte) []byte { return append(bytes.Join(fields, []byte{'\t'}), '\n') }

// sign changes the spelling of the escaped fields of one line.
func sign(fields [][]byte) {
	if respellFirst(fields, isSpecial) {
		return
	}
	i := slices.IndexFunc(fields, dependsOnTSVStyle)
	if i >= 0 && (respellFirst(fields[i:i+1], isPlain) || respellFirst(fields, isPlain)) {
		return
	}

	// The line has nothing but escapes, or it is a record that is escaped only to tell it from the
	// header. One escape would be no proof there, because PostgreSQL writes the bytes "He" as \x4865.
	for i, field := range fields {
		cell, _ := appendUnescaped(nil, field)
		fields[i] = format.AppendHexEscapes(nil, cell)
	}
}

// isSpecial and isPlain classify a character by its spelling, and by its offset in an escaped field.
func isSpecial(spelling []byte, at int) bool {
	if spelling[0] == '\\' {
		return strings.IndexByte(`tnr\`, spelling[1]) >= 0
	}
	return spelling[0] == '"' && at == 0
}

func isPlain(spelling []byte, _ int) bool { return spelling[0] != '\\' }

// respellFirst writes the first character that matches in some escaped fields as \xHH. It reports
// whether there was one.
func respellFirst(fields [][]byte, matches func(spelling []byte, at int) bool) bool {
	for i, field := range fields {
		for at := 0; at < len(field); {
			spelling := firstCharacter(field[at:])
			end := at + len(spelling)
			if matches(spelling, at) {
				character, _ := appendUnescaped(nil, spelling)
				fields[i] = slices.Concat(field[:at], format.AppendHexEscapes(nil, character), field[end:])
				return true
			}
			at = end
		}
	}
	return false
}

// firstCharacter returns the escape or the rune at the start of an escaped field.
func firstCharacter(field []byte) []byte {
	switch {
	case bytes.HasPrefix(field, []byte(`\x`)):
		return field[:len(`\xHH`)]
	case field[0] == '\\':
		return field[:len(`\n`)]
	}
	_, size := utf8.DecodeRune(field)
	return field[:size]
}
