package tables

import (
	"bytes"
	"fmt"
	"slices"
	"unicode/utf8"

	"kvsh/format"
	"kvsh/format/files/internal/codec"
)

// Package files calls these functions before it reads a table, mostly to choose the format. The
// window is the buffered start of the input. None of the functions consumes any of it.

// LooksLikeListing reports whether the window is exactly what list -v could print: lines of an
// escaped key, a tab and an escaped value, in ascending order of the keys. A Reader then guesses no
// header, but may still take a first row such as key<tab>value for a header. The result is false if
// the options contradict that reading.
func LooksLikeListing(j *codec.Job) bool {
	if j.Opt.SelectsFields() || (j.Opt.Header != "" && j.Opt.Header != "no") || (j.Opt.Separator != "" && j.Opt.Separator != "\t") {
		return false
	}

	r := row{separator: '\t', backslashes: true}
	var previous, reencoded []byte
	for line := range bytes.Lines(j.In.Window()) {
		_, isFinal, fault := r.split(line)
		if !isFinal && !j.In.EOF {
			// The window ends inside this line.
			break
		}
		if fault != nil || len(r.fields) != 2 || bytes.Compare(previous, r.fields[0]) >= 0 {
			return false
		}

		// Escape the fields again as list -v would. The result must be the original line.
		reencoded = append(format.AppendTSV(reencoded[:0], r.fields[0]), '\t')
		reencoded = append(format.AppendTSV(reencoded, r.fields[1]), '\n')
		isAsPrinted := bytes.Equal(reencoded, line) || escapesMore(line, reencoded)
		if !isAsPrinted && !isEscapedPair(line) {
			return false
		}
		previous = append(previous[:0], r.fields[0]...)
	}
	return previous != nil
}

// isEscapedPair reports whether line is a record that list -v has escaped so that it is not taken
// for a header, such as \x6bey<tab>value.
func isEscapedPair(line []byte) bool {
	if !bytes.HasPrefix(line, []byte(`\`)) {
		return false
	}
	r := row{dialect: exportDialect(TSV)}
	_, _, fault := r.split(line)
	return fault == nil && len(r.fields) == 2 && format.IsPairHeader(string(r.fields[0]), string(r.fields[1]))
}

// escapesMore reports whether line differs from ours, which is the same line as this release
// escapes it, only by writing more non-ASCII bytes as \xHH. Earlier releases do that for runes
// that do not print, and up to 1.10 for Unicode's spaces.
func escapesMore(line, ours []byte) bool {
	for _, c := range ours {
		rest, ok := bytes.CutPrefix(line, []byte{c})
		if !ok && c >= utf8.RuneSelf {
			rest, ok = bytes.CutPrefix(line, fmt.Appendf(nil, `\x%02x`, c))
		}
		if !ok {
			return false
		}
		line = rest
	}
	return len(line) == 0
}

// Detect reports whether the content or the options indicate a table, and whether tabs separate its
// fields. text is the window of j without a byte order mark.
func Detect(j *codec.Job, text []byte) (isTable, hasTabs bool) {
	// A table that is drawn with borders counts, so that the Reader can explain why it is refused.
	if tableBorder().Match(text) {
		return true, false
	}

	t := NewReader(j, Origin{})
	separator, err := t.detectSeparator()
	// If two separators tie, the input is a table all the same. Its Reader will report the error.
	isAmbiguous := err != nil
	hasTableOptions := j.Opt.Separator != "" || j.Opt.SelectsFields()
	hasColumns := func(quotes bool) bool { return t.sampleWith(dialect{separator: separator, quotes: quotes}).width > 1 }
	return isAmbiguous || hasTableOptions || hasColumns(false) || hasColumns(true), separator == '\t'
}

// DeclaresSeparator reports whether line is the line "sep=;" of a spreadsheet.
func DeclaresSeparator(line []byte) bool { return declaredSeparator(line) != noSeparator }

// IsQuoting reports whether name is a value of --quotes.
func IsQuoting(name string) bool {
	return slices.ContainsFunc(quotingStyles, func(q quotingStyle) bool { return q.name == name })
}
