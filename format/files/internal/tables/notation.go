package tables

import (
	"slices"

	"kvsh/format/files/internal/notation"
)

// This file passes the cells of the current row to package notation, for --decimal and --dates.

// notationColumns returns an entry for each column of the table, which is nil if its cells are
// neither surveyed nor converted.
func (t *Reader) notationColumns() []*notation.Column {
	// A ragged table gains columns as it is read.
	for i := column(len(t.buf.notations)); int(i) < len(t.cols.names); i++ {
		var c *notation.Column
		isKey := i == t.cols.key.plain || slices.Contains(t.cols.keyParts, i)
		if isKey || t.Opt.MakesObjects() || i == t.cols.value.plain || slices.Contains(t.cols.expiries, i) {
			c = t.Opt.Notations.Named(t.cols.names[i], isKey)
		}
		t.buf.notations = append(t.buf.notations, c)
	}
	return t.buf.notations
}

// surveyRow adds the cells of the current row to the survey, in place of emitting a record.
func (t *Reader) surveyRow() {
	for i, c := range t.notationColumns() {
		c.Observe(t.fields[i])
	}
	t.Out.HasRecords = true
}

// convertRow replaces the amounts and dates of the current row.
func (t *Reader) convertRow() {
	cells := t.buf.convertedCells[:0]
	for i, c := range t.notationColumns() {
		start := len(cells)
		var ok bool
		if cells, ok = c.Convert(cells, t.fields[i]); ok {
			t.fields[i] = cells[start:len(cells):len(cells)]
		}
	}
	t.buf.convertedCells = cells
}
