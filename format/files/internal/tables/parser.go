package tables

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"kvsh/format"
	"kvsh/format/files/internal/codec"
)

// This file splits the text of one row into fields, in a dialect that the caller has chosen. The
// dialects differ mainly in their quoting style:
//
//	style      written by         text       field
//	double     Excel (RFC 4180)   "a ""b"""  a "b"
//	backslash  kvsh, psql, MySQL  a\\b       a\b
//	both       R's write.table    "a \"b\""  a "b"
//	none                          "a\b"      "a\b"
//
// A field without escapes is a slice of the text, so most rows are split without copying.
//
// encoding/csv would change the data: it turns a quoted CRLF into LF, and skips empty rows. It also
// refuses \".

// A dialect describes how the fields of a table are separated, quoted and escaped.
type dialect struct {
	separator   byte
	quotes      bool // "a ""b""" is a "b"
	backslashes bool // \t is a tab, \\ is a backslash and \N is NULL
	skipSpaces  bool // spaces after a separator are not part of the field
	trimsSpaces bool // with skipSpaces: nor are any other spaces around a field; see lined_up.go
	skipsTabs   bool // tabs after a closing quote are ignored
}

// A quotingStyle is a value of --quotes.
type quotingStyle struct {
	name  string
	title string // its name in the line that tells the user how the table was read
	when  string // the text of a suggestion to use it
}

// The names of the quoting styles.
const (
	styleDouble    = "double"
	styleBackslash = "backslash"
	styleBoth      = "both"
	styleNone      = "none"
)

var quotingStyles = []quotingStyle{
	{styleDouble, "Excel quotes", `if fields are quoted, as Excel writes them`},
	{styleBackslash, "backslash escapes", `if \n is a line feed and quotes are literal, as kvsh, psql and mysql write TSV`},
	{styleBoth, "quotes and backslash escapes", `if \n is a line feed and \" a quote`},
	{styleNone, "no quoting", `if quotes and backslashes are literal`},
}

// withQuoting returns a copy of d with the named quoting style.
func (d dialect) withQuoting(quoting string) dialect {
	d.quotes = quoting == styleDouble || quoting == styleBoth
	d.backslashes = quoting == styleBackslash || quoting == styleBoth
	return d
}

// style returns the quoting style of d.
func (d dialect) style() quotingStyle {
	i := slices.IndexFunc(quotingStyles, func(q quotingStyle) bool { return d.withQuoting(q.name) == d })
	return quotingStyles[i]
}

// suggestion returns the Suggestion that selects the quoting style of d.
func (d dialect) suggestion() codec.Suggestion {
	return codec.Suggestion{Text: d.style().when, Flags: []string{"--quotes", d.style().name}}
}

// separatorName returns the separator as a word.
func (d dialect) separatorName() string {
	i := strings.IndexByte(",;\t| ", d.separator)
	if i < 0 {
		return "separator " + format.QuoteStart([]byte{d.separator})
	}
	return []string{"comma", "semicolon", "tab", "bar", "space"}[i]
}

const (
	faultAfterQuote = "text after a closing quote (a quote inside quotes is written twice)"
	faultBackslash  = `invalid escape sequence (a backslash is written \\)`

	// maxColumns limits the fields in a row, because each field costs more memory than its text.
	maxColumns = 100_000
)

// A row is a parser for the rows of a table, and holds the fields of the row that it has split
// last. The fields are valid until the next call of split, provided that the text does not change.
type row struct {
	dialect
	fields    [][]byte // slices of the text or of unescaped; nil for NULL
	starts    []int    // where each field begins in the text
	unescaped []byte   // buffer for fields that contained escapes
}

// A syntaxError says why a row cannot be split.
type syntaxError struct {
	reason string
	offset int // from the start of the row
}

// split parses the row at the start of text into r.fields. It returns the size of the row,
// including its line ending, or else a fault.
//
// text may end in the middle of the input. isFinal is false if more input could change the result,
// because the row has no line ending yet, or a quote is still open.
func (r *row) split(text []byte) (size int, isFinal bool, fault *syntaxError) {
	r.fields, r.starts, r.unescaped = r.fields[:0], r.starts[:0], r.unescaped[:0]

	// pos moves from field to field. lineEnd is the end of the line that contains pos.
	pos, lineEnd := 0, r.find(text, 0, '\n')
	for {
		if len(r.fields) == maxColumns {
			return 0, true, &syntaxError{fmt.Sprintf("more than %d columns", maxColumns), pos}
		}
		if r.skipSpaces && (len(r.fields) > 0 || r.trimsSpaces) {
			pos = skipAll(text[:lineEnd], pos, ' ')
		}
		r.starts = append(r.starts, pos)

		// Quoted and unquoted fields are both handled inline, because a further call per field
		// slows imports down.
		if r.quotes && pos < len(text) && text[pos] == '"' {
			fieldSize, reason := r.readQuoted(text[pos:])
			if reason != "" {
				return 0, reason != codec.FaultOpenQuote, &syntaxError{reason, pos}
			}
			pos += fieldSize
			// If the field contains line feeds, the row continues on a later line.
			if pos > lineEnd {
				lineEnd = r.find(text, pos, '\n')
			}
			if r.trimsSpaces {
				pos = skipAll(text[:lineEnd], pos, ' ')
			}
			if r.skipsTabs {
				pos = skipAll(text[:lineEnd], pos, '\t')
			}
			if pos < lineEnd && text[pos] != r.separator && !isOnlyCR(text[pos:lineEnd]) {
				return 0, true, &syntaxError{faultAfterQuote, pos}
			}
		} else {
			fieldEnd := r.find(text[:lineEnd], pos, r.separator)
			field, isValid := text[pos:fieldEnd], true
			if fieldEnd == lineEnd {
				field = bytes.TrimRight(field, "\r")
			}
			if r.trimsSpaces {
				field = bytes.TrimRight(field, " ")
			}
			if r.backslashes && bytes.IndexByte(field, '\\') >= 0 {
				field, isValid = r.unescape(field)
			}
			if !isValid {
				return 0, lineEnd < len(text), &syntaxError{faultBackslash, pos}
			}
			r.fields = append(r.fields, field)
			pos = fieldEnd
		}

		hasNextField := pos < lineEnd && text[pos] == r.separator
		if !hasNextField {
			break
		}
		pos++
	}

	hasLineFeed := lineEnd < len(text)
	return min(lineEnd+1, len(text)), hasLineFeed, nil
}

func isOnlyCR(text []byte) bool { return len(bytes.Trim(text, "\r")) == 0 }

// skipAll returns the offset of the first byte at or after pos that is not c, or len(line).
func skipAll(line []byte, pos int, c byte) int {
	for pos < len(line) && line[pos] == c {
		pos++
	}
	return pos
}

// rawField returns field i of the current row as it appears in text. The last field includes the rest of text.
func (r *row) rawField(text []byte, i int) []byte {
	if i+1 < len(r.starts) {
		return bytes.TrimSuffix(bytes.TrimRight(text[r.starts[i]:r.starts[i+1]], " "), []byte{r.separator})
	}
	return text[r.starts[i]:]
}

// find returns the index of the first c in text at or after from, or len(text). If backslashes are escapes, it skips an
// escaped c, which is how MySQL writes a separator inside a field.
func (r *row) find(text []byte, from int, c byte) int {
	i := bytes.IndexByte(text[from:], c)
	for ; i >= 0 && r.backslashes && codec.IsEscaped(text[:from+i]); i = bytes.IndexByte(text[from:], c) {
		from += i + 1
	}
	if i < 0 {
		return len(text)
	}
	return from + i
}

// readQuoted adds the quoted field at the start of text to r.fields, and returns its length
// including the quotes. fault is the reason why the field is invalid, or "".
func (r *row) readQuoted(text []byte) (n int, fault string) {
	start := len(r.unescaped)

	// Each iteration takes the text up to the next quote, which either closes the field or is the
	// first half of a doubled quote. n starts after the opening quote, and n++ skips the second
	// half.
	for n = 1; ; n++ {
		i := r.find(text, n, '"')
		if i == len(text) {
			return 0, codec.FaultOpenQuote
		}
		part := text[n:i]
		n = i + 1

		isLast := n == len(text) || text[n] != '"'
		if isLast && len(r.unescaped) == start && (!r.backslashes || bytes.IndexByte(part, '\\') < 0) {
			// The field has no escapes, so it needs no copy.
			r.fields = append(r.fields, part)
			return n, ""
		}

		ok := true
		if r.backslashes {
			r.unescaped, ok = appendUnescaped(r.unescaped, part)
		} else {
			r.unescaped = append(r.unescaped, part...)
		}
		switch {
		case !ok:
			return 0, faultBackslash
		case isLast:
			r.fields = append(r.fields, r.unescaped[start:])
			return n, ""
		}

		r.unescaped = append(r.unescaped, '"')
		if len(r.unescaped)-start > codec.MaxValueSize+1 { // allow one byte for format.SheetMark
			return 0, fmt.Sprintf("a field of more than %d bytes", codec.MaxValueSize)
		}
	}
}

// unescape decodes the backslash escapes in a field. It returns nil for NULL.
func (r *row) unescape(field []byte) (_ []byte, ok bool) {
	if string(field) == nullField {
		return nil, true
	}
	start := len(r.unescaped)
	r.unescaped, ok = appendUnescaped(r.unescaped, field)
	return r.unescaped[start:], ok
}

// nullField is how psql and MySQL write NULL.
const nullField = `\N`

// appendUnescaped decodes the backslash escapes that kvsh, psql and MySQL write, and appends the
// result to dst. ok is false if an escape is unknown or incomplete.
func appendUnescaped(dst, field []byte) (_ []byte, ok bool) {
	for {
		i := bytes.IndexByte(field, '\\')
		if i < 0 {
			return append(dst, field...), true
		}
		dst, field = append(dst, field[:i]...), field[i+1:]
		if len(field) == 0 {
			return dst, false
		}

		c := field[0]
		control := strings.IndexByte("tnr0bfv", c)
		if control >= 0 {
			dst, field = append(dst, "\t\n\r\x00\b\f\v"[control]), field[1:]
			continue
		}
		if strings.IndexByte("\\\"\t\n,;|", c) >= 0 { // MySQL escapes field and line separators
			dst, field = append(dst, c), field[1:]
			continue
		}

		// The only remaining escape is \xHH.
		if c != 'x' || len(field) < 3 {
			return dst, false
		}
		var err error
		dst, err = hex.AppendDecode(dst, field[1:3])
		if err != nil {
			return dst, false
		}
		field = field[3:]
	}
}

// isBlank reports whether a row is empty: either white space, or only separators (;;;), which spreadsheets often leave
// behind.
func isBlank(fields [][]byte) bool {
	if len(fields) == 1 {
		return len(bytes.TrimSpace(fields[0])) == 0
	}
	return len(fields[0]) == 0 && !hasContent(fields)
}

// isOneQuotedField reports whether the row, which was split from text, has a single field in quotes.
// That is how writers tell an empty cell from a blank line in a table of one column.
func (r *row) isOneQuotedField(text []byte) bool {
	return len(r.fields) == 1 && bytes.HasPrefix(text, quoteMark)
}

// hasContent reports whether any field is not empty.
func hasContent(fields [][]byte) bool {
	for _, field := range fields {
		if len(field) > 0 {
			return true
		}
	}
	return false
}
