package files

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// How a table is written is found out from its beginning. Each way in which it could be written is
// tried, and those that give rows of different lengths are dropped. If two are left that give different
// fields, only a person can tell.

// sampleSize is how much of a table is looked at, in bytes, and sampleRows the most rows.
const (
	sampleSize = 64 << 10
	sampleRows = 200
)

// A sample is what a dialect makes of the beginning of a table.
type sample struct {
	dialect
	rows, even int  // rows, and how many of them have the usual width
	width      int  // the usual number of fields
	isSure     bool // no other dialect writes such fields: \N for no value, or "a ""b"""
	fault      string
}

// escaped finds backslashes that no path has, so they are escapes: doubled ones inside a field, and a line feed after a comma
// or another escape. JSON, which inJSON finds, has such ones itself.
var (
	escaped = pattern(`[^\t]\\\\|[,;!?)]\\n|\\[nrt]\\[nrt]`)
	inJSON  = pattern(`\t[{[]`)
)

// pattern returns a regular expression that is compiled at its first use: each start of the program would pay for it.
func pattern(text string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(text) })
}

// try tries a dialect.
func (t *table) try(d dialect) sample {
	s, r := sample{dialect: d}, row{dialect: d}
	widths := map[int]int{}
	for text := t.window(); len(text) > 0 && s.rows < sampleRows; {
		n, ended, fault := r.split(text)
		if !ended && !t.eof {
			break // the window has not all of this row
		}
		if s.fault = fault; fault != "" {
			break
		}
		line := text[:n]
		if text = text[n:]; isBlank(r.fields) {
			continue
		}
		s.rows++
		widths[len(r.fields)]++
		s.isSure = s.isSure || !r.slashes && len(r.changed) > 0 || slices.ContainsFunc(r.fields, func(b []byte) bool { return b == nil }) ||
			r.slashes && r.separator == '\t' && escaped().Match(line) && !inJSON().Match(line)
	}
	for width, count := range widths {
		if count > s.even || count == s.even && width > s.width {
			s.even, s.width = count, width
		}
	}
	return s
}

// share is how many of the rows have the usual width. A table with one column may be anything.
func (s sample) share() float64 {
	if s.width < 2 || s.fault != "" {
		return 0
	}
	return float64(s.even) / float64(s.rows)
}

// chooseSeparator finds out what separates the fields.
func (t *table) chooseSeparator() error {
	best, share := sample{}, 0.0
	for _, separator := range []byte("\t;|,") {
		s := t.try(dialect{separator: separator, quotes: true})
		if plain := t.try(dialect{separator: separator, slashes: true}); plain.share() > s.share() {
			s = plain
		}
		switch {
		case s.share() > share, s.share() == share && share > 0 && s.quotes && !best.quotes: // the other one is within quotes
			best, share = s, s.share()
		case s.share() == share && share > 0 && best.separator != '\t' && t.names == nil && t.hasBoth(best.separator, separator):
			e := t.failLine("the fields may be separated by " + string(best.separator) + " or by " + string(separator))
			for _, c := range []byte{best.separator, separator} {
				e.Suggestions = append(e.Suggestions, Suggestion{Text: "if it is " + string(c), Flags: []string{"--separator", string(c)}})
			}
			return e
		}
	}
	if t.separator = best.separator; share == 0 {
		t.separator = ','
	}
	return nil
}

// hasBoth reports whether the first line has two separators. If it has only one, that is the one.
func (t *table) hasBoth(a, b byte) bool {
	line, _, _ := bytes.Cut(t.window(), lineFeed)
	return bytes.IndexByte(line, a) >= 0 && bytes.IndexByte(line, b) >= 0
}

// chooseQuoting finds out what quotes and backslashes mean, as soon as there is one.
func (t *table) chooseQuoting() error {
	double, backslash := t.dialect.with("double"), t.dialect.with("backslash")
	if t.dialect = double; !t.hasEvidence(t.window()[:min(sampleSize, len(t.window()))]) {
		return nil
	}
	t.isCertain = true
	if t.separator != '\t' {
		// Quotes are the rule here, and a file with backslashes inside quotes is rare.
		d, b, s := t.try(double), t.try(t.dialect.with("both")), t.try(backslash)
		switch {
		case b.fault == "" && b.isSure, b.share() > d.share() && b.share() >= s.share():
			t.dialect = b.dialect
		case s.share() > d.share():
			t.dialect = backslash
		}
		if t.slashes {
			t.note(`backslashes are treated as escapes; --quotes double keeps them literal`)
		}
		return nil
	}
	// Other programs write a header, or quote every field. list -v does neither, unless its first key looks so.
	mayBeOthers := t.window()[0] == '"' || t.Header == "" && bytes.EqualFold(firstLine(t.window(), ""), []byte("key\tvalue"))
	if t.isListing && (t.isAsked || !mayBeOthers) {
		t.dialect = backslash
		if !t.isAsked && t.differ(backslash, double) >= 0 {
			t.note(`backslashes are treated as escapes, and quotes as text; --quotes double does the opposite`)
		}
		return nil
	}
	var left []sample
	for _, d := range []dialect{backslash, double, t.dialect.with("none")} {
		s := t.try(d)
		switch {
		case s.fault != "" || len(left) > 0 && s.share() < left[0].share():
			continue
		case s.isSure && (d.slashes || !t.isListing), t.Format == TSV && t.isAsked && d.slashes:
			t.dialect = d // psql and MySQL write so, or it is the format that was asked for
			if d.slashes && !t.isAsked {
				t.note(`backslashes are treated as escapes; --quotes double keeps them literal`)
			}
			return nil
		case len(left) > 0 && s.share() > left[0].share():
			left = left[:0]
		}
		if !slices.ContainsFunc(left, func(other sample) bool { return t.differ(other.dialect, d) < 0 }) {
			left = append(left, s)
		}
	}
	if len(left) == 0 {
		return nil // the error says what is wrong with quotes
	}
	t.dialect = left[0].dialect
	if len(left) == 1 {
		return nil
	}
	if t.window()[0] == '"' && t.names == nil && (!t.isListing || bytes.HasPrefix(t.window(), []byte("\"key\"\t"))) &&
		slices.ContainsFunc(left, func(s sample) bool { return s.quotes }) { // names in quotes: all fields are
		t.dialect = double
		return nil
	}
	at := len(t.window())
	for _, s := range left[1:] {
		at = min(at, t.differ(left[0].dialect, s.dialect))
	}
	e := t.fail(at, "this field is ambiguous")
	for _, s := range left {
		e.Suggestions = append(e.Suggestions, s.suggestion())
	}
	return e
}

// hasEvidence reports whether text shows, or needs to know, how fields are written.
func (t *table) hasEvidence(text []byte) bool {
	return bytes.IndexByte(text, '\\') >= 0 || t.separator == '\t' && bytes.IndexByte(text, '"') >= 0
}

// differ returns where the first field is that two dialects read differently, or -1.
func (t *table) differ(a, b dialect) int {
	x, y := row{dialect: a}, row{dialect: b}
	text, at := t.window(), 0
	for rows := 0; at < len(text) && rows < sampleRows; rows++ {
		n, ended, fault := x.split(text[at:])
		n2, _, fault2 := y.split(text[at:])
		if !ended && !t.eof || fault+fault2 != "" {
			break
		}
		for i := range min(len(x.fields), len(y.fields)) {
			if !bytes.Equal(x.fields[i], y.fields[i]) {
				return at + x.starts[i]
			}
		}
		if n != n2 {
			return at
		}
		at += n
	}
	return -1
}

// isBlank reports whether a row holds nothing: it is a line of blanks, or ;;; as spreadsheets leave them.
func isBlank(fields [][]byte) bool {
	if len(fields) == 1 {
		return len(bytes.TrimSpace(fields[0])) == 0
	}
	return len(fields[0]) == 0 && !slices.ContainsFunc(fields, func(b []byte) bool { return len(b) > 0 })
}

// aYear is the shape of the years from 1800 to 2199.
const aYear = "2000"

// shape is a text with one a for its letters and one 0 for its digits in a row, and 0 for any number but a year. Names of
// columns differ in it from the fields below, and records do not.
func shape(text []byte) string {
	if n, ok := number(text); ok && len(text) == 4 && n >= 1800 && n < 2200 {
		return aYear
	} else if ok {
		return "0"
	}
	var b strings.Builder
	last := byte(0)
	for _, c := range text[:min(len(text), 64)] {
		switch {
		case c >= '0' && c <= '9':
			c = '0'
		case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= 0x80:
			c = 'a'
		}
		if c != last || c != 'a' && c != '0' {
			b.WriteByte(c)
		}
		last = c
	}
	return b.String()
}

// isWord reports whether a shape is that of words.
func isWord(shape string) bool { return strings.Trim(shape, "a_ ") == "" }

// number returns the value of a decimal number, with a point or a comma.
func number(text []byte) (n float64, ok bool) {
	if len(text) > 18 {
		return 0, false
	}
	digits, scale, hasPoint := int64(0), 1.0, false
	for i, c := range text {
		switch {
		case '0' <= c && c <= '9':
			digits, ok = digits*10+int64(c-'0'), true
			if hasPoint {
				scale *= 10
			}
		case (c == '.' || c == ',') && !hasPoint:
			hasPoint = true
		case i == 0 && c == '-':
			scale = -1
		case i > 0 || c != '+':
			return 0, false
		}
	}
	return float64(digits) / scale, ok
}
