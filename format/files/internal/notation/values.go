package notation

import (
	"bytes"

	"kvsh/format/field"
)

// In a format other than a table, the cells are the strings in the JSON values, and a column is a
// path. The elements of an array share the path of the array. Any other value is one cell of the
// column Walker.ValueName.

// maxDepth is how deep in a value strings are looked for. Each level parses its text again.
const maxDepth = 32

// A Walker passes the cells of records to their columns. It holds the buffers of one pass.
type Walker struct {
	Columns   *Columns
	ValueName string // the field that supplies the values

	path     []byte
	key, out []byte
	doc      []byte // the value that is being walked
	copied   int    // doc[:copied] has been appended to out
}

// Key surveys or converts the key of a record, which comes from the named field. The result is
// valid until the next call.
func (w *Walker) Key(name string, key []byte) []byte {
	w.Columns.NotePresent(name)
	return w.visitWhole(w.Columns.Named(name, true), &w.key, key)
}

// Value surveys or converts the value of a record. isNumber says that the input has it as a number,
// which is in no regional notation. The result is valid until the next call.
func (w *Walker) Value(value []byte, isNumber bool) []byte {
	v := field.Parse(value)
	if !isNumber && v.Kind != field.Object && v.Kind != field.List {
		w.Columns.NotePresent(w.ValueName)
		return w.visitWhole(w.Columns.Named(w.ValueName, false), &w.out, value)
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
	if len(w.Columns.named) > 0 && !w.Columns.isDecided {
		w.surveyNamed(v)
	}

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

// surveyNamed tells the survey what it must know about named columns, and visitString leaves out:
// which columns exist, and whether they hold values that cannot be converted.
func (w *Walker) surveyNamed(v field.Value) {
	if v.Kind == field.Object {
		return
	}
	if v.Kind == field.List {
		for range v.Elements() {
			return // Only an empty list needs noting here, because walk visits the elements.
		}
	}

	name := w.columnName()
	w.Columns.NotePresent(name)
	isWord := v.Kind == field.String && !hasDigit(v.Raw)
	isNumberAsDate := v.Kind == field.Number && w.Columns.isNamedBy(DatesFlag, name)
	if isWord || isNumberAsDate {
		w.Columns.Named(name, false).Observe(v.Text())
	}
}

// columnName returns the column of the value that is being visited.
func (w *Walker) columnName() string {
	if len(w.path) == 0 {
		return w.ValueName
	}
	return string(w.path)
}

// visitString surveys or converts a string, whose Raw is a part of w.doc.
func (w *Walker) visitString(v field.Value) {
	if !hasDigit(v.Raw) {
		return
	}

	var buf [64]byte
	scratch, cell := buf[:0], v.Text()
	converted := w.visitWhole(w.Columns.Named(w.columnName(), false), &scratch, cell)
	if bytes.Equal(converted, cell) {
		return
	}

	// Both slices end in the same array, so their capacities give the offset of the string.
	start := cap(w.doc) - cap(v.Raw)
	w.out = append(append(w.out, w.doc[w.copied:start]...), field.Quote(string(converted))...)
	w.copied = start + len(v.Raw)
}
