package tables

import (
	"slices"

	"kvsh/format"
	"kvsh/format/files/internal/codec"
	"kvsh/format/files/internal/notation"
)

// This file passes the cells of the current row to package notation, for --decimal and --dates.

// A notationPass maps each column of a table to its notation.Column in a survey.
type notationPass struct {
	survey  *notation.Columns
	columns []*notation.Column // nil for a column whose cells are neither surveyed nor converted
	rows    int                // how many have been surveyed
}

// columnsOf returns p.columns, with an entry for each column of the table.
func (t *Reader) columnsOf(p *notationPass) []*notation.Column {
	// A ragged table gains columns as it is read.
	for i := column(len(p.columns)); int(i) < len(t.cols.names); i++ {
		p.survey.NotePresent(t.cols.names[i])
		var c *notation.Column
		if t.isKeyColumn(i) || t.Opt.MakesObjects() || i == t.cols.value.plain || slices.Contains(t.cols.expiries, i) {
			c = p.survey.Named(t.cols.names[i], t.isKeyColumn(i))
		}
		p.columns = append(p.columns, c)
	}
	return p.columns
}

func (t *Reader) isKeyColumn(c column) bool {
	return c == t.cols.key.plain || slices.Contains(t.cols.keyParts, c)
}

// surveyRow adds the cells of the current row to a survey.
func (t *Reader) surveyRow(p *notationPass) {
	for i, c := range t.columnsOf(p) {
		if !t.isUnedited(i) {
			c.Observe(t.fields[i])
		}
	}
	p.rows++
}

// convertRow replaces the amounts and dates of the current row.
func (t *Reader) convertRow() {
	columns := t.columnsOf(&t.notations)
	convertsKey := false
	for i, c := range columns {
		convertsKey = convertsKey || (c != nil && t.isKeyColumn(column(i)))
	}
	if convertsKey {
		t.buf.unconvertedKey = append(t.buf.unconvertedKey[:0], t.currentKey()...)
	}

	cells := t.buf.convertedCells[:0]
	for i, c := range columns {
		if t.isUnedited(i) {
			continue
		}
		start := len(cells)
		var ok bool
		if cells, ok = c.Convert(cells, t.fields[i]); ok {
			t.fields[i] = cells[start:len(cells):len(cells)]
		}
	}
	t.buf.convertedCells = cells

	if convertsKey {
		t.Report.NoteConvertedKey(t.buf.unconvertedKey, t.currentKey())
	}
}

// currentKey returns the key of the current row, which must not be numbered.
func (t *Reader) currentKey() []byte {
	if t.cols.hasCompositeKey() {
		return t.joinKeyParts()
	}
	return t.cols.key.plain.cellIn(t.fields)
}

// warnOfThousands warns if the first rows suggest that the table needs --decimal, because no query could
// tell later that 13.400 is no fraction.
func (t *Reader) warnOfThousands() {
	if t.commaCheck.survey == nil {
		return
	}
	if name, ok := t.commaCheck.survey.MisreadColumn(); ok {
		t.Report.Warn(codec.Warning{Kind: codec.PossibleThousands, Text: "numbers like 1.200 in the column " + format.QuoteStart([]byte(name)) +
			" count as fractions, although other columns have decimal commas; --decimal , reads them as thousands"})
	}
}
