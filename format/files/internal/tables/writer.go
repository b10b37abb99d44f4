package tables

import (
	"bufio"
	"strings"
	"unicode"
	"unicode/utf8"

	"kvsh/format"
	"kvsh/format/files/internal/codec"
)

// IsExportSeparator reports whether CSV can be exported with c between its fields. Quotes,
// backslashes, line breaks, NUL and format.SheetMark mean something else to a reader, and a byte
// outside ASCII is not text. A letter is rather a slip, as when sh turns \t into t.
func IsExportSeparator(c byte) bool {
	isAlphanumeric := unicode.IsLetter(rune(c)) || unicode.IsDigit(rune(c))
	return c < utf8.RuneSelf && !isAlphanumeric && strings.IndexByte("\"\\\r\n\x00'", c) < 0
}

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
