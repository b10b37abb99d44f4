package files

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"strings"
)

// A dialect is how the fields of a table are separated and written.
type dialect struct {
	separator byte
	quotes    bool // "a ""b""" is a "b"
	slashes   bool // \t is a tab, \\ a backslash and \N no value
	blanks    bool // after a separator are no part of the field
}

// quotings are the ways to write a field.
var quotings = []struct{ name, when string }{
	{"double", `if fields are quoted, as Excel writes them`},
	{"backslash", `if \n is a line feed and quotes are literal, as psql and mysql write them`},
	{"both", `if \n is a line feed and \" a quote`},
	{"none", `if quotes and backslashes are literal`},
}

// with returns the dialect with another way to write a field.
func (d dialect) with(quoting string) dialect {
	d.quotes = quoting == "double" || quoting == "both"
	d.slashes = quoting == "backslash" || quoting == "both"
	return d
}

// suggestion says when a field is written in this way, and how to ask for that.
func (d dialect) suggestion() Suggestion {
	for _, q := range quotings {
		if d.with(q.name) == d {
			return Suggestion{Text: q.when, Flags: []string{"--quotes", q.name}}
		}
	}
	return Suggestion{}
}

const (
	faultOpenQuote = "a quote is still open at the end of the file"
	faultAfter     = "text after a closing quote (a quote inside quotes is written twice)"
	faultBackslash = `invalid escape sequence (a backslash is written \\)`

	// maxColumns bounds the fields of a row, of which each costs more memory than its bytes.
	maxColumns = 100_000
)

// A row splits the text of a row into fields.
type row struct {
	dialect
	fields  [][]byte // in the text or in changed; nil: no value
	starts  []int    // where each field begins in the text
	changed []byte   // fields that held escapes
}

// split takes the row at the start of text. It returns its length with its line end, and whether it has
// one. With a fault, n is where it is, and ended is false if more text could change that.
func (r *row) split(text []byte) (n int, ended bool, fault string) {
	r.fields, r.starts, r.changed = r.fields[:0], r.starts[:0], r.changed[:0]
	end := r.find(text, 0, '\n') // of the line that n is in
	for {
		if len(r.fields) == maxColumns {
			return n, true, fmt.Sprintf("more than %d columns", maxColumns)
		}
		for r.blanks && len(r.fields) > 0 && n < end && text[n] == ' ' {
			n++
		}
		r.starts = append(r.starts, n)
		if r.quotes && n < len(text) && text[n] == '"' {
			size, fault := r.quoted(text[n:])
			if fault != "" {
				return n, fault != faultOpenQuote, fault
			}
			if n += size; n > end { // the field has line feeds
				end = r.find(text, n, '\n')
			}
			if n < end && text[n] != r.separator && len(bytes.Trim(text[n:end], "\r")) > 0 {
				return n, true, faultAfter
			}
		} else {
			stop := r.find(text[:end], n, r.separator)
			field := text[n:stop]
			if stop == end {
				field = bytes.TrimRight(field, "\r")
			}
			n = stop
			if r.slashes && bytes.IndexByte(field, '\\') >= 0 {
				var ok bool
				if field, ok = r.unescape(field); !ok {
					return r.starts[len(r.starts)-1], end < len(text), faultBackslash
				}
			}
			r.fields = append(r.fields, field)
		}
		switch {
		case n < end && text[n] == r.separator:
			n++
		case end < len(text):
			return end + 1, true, ""
		default:
			return len(text), false, ""
		}
	}
}

// written returns field i as it is written in text, which was just split. The last field includes the rest of text.
func (r *row) written(text []byte, i int) []byte {
	if i+1 < len(r.starts) {
		return bytes.TrimSuffix(bytes.TrimRight(text[r.starts[i]:r.starts[i+1]], " "), []byte{r.separator})
	}
	return text[r.starts[i]:]
}

// find returns where the byte c is in text, from a place on, or the end of text. If backslashes are
// escapes, c after one is a part of the field, as MySQL writes it.
func (r *row) find(text []byte, from int, c byte) int {
	i := bytes.IndexByte(text[from:], c)
	for ; i >= 0 && r.slashes && isEscaped(text[:from+i]); i = bytes.IndexByte(text[from:], c) {
		from += i + 1
	}
	if i < 0 {
		return len(text)
	}
	return from + i
}

// isEscaped reports whether text ends in a backslash that is not itself escaped.
func isEscaped(text []byte) bool {
	n := len(text) - len(bytes.TrimRight(text, `\`))
	return n%2 == 1
}

// quoted takes the field in quotes that text begins with, and returns its length with the quotes.
func (r *row) quoted(text []byte) (n int, fault string) {
	start := len(r.changed)
	for n = 1; ; n++ {
		i := r.find(text, n, '"')
		if i == len(text) {
			return 0, faultOpenQuote
		}
		part := text[n:i]
		n = i + 1
		isLast := n == len(text) || text[n] != '"'
		if isLast && len(r.changed) == start && (!r.slashes || bytes.IndexByte(part, '\\') < 0) {
			r.fields = append(r.fields, part)
			return n, ""
		}
		ok := true
		if r.slashes {
			r.changed, ok = appendUnescaped(r.changed, part)
		} else {
			r.changed = append(r.changed, part...)
		}
		switch {
		case !ok:
			return 0, faultBackslash
		case isLast:
			r.fields = append(r.fields, r.changed[start:])
			return n, ""
		}
		if r.changed = append(r.changed, '"'); len(r.changed)-start > MaxValueSize+1 { // in a sheet, a mark is before the value
			return 0, fmt.Sprintf("a field of more than %d bytes", MaxValueSize)
		}
	}
}

// unescape returns what a field with backslashes stands for, or nil for no value.
func (r *row) unescape(field []byte) (_ []byte, ok bool) {
	if string(field) == noValue {
		return nil, true
	}
	start := len(r.changed)
	r.changed, ok = appendUnescaped(r.changed, field)
	return r.changed[start:], ok
}

// noValue is how psql and MySQL write NULL.
const noValue = `\N`

// appendUnescaped appends what a text with the escapes of kvsh, psql and MySQL stands for.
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
		if i := strings.IndexByte("tnr0bfv", c); i >= 0 {
			dst, field = append(dst, "\t\n\r\x00\b\f\v"[i]), field[1:]
			continue
		}
		if strings.IndexByte("\\\"\t\n,;|", c) >= 0 { // MySQL writes what separates fields and lines so
			dst, field = append(dst, c), field[1:]
			continue
		}
		if c != 'x' || len(field) < 3 {
			return dst, false
		}
		var err error
		if dst, err = hex.AppendDecode(dst, field[1:3]); err != nil {
			return dst, false
		}
		field = field[3:]
	}
}
