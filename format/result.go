package format

import (
	"encoding/json"
	"fmt"
	"io"

	"kvsh/format/field"
)

// The functions here write a command's single result, such as a count or a status report. The
// result is plain text by default, but becomes a row with named columns if the user asks for a mode
// such as JSON or CSV.

// WriteResult writes the cells as one row if the mode has named columns. Otherwise it writes text
// and a line feed.
func WriteResult(w io.Writer, o Options, text string, columns []Column, cells ...any) error {
	if o.HasColumns() {
		return WriteRow(w, o, columns, cells...)
	}
	_, err := fmt.Fprintln(w, text)
	return err
}

// WriteNumber writes a result that is a single number. name is its column in the modes that show
// one.
func WriteNumber(w io.Writer, o Options, name string, n int64) error {
	switch o.Mode {
	case Auto, Raw, Pretty:
		_, err := fmt.Fprintln(w, n)
		return err
	}
	return WriteRow(w, o, []Column{{Name: name, Kind: Int}}, n)
}

// WriteReport writes a result that is a struct with JSON tags. The JSON modes write it as one
// object on one line. The other modes with columns write one row for each field, with its name and
// its value. In the remaining modes, WriteReport calls writeText.
func WriteReport(w io.Writer, o Options, report any, writeText func() error) error {
	if !o.HasColumns() {
		return writeText()
	}

	object, err := json.Marshal(report)
	if err != nil {
		return err
	}
	if o.NamesCells() {
		_, err := w.Write(append(AppendEmbedded(nil, object), '\n'))
		return err
	}

	// Take the fields from the JSON, so that every mode shows the same names in the same order.
	var columns []Column
	var cells []any
	field.Members(object, func(quotedName, value []byte) {
		name := field.Value{Kind: field.String, Raw: quotedName}.Text()
		columns = append(columns, Column{Name: string(name), Kind: Field})
		cells = append(cells, field.Value{Kind: field.KindOf(value[0]), Raw: value})
	})

	// Mode Vertical puts each cell on a line with its name, so a single row is enough.
	if o.Mode == Vertical {
		return WriteRow(w, o, columns, cells...)
	}
	rows := NewRows(w, o, Column{Name: "name", Kind: Text}, Column{Name: "value", Kind: Field})
	for i, c := range columns {
		_ = rows.Row(c.Name, cells[i]) // Close returns the first error
	}
	return rows.Close()
}

// A Tally says how many rows and columns a table for people had, and what did not fit the terminal.
type Tally struct {
	Rows          int64
	Columns       int  // including the hidden columns
	HiddenColumns int  // the columns that did not fit
	Shortened     bool // a cell did not fit

	knowsVertical bool // Options.KnowsVertical
}

// Omissions returns a note such as "3 of 8 columns; -m vertical shows all". It returns "" if
// nothing was left out.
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
