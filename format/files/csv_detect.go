package files

import (
	"bytes"

	"kvsh/format"
)

// looksLikeListing reports whether the input is exactly what list -v could print: lines of an escaped key, a tab and an
// escaped value, in the order of the keys. Such an input has no header, whatever its keys and values look like.
func (m *Importer) looksLikeListing() bool {
	if m.selectsFields() || (m.Header != "" && m.Header != "no") || (m.Separator != "" && m.Separator != "\t") {
		return false
	}
	r := row{dialect: dialect{separator: '\t', backslashes: true}}
	var previous, reencoded []byte
	for line := range bytes.Lines(m.window()) {
		_, ended, fault := r.split(line)
		if !ended && !m.eof {
			break
		}
		if fault != "" || len(r.fields) != 2 || bytes.Compare(previous, r.fields[0]) >= 0 {
			return false
		}
		reencoded = append(format.AppendTSV(reencoded[:0], r.fields[0]), '\t')
		reencoded = append(format.AppendTSV(reencoded, r.fields[1]), '\n')
		if !bytes.Equal(reencoded, line) {
			return false
		}
		previous = append(previous[:0], r.fields[0]...)
	}
	return previous != nil
}

// detectTable returns CSV or TSV if the content or the options indicate a table, and Unknown otherwise.
func (m *Importer) detectTable(text []byte, found traits) Format {
	if tableBorder().Match(text) {
		return CSV
	}
	t := &csvReader{Importer: m, traits: found}
	isAmbiguous := t.chooseSeparator() != nil // it is a table all the same, and its reader reports the error
	hasTableOptions := m.Separator != "" || m.selectsFields()
	hasColumns := func(quotes bool) bool { return t.sampleWith(dialect{separator: t.separator, quotes: quotes}).width > 1 }
	isTable := isAmbiguous || hasTableOptions || hasColumns(false) || hasColumns(true)
	switch {
	case !isTable:
		return Unknown
	case t.separator == '\t':
		return TSV
	}
	return CSV
}
