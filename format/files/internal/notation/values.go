package notation

import (
	"bytes"

	"kvsh/format/field"
)

// In a format other than a table, the cells are the strings in the JSON values, and a column is a
// path. The elements of an array share the path of the array. Any other value is one cell of the
// column "value".

// maxDepth is how deep in a value strings are looked for. Each level parses its text again.
const maxDepth = 32

// A Walker passes the cells of records to their columns. It holds the buffers of one pass.
type Walker struct {
	Columns *Columns

	path     []byte
	key, out []byte
	doc      []byte // the value that is being walked
	copied   int    // doc[:copied] has been appended to out
}

// Key surveys or converts the key of a record, which comes from the named field. The result is
// valid until the next call.
func (w *Walker) Key(name string, key []byte) []byte {
	return w.visitWhole(w.Columns.Named(name, true), &w.key, key)
}

// Value surveys or converts the value of a record. The result is valid until the next call.
func (w *Walker) Value(value []byte) []byte {
	v := field.Parse(value)
	if v.Kind != field.Object && v.Kind != field.List {
		return w.visitWhole(w.Columns.Named("value", false), &w.out, value)
	}

	w.doc, w.copied, w.out = value, 0, w.out[:0]
	w.walk(v, 0)
	if w.copied == 0 {
		return value
	}
	w.out = append(w.out, value[w.copied:]...)
	return w.out
}

func (w *Walker) visitWhole(c *Column, buf *[]byte, cell []byte) []byte {
	if !w.Columns.isDecided {
		c.Observe(cell)
		return cell
	}
	converted, ok := c.Convert((*buf)[:0], cell)
	if !ok {
		return cell
	}
	*buf = converted
	return converted
}

func (w *Walker) walk(v field.Value, depth int) {
	switch {
	case v.Kind == field.String:
		w.visitString(v)
	case depth == maxDepth:
	case v.Kind == field.List:
		for element := range v.Elements() {
			w.walk(element, depth+1)
		}
	case v.Kind == field.Object:
		parent := len(w.path)
		field.Members(v.Raw, func(name, value []byte) {
			if parent > 0 {
				w.path = append(w.path, '.')
			}
			w.path = append(w.path, field.Value{Kind: field.String, Raw: name}.Text()...)
			w.walk(field.Value{Kind: field.KindOf(value[0]), Raw: value}, depth+1)
			w.path = w.path[:parent]
		})
	}
}

// visitString surveys or converts a string, whose Raw is a part of w.doc.
func (w *Walker) visitString(v field.Value) {
	if !hasDigit(v.Raw) {
		return
	}
	name := "value"
	if len(w.path) > 0 {
		name = string(w.path)
	}

	var buf [64]byte
	scratch, cell := buf[:0], v.Text()
	converted := w.visitWhole(w.Columns.Named(name, false), &scratch, cell)
	if bytes.Equal(converted, cell) {
		return
	}

	// Both slices end in the same array, so their capacities give the offset of the string.
	start := cap(w.doc) - cap(v.Raw)
	w.out = append(append(w.out, w.doc[w.copied:start]...), field.Quote(string(converted))...)
	w.copied = start + len(v.Raw)
}
