package files

import (
	"bufio"

	"kvsh/format"
	"kvsh/format/files/internal/codec"
)

// newCSV returns an encoder of CSV.
func newCSV(w *bufio.Writer, o ExportOptions) codec.Encoder {
	return codec.NewRows(w, format.CSV, o, false)
}

// newSheet returns an encoder of CSV that spreadsheets do not reinterpret.
func newSheet(w *bufio.Writer, o ExportOptions) codec.Encoder {
	return codec.NewRows(w, format.CSV, o, true)
}

// newTSV returns an encoder of TSV.
func newTSV(w *bufio.Writer, o ExportOptions) codec.Encoder {
	return codec.NewRows(w, format.TSV, o, false)
}
