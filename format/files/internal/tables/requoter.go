package tables

import (
	"bytes"
	"slices"

	"kvsh/format/files/internal/codec"
)

// A Guard (see guard.go) checks that import would detect the right dialect in an exported table.
// This file has the two ways in which it changes the bytes of the table without changing its cells:
//
//	            format  exported  written
//	requoter    CSV     a;b       "a;b"
//	requoter    TSV     "a        \x22a
//	quotedRuns  TSV     a""b      a"\x22b    if an earlier cell has opened a quote

var (
	quoteMark    = []byte{'"'}
	escapedQuote = []byte(`\x22`)
)

// A requoter rewrites exported rows so that they suggest no other dialect. In TSV, it escapes a
// quote at the start of a cell. In CSV, it quotes the cells that contain another possible
// separator, or a backquote, which could pass for a Markdown code fence.
type requoter struct {
	row       row    // splits rows in the dialect of the export
	oldHeader []byte // the header as the exporter wrote it
	newHeader []byte // the header after requoting
}

// newRequoter returns a requoter for the rows below a header. If isSheet is set, the table is an
// export for spreadsheets, and header begins with a byte order mark.
func newRequoter(d dialect, header []byte, isSheet bool) *requoter {
	var mark []byte
	if isSheet {
		mark = []byte(codec.ByteOrderMark)
	}
	q := &requoter{row: row{dialect: d}, oldHeader: header}
	q.newHeader = slices.Concat(mark, q.requote(header[len(mark):]))
	return q
}

// requote returns complete rows with more quoting. From a malformed row onward, it changes nothing.
func (q *requoter) requote(rows []byte) []byte {
	out := make([]byte, 0, len(rows)+len(rows)/8)
	for len(rows) > 0 {
		n, _, fault := q.row.split(rows)
		if fault != nil {
			return append(out, rows...)
		}

		rowStart := len(out)
		out = q.appendRow(out, rows[:n])
		// Import skips a row that is an exact copy of the header. So a record with the same cells
		// as the header keeps its old quoting, which sets it apart from the new header.
		if bytes.Equal(out[rowStart:], q.newHeader) {
			out = append(out[:rowStart], q.oldHeader...)
		}
		rows = rows[n:]
	}
	return out
}

// appendRow appends the row that has just been split from text.
func (q *requoter) appendRow(dst, text []byte) []byte {
	starts := q.row.starts
	for i, start := range starts {
		// The field ends at the next separator, or at the line feed.
		end := len(text) - 1
		if i+1 < len(starts) {
			end = starts[i+1] - 1
		}
		dst = q.appendField(dst, text[start:end])
		dst = append(dst, text[end])
	}
	return dst
}

// appendField appends one field, which is given as the exporter wrote it.
func (q *requoter) appendField(dst, field []byte) []byte {
	startsWithQuote := bytes.HasPrefix(field, quoteMark)
	switch {
	case q.row.backslashes && startsWithQuote:
		dst = append(dst, escapedQuote...)
		return append(dst, field[1:]...)
	case q.row.quotes && !startsWithQuote && bytes.ContainsAny(field, ";|\t`"):
		dst = append(dst, '"')
		dst = append(dst, field...)
		return append(dst, '"')
	}
	return append(dst, field...)
}

// quotedRuns tracks how a reader of Excel's dialect would parse a TSV export, in which quotes are
// really literal. For that reader, a cell that begins with an unpaired quote opens a quoted field.
// If the next quote is doubled, however many lines later, import takes it for proof of Excel's
// dialect, and joins the lines into one row.
type quotedRuns struct {
	isOpen    bool // the reader is inside a quoted field
	isRefuted bool // the reader has met a syntax error, which rules out its dialect
}

// breakJoin takes the next complete lines of the export, and returns them with the second half of
// such a doubled quote escaped. That is a syntax error in Excel's dialect and rules it out, so at
// most one quote in a table is changed.
func (q *quotedRuns) breakJoin(lines []byte) []byte {
	isCellBoundary := func(c byte) bool { return c == '\t' || c == '\n' }
	for at := 0; !q.isRefuted; at++ {
		i := bytes.IndexByte(lines[at:], '"')
		if i < 0 {
			break
		}
		at += i
		if !q.isOpen {
			q.isOpen = at == 0 || isCellBoundary(lines[at-1])
			continue
		}

		// A single quote mark closes the field, which is valid only at the end of a cell. A doubled
		// one becomes a syntax error too, once its second half is escaped.
		next := lines[at+1]
		q.isOpen = false
		q.isRefuted = !isCellBoundary(next)
		if next == '"' {
			return slices.Concat(lines[:at+1], escapedQuote, lines[at+2:])
		}
	}
	return lines
}
