package files

import (
	"bufio"

	"kvsh/format"
)

// newCSV returns an encoder of CSV.
func newCSV(w *bufio.Writer, o ExportOptions) encoder { return newRows(w, format.CSV, o, false) }

// newSheet returns an encoder of CSV that spreadsheets do not reinterpret.
func newSheet(w *bufio.Writer, o ExportOptions) encoder { return newRows(w, format.CSV, o, true) }

// newTSV returns an encoder of TSV.
func newTSV(w *bufio.Writer, o ExportOptions) encoder { return newRows(w, format.TSV, o, false) }
