package tables

import (
	"bytes"
	"iter"
	"slices"
	"strings"
	"unicode/utf8"

	"kvsh/format/files/internal/codec"
)

// This file judges whether a row is a header or a record, by comparing each of its cells with the
// cells below it. Each column may cast a vote:
//
//	top cell    cells below          vote
//	price       1.50, 0.90           header: text above numbers
//	17          anything             record: a number is no column name
//	1990-01-31  1985-06-01           record: the same pattern of digits and punctuation
//	Ann         Bob, Eve             none: words can be either

// A shape is the pattern of a cell, in which each run of letters is "a" and each run of digits is
// "0". For example, "AB-123" has the shape "a-0". A column name usually has a different shape from
// the cells below it, and a record does not.
type shape string

const (
	emptyShape shape = ""

	// numberShape is the shape of a number that isDecimal accepts, other than a year.
	numberShape shape = "0"

	// yearShape is the shape of the numbers 1800 to 2199. A year may be a column name, unlike other
	// numbers.
	yearShape shape = "2000"
)

// maxShapedSize is how many bytes at the start of a cell determine its shape.
const maxShapedSize = 64

// A rowVerdict says whether a row is a record or a header.
type rowVerdict uint8

const (
	likelyRecord rowVerdict = iota
	likelyHeader
	obviousHeader // a header that has a name above a column of figures
)

// judgeRow decides whether the row at offset at in the window (the buffered input) is a record or a
// header. The majority of votes decides, and a tie makes the row a record.
//
// If no column votes, the row is a header, with one exception. In two columns of TSV that may be keys
// and values, it is a record unless its first cell is a name such as id.
func (t *Reader) judgeRow(at int) rowVerdict {
	shapes, firstCell := t.sampleShapes(at)

	// minBelow is the number of cells that a column needs below the row to vote for a header. Two
	// settings can easily be one string and one number, so a narrow table needs more evidence.
	minBelow := 1
	if len(shapes) <= 2 {
		minBelow = 2
	}

	forRecord, forHeader := 0, 0
	headerVerdict := likelyHeader
	for _, col := range shapes {
		hasEvidence := len(col.below) >= minBelow
		switch {
		case col.startsLikeRecord():
			forRecord++
		case hasEvidence && col.hasNameAboveNumbers():
			forHeader++
		}
		if hasEvidence && col.hasTitleAboveFigures() {
			headerVerdict = obviousHeader
		}
	}

	isRecord := forRecord >= forHeader
	if forRecord+forHeader == 0 {
		isTwoColumnTSV := len(shapes) == 2 && t.separator == '\t' && !t.Opt.SelectsFields()
		mayBePairs := isTwoColumnTSV && (t.mayBeReorderedListing() || t.hasSiblingKey(firstCell, at))
		isRecord = mayBePairs && !codec.IsIDName(firstCell)
	}
	if isRecord {
		return likelyRecord
	}
	return headerVerdict
}

// mayBeReorderedListing reports whether the table may be output of list -v that is not sorted by
// key. Its cells cannot distinguish such a listing from a table with a header. So the input counts
// as a table if it has a name such as a.tsv, or CRs in its line endings. A query cannot ask the
// user, so it keeps the first row; see Report.PossibleColumns.
func (t *Reader) mayBeReorderedListing() bool {
	hasCR := t.EndsInCR || bytes.Contains(t.sampleText(), []byte("\r\n"))
	return t.Opt.IsQueried || (!t.IsNamedTable && !hasCR)
}

// hasSiblingKey reports whether a line below the row at offset at begins with the same prefix as key,
// as db_host does for db_user. A key such as sample_id or sample_name is more likely a column name.
func (t *Reader) hasSiblingKey(key string, at int) bool {
	const separators = "_-.:/"
	end, lastWord := strings.IndexAny(key, separators), key[strings.LastIndexAny(key, separators)+1:]
	if end <= 0 || codec.IsIDName(lastWord) || strings.EqualFold(lastWord, "name") {
		return false
	}
	below := t.In.Window()[at:]
	return bytes.Contains(below[:min(len(below), sampleSize)], []byte("\n"+key[:end+1]))
}

// columnShapes are the shapes in one column of a sample.
type columnShapes struct {
	top   shape   // the cell in the row that is being judged
	below []shape // the non-empty cells in the following rows
}

// sampleShapes returns the shapes in each column of the row at offset at in the window, and the
// first cell of that row.
func (t *Reader) sampleShapes(at int) (shapes []columnShapes, firstCell string) {
	for fields := range t.rowsIn(t.In.Window()[at:], SampleRows) {
		isTop := shapes == nil
		if isTop {
			shapes = make([]columnShapes, len(fields))
			firstCell = string(fields[0])
		}
		for i := range min(len(shapes), len(fields)) {
			s := shapeOf(bytes.TrimSpace(fields[i]))
			if isTop {
				shapes[i].top = s
			} else if s != emptyShape {
				shapes[i].below = append(shapes[i].below, s)
			}
		}
	}
	return shapes, firstCell
}

// rowsIn yields the fields of up to limit rows of text. It stops at a malformed row. The fields are
// valid only until the next iteration.
func (t *Reader) rowsIn(text []byte, limit int) iter.Seq[[][]byte] {
	return func(yield func([][]byte) bool) {
		r := row{dialect: t.dialect}
		for rows := 0; rows < limit && len(text) > 0; rows++ {
			n, _, fault := r.split(text)
			if fault != nil || !yield(r.fields) {
				return
			}
			text = text[n:]
		}
	}
}

// startsLikeRecord reports whether the top cell is a number, or has the same pattern of digits and
// punctuation as a cell below.
func (c columnShapes) startsLikeRecord() bool {
	switch c.top {
	case numberShape:
		return true
	case yearShape:
		// A year above other numbers counts as a column name, which is common in statistics.
		return c.hasOnlyBelow(yearShape)
	}
	return !c.top.isWords() && slices.Contains(c.below, c.top)
}

func (c columnShapes) hasNameAboveNumbers() bool {
	return c.top != emptyShape && c.hasOnlyBelow(numberShape, yearShape)
}

func (c columnShapes) hasOnlyBelow(allowed ...shape) bool {
	for _, s := range c.below {
		if !slices.Contains(allowed, s) {
			return false
		}
	}
	return true
}

// hasTitleAboveFigures reports whether most cells below have digits, and the top cell is a
// different kind of text.
func (c columnShapes) hasTitleAboveFigures() bool {
	figures := 0
	for _, s := range c.below {
		if s.hasDigits() {
			figures++
		}
	}

	areMostlyFigures := 2*figures > len(c.below)
	standsOut := c.top.isWords() || !slices.Contains(c.below, c.top)
	return areMostlyFigures && c.top.hasLetters() && standsOut
}

func shapeOf(text []byte) shape {
	switch {
	case isYear(text):
		return yearShape
	case isDecimal(text):
		return numberShape
	}

	var pattern strings.Builder
	var previous byte
	for _, c := range text[:min(len(text), maxShapedSize)] {
		switch {
		case '0' <= c && c <= '9':
			c = '0'
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', c >= utf8.RuneSelf:
			c = 'a'
		}
		continuesRun := c == previous && (c == 'a' || c == '0')
		if !continuesRun {
			pattern.WriteByte(c)
		}
		previous = c
	}
	return shape(pattern.String())
}

func (s shape) hasDigits() bool  { return strings.Contains(string(s), "0") }
func (s shape) hasLetters() bool { return strings.Contains(string(s), "a") }

// isWords reports whether s has nothing but letters, underscores and spaces.
func (s shape) isWords() bool { return strings.Trim(string(s), "a_ ") == "" }

// isNumber reports whether a cell is a number other than a year.
func isNumber(cell string) bool { return shapeOf([]byte(cell)) == numberShape }

// maxDecimalSize is the length in bytes beyond which a run of digits is a code, and not a number.
const maxDecimalSize = 18

// isDecimal reports whether text is digits with an optional sign, and at most one point or comma.
func isDecimal(text []byte) bool {
	unsigned := text
	if bytes.IndexAny(text, "+-") == 0 {
		unsigned = text[1:]
	}
	mark := string(bytes.Trim(unsigned, decimalDigits))
	hasDigit := len(mark) < len(unsigned)
	return len(text) <= maxDecimalSize && hasDigit && (mark == "" || mark == "." || mark == ",")
}

// isYear reports whether text is one of the numbers 1800 to 2199.
func isYear(text []byte) bool {
	hasFourDigits := len(text) == 4 && len(bytes.Trim(text, decimalDigits)) == 0
	return hasFourDigits && "1800" <= string(text) && string(text) < "2200"
}

const decimalDigits = "0123456789"
