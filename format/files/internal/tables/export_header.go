package tables

import (
	"bytes"
	"slices"
	"strings"
)

// A table whose first line begins with the columns key, value and expires is taken for a kvsh
// export, whose dialect needs no detection:
//
//	key,value,expires              CSV
//	'key;value;expires             a sheet, exported with --separator ';'
//	"key"<tab>value<tab>expires    CSV, exported with --separator tab
//	key<tab>value<tab>expires      TSV

// exportHeader returns the start of the header of an export that begins like text, and the dialect
// of that export. header is nil if no export begins like text.
func exportHeader(text []byte) (header []byte, d dialect) {
	for _, firstName := range []string{`key`, `'key`, `"key"`, `"'key"`} {
		rest, ok := bytes.CutPrefix(text, []byte(firstName))
		if !ok || len(rest) == 0 {
			continue
		}

		separator, isQuoted := rest[0], strings.HasPrefix(firstName, `"`)
		if !IsExportSeparator(separator) || (isQuoted && separator != '\t') {
			break
		}
		d = dialect{separator: separator, quotes: true}
		if separator == '\t' && !isQuoted {
			d = exportDialect(TSV)
		}
		return slices.Concat([]byte(firstName), rest[:1], []byte("value"), rest[:1], []byte("expires")), d
	}
	return nil, dialect{}
}

// IsCSVExport reports whether text begins with the header of an export as CSV or as a sheet.
func IsCSVExport(text []byte) bool {
	_, d := exportHeader(text)
	return d.quotes && isExportHeader(text)
}

func isExportHeader(text []byte) bool {
	header, d := exportHeader(text)
	rest, ok := bytes.CutPrefix(text, header)
	if header == nil || !ok {
		return false
	}

	// With another separator, the text could also be the start of a key, as in key:value:expires2.
	isUsual := d.separator == ',' || d.separator == '\t'
	return isUsual || len(rest) == 0 || slices.Contains([]byte{d.separator, '\r', '\n'}, rest[0])
}

// isStartOfExportHeader reports whether line could be the header of an export that was cut off.
func isStartOfExportHeader(line []byte) bool {
	header, _ := exportHeader(line)
	return len(line) > 0 && (bytes.HasPrefix(header, line) || bytes.HasPrefix([]byte("key"), line))
}
