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

// NewSheet returns an encoder of CSV that spreadsheets do not reinterpret.
func NewSheet(w *bufio.Writer, o codec.ExportOptions) codec.Encoder {
	return codec.NewRows(w, format.CSV, o, true)
}

// NewTSV returns an encoder of TSV.
func NewTSV(w *bufio.Writer, o codec.ExportOptions) codec.Encoder {
	return codec.NewRows(w, format.TSV, o, false)
}
