package listing

import (
	"bufio"
	"cmp"
	"slices"

	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/format"
	"kvsh/format/field"
	"kvsh/format/secret"
)

// A listWriter writes the rows of ListFields, and records why cells stay empty.
//
// Each row has the key, and then the cells for a list of names. A name is usually the path of a
// field, but these names are reserved (see list.go and key_properties.go):
//
//	AllFields                   a column for each top-level field that is not named otherwise
//	nameField                   the field called name or title, if there is one
//	wholeValue                  the value as it is stored
//	keySize, keyExpiry, keyRev  a property of the key
type listWriter struct {
	sink  *rowSink
	rows  *format.Rows
	cells []any // a buffer for write

	// names has the columns after the key. For each name, hasField says whether any value had it.
	names    []string
	hasField []bool

	// findOthers finds the fields that AllFields or nameField stands for.
	findOthers func(key string, value []byte) []field.Value

	secretRows int64       // rows with an empty cell because the value is a secret
	unreadable field.Tally // values that only look like JSON objects
}

// A rowSink passes on the output of a listWriter, and records whether there was any.
type rowSink struct {
	out       *bufio.Writer
	hasOutput bool
}

func (s *rowSink) Write(p []byte) (int, error) {
	s.hasOutput = true
	return s.out.Write(p)
}

// newListWriter returns a writer for the key and the named columns. discovered lists the fields
// that AllFields or nameField stands for.
func newListWriter(s *session.Session, names, discovered []string) *listWriter {
	isNamed := func(name string) bool { return slices.Contains(names, name) }
	others := slices.DeleteFunc(slices.Clone(discovered), isNamed)

	columns := []format.Column{{Name: "key", Kind: format.Bytes}}
	for _, name := range names {
		switch name {
		case AllFields:
			columns = append(columns, otherColumns(others, isNamed(wholeValue))...)
		case nameField:
			// The user may have named the same field by its path, such as .name.
			others = slices.DeleteFunc(others, func(name string) bool { return isNamed("." + name) })
			if len(others) > 0 {
				columns = append(columns, format.Column{Name: others[0], Kind: format.Field, Spare: true})
			}
		case wholeValue:
			columns = append(columns, format.Column{Name: "value", Kind: format.Bytes})
		case keySize:
			columns = append(columns, format.Column{Name: "size", Kind: format.Size})
		case keyExpiry:
			columns = append(columns, format.Column{Name: "expires", Kind: format.Age})
		case keyRev:
			columns = append(columns, format.Column{Name: "rev", Kind: format.Int})
		default:
			columns = append(columns, format.Column{Name: name, Kind: format.Field})
		}
	}

	// NewRows would share the buffer of s.Data. With a buffer of its own, a short listing that fails
	// its checks prints nothing.
	sink := &rowSink{out: s.Data}
	return &listWriter{
		sink:       sink,
		rows:       format.NewRows(sink, s.ListingOptions(), columns...),
		names:      names,
		hasField:   make([]bool, len(names)),
		findOthers: topLevelFinder(others),
	}
}

// otherColumns returns the columns that AllFields stands for. A field with the name of a built-in
// column gets a leading dot, which is also how a path names it.
func otherColumns(names []string, hasValueColumn bool) []format.Column {
	var columns []format.Column
	for _, name := range names {
		if name == "key" || (name == "value" && hasValueColumn) {
			name = "." + name
		}
		columns = append(columns, format.Column{Name: name, Kind: format.Field, Optional: true})
	}
	return columns
}

// write writes the row of an entry. fields has an element for each of w.names.
func (w *listWriter) write(e *engine.Entry, fields []field.Value) error {
	w.cells = append(w.cells[:0], &e.Key)
	isComplete := true
	isUnreadable := false
	for i := range fields {
		var cell any
		exists := true
		switch w.names[i] {
		case AllFields, nameField:
			others := w.findOthers(e.Key, e.Value)
			for j := range others {
				w.cells = append(w.cells, &others[j])
			}
			w.hasField[i] = true
			continue
		case wholeValue:
			cell = &e.Value
		case keySize:
			cell = e.Size
		case keyExpiry:
			cell = &e.Expires
		case keyRev:
			cell = session.RevCell(e.Rev)
		default:
			cell = &fields[i]
			exists = fields[i].Kind != field.Missing
			isUnreadable = isUnreadable || fields[i].IsUnreadable()
		}
		w.cells = append(w.cells, cell)
		w.hasField[i] = w.hasField[i] || exists
		isComplete = isComplete && exists
	}

	if !isComplete && secret.Is(e.Value) {
		w.secretRows++
	}
	if isUnreadable {
		w.unreadable.Add(e.Key, field.Value{Raw: e.Value})
	}
	return w.rows.Row(w.cells...)
}

// close ends the listing, and flushes it.
func (w *listWriter) close() error { return cmp.Or(w.rows.Close(), w.sink.out.Flush()) }

// abandon ends a listing that has failed. If some output has left the buffer, it may end within a
// row, so the remaining rows follow it. Errors are ignored in favor of the failure.
func (w *listWriter) abandon() {
	if w.sink.hasOutput {
		_ = cmp.Or(w.rows.Flush(), w.sink.out.Flush())
	}
}

// unseenFields returns the named fields that no value has had.
func (w *listWriter) unseenFields() (names []string) {
	for i, isSeen := range w.hasField {
		if !isSeen {
			names = append(names, w.names[i])
		}
	}
	return names
}
