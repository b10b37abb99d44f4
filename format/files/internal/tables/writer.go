package tables

import (
	"bufio"

	"kvsh/format"
	"kvsh/format/files/internal/codec"
)

// NewCSV returns an encoder of CSV.
func NewCSV(w *bufio.Writer, o codec.ExportOptions) codec.Encoder {
	return codec.NewRows(w, format.CSV, o, false)
}

// NewSheet returns an encoder of CSV for spreadsheets. It puts format.SheetMark before each cell
// that a spreadsheet might otherwise convert to a number, a date or a formula.
func NewSheet(w *bufio.Writer, o codec.ExportOptions) codec.Encoder {
	return codec.NewRows(w, format.CSV, o, true)
}

// NewTSV returns an encoder of TSV.
func NewTSV(w *bufio.Writer, o codec.ExportOptions) codec.Encoder {
	return codec.NewRows(w, format.TSV, o, false)
}
