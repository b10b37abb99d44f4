package tables

import (
	"bytes"
	"slices"

	"kvsh/format/files/internal/codec"
)

var quoteMark = []byte{'"'}

// A requoter rewrites the rows of a CSV export for a Guard, so that they suggest no other dialect.
// It quotes the cells that contain another possible separator, such as a;b, or a backquote, which
// could pass for a Markdown code fence.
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
	names := q.requote(header[len(mark):])

	// Split at its comma, id;"a,b" is valid CSV too, but "id";"a,b" is not.
	end := bytes.IndexByte(names, d.separator)
	if d.separator != ',' && end >= 0 && !bytes.HasPrefix(names, quoteMark) {
		names = slices.Concat(quoteMark, names[:end], quoteMark, names[end:])
	}
	q.newHeader = slices.Concat(mark, names)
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
	if !bytes.HasPrefix(field, quoteMark) && bytes.ContainsAny(field, ",;|\t`") {
		dst = append(dst, '"')
		dst = append(dst, field...)
		return append(dst, '"')
	}
	return append(dst, field...)
}
