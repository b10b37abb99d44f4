package format

import (
	"encoding/json"
	"fmt"
	"io"

	"kvsh/format/field"
)

// WriteResult writes a result of one row, or its text in the modes without columns.
func WriteResult(w io.Writer, o Options, text string, columns []Column, cells ...any) error {
	if o.HasColumns() {
		return WriteRow(w, o, columns, cells...)
	}
	_, err := fmt.Fprintln(w, text)
	return err
}

// WriteNumber writes a result that is a single number.
func WriteNumber(w io.Writer, o Options, name string, n int64) error {
	switch o.Mode {
	case Auto, Raw, Pretty:
		_, err := fmt.Fprintln(w, n)
		return err
	}
	return WriteRow(w, o, []Column{{Name: name, Kind: Int}}, n)
}

// WriteReport writes a result that is a struct with JSON tags. The JSON modes write it as one object on one line. The
// other modes with columns write a row with the name and the value of each field. The rest call writeText.
func WriteReport(w io.Writer, o Options, report any, writeText func() error) error {
	if !o.HasColumns() {
		return writeText()
	}

	object, err := json.Marshal(report)
	if err != nil {
		return err
	}
	if o.NamesCells() {
		_, err := w.Write(append(object, '\n'))
		return err
	}

	var columns []Column
	var cells []any
	field.Members(object, func(quotedName, value []byte) {
		name := field.Value{Kind: field.String, Raw: quotedName}.Text()
		columns = append(columns, Column{Name: string(name), Kind: Field})
		cells = append(cells, field.Value{Kind: field.KindOf(value[0]), Raw: value})
	})

	if o.Mode == Vertical { // it already puts each field on a line
		return WriteRow(w, o, columns, cells...)
	}
	rows := NewRows(w, o, Column{Name: "name", Kind: Text}, Column{Name: "value", Kind: Field})
	for i, c := range columns {
		_ = rows.Row(c.Name, cells[i]) // Close returns the first error
	}
	return rows.Close()
}

// A Tally says how much of some rows people were shown.
type Tally struct {
	Rows          int64
	Columns       int
	HiddenColumns int  // the columns that did not fit
	Shortened     bool // a cell did not fit

	knowsVertical bool // as in Options
}

// Omissions returns what is missing from the screen and how to see it, or "".
func (t Tally) Omissions() string {
	var missing, advice string
	switch {
	case t.HiddenColumns > 0:
		missing, advice = fmt.Sprintf("%d of %d columns", t.Columns-t.HiddenColumns, t.Columns), "; -m vertical shows all"
	case t.Shortened:
		missing, advice = "shortened to fit", "; -m vertical shows everything"
	}
	if t.knowsVertical {
		return missing
	}
	return missing + advice
}
