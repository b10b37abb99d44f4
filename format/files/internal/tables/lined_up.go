package tables

import (
	"bytes"
	"cmp"
	"slices"
	"unicode/utf8"

	"kvsh/format"
)

// A table is lined up if spaces around its cells put the separators below each other:
//
//	name    , state   , size
//	fig     , open    ,   12
//	apricot , "a, b " ,    7
//
// Those spaces are not data, and a dialect with trimsSpaces drops them. In any other table, spaces
// are data, as RFC 4180 says. A CSV export is never lined up, because it quotes each cell that has a
// space at an end.

// trimmingDialect returns the dialect of a table that is lined up at separator.
func (t *Reader) trimmingDialect(separator byte) dialect {
	d := dialect{separator: separator, skipSpaces: true, trimsSpaces: true}
	return d.withQuoting(cmp.Or(t.Opt.Quotes, styleDouble))
}

// isLinedUp reports whether the sample is lined up at separator. Its top row is the first of full
// width, which is normally the header. Most rows below must line up with it. The others may have a
// cell that is too long for its column, as printf leaves it.
func (t *Reader) isLinedUp(separator byte) bool {
	if separator == ' ' {
		return false
	}
	rows := t.rawRows(t.trimmingDialect(separator))
	if len(rows) < 2 {
		return false
	}
	top, below := rows[0], rows[1:]

	// kvsh's TSV leaves the spaces of a cell as they are, and escapes only those around a column
	// name. So with tabs, only a padded header shows that the spaces are not data.
	hasHeader := t.Opt.SelectsFields() && t.headerMode != headerAbsent
	if separator == '\t' && !(hasHeader && slices.ContainsFunc(top, hasOuterSpace)) {
		return false
	}

	// linesUp reports whether the first n columns line up, and spaces have a part in that. A single
	// row can fit an unpadded header by chance.
	linesUp := func(n int) bool {
		count, hasPaddedRow := 0, false
		for _, cells := range below {
			if slices.EqualFunc(cells[:n], top[:n], areEquallyWide) {
				count++
				hasPaddedRow = hasPaddedRow || slices.ContainsFunc(cells[:n], hasOuterSpace)
			}
		}
		isPadded := slices.ContainsFunc(top[:n], hasOuterSpace) || (hasPaddedRow && count > 1)
		return isPadded && 2*count > len(below)
	}
	// The last column is often not filled up to its width.
	return linesUp(len(top)-1) || (hasOuterSpace(top[len(top)-1]) && linesUp(len(top)))
}

// rawRows returns the rows of the sample that have the most common number of cells, if that is more
// than one. The cells keep their quotes and spaces.
func (t *Reader) rawRows(d dialect) (rows [][][]byte) {
	s := t.sampleWith(d)
	if s.regularity() == 0 {
		return nil
	}

	r := row{dialect: d}
	for text := t.In.Window(); len(rows) < s.regularRows; {
		n, _, _ := r.split(text)
		line := bytes.TrimRight(text[:n], "\r\n")
		text = text[n:]
		if len(r.fields) != s.width || isBlank(r.fields) {
			continue
		}

		cells := make([][]byte, s.width)
		for i := s.width - 1; i > 0; i-- {
			at := bytes.LastIndexByte(line[:min(r.starts[i], len(line))], d.separator)
			line, cells[i] = line[:at], line[at+1:]
		}
		cells[0] = line
		rows = append(rows, cells)
	}
	return rows
}

func hasOuterSpace(cell []byte) bool { return len(bytes.Trim(cell, " ")) < len(cell) }

// areEquallyWide reports whether two cells have the same width by one of the measures with which
// programs pad: bytes (C's printf), characters (Python's ljust) or the screen (column).
func areEquallyWide(a, b []byte) bool {
	return len(a) == len(b) || utf8.RuneCount(a) == utf8.RuneCount(b) || format.Width(string(a)) == format.Width(string(b))
}
