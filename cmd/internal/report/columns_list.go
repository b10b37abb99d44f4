package report

import (
	"cmp"
	"context"
	"slices"

	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/format"
	"kvsh/format/field"
)

// ListFields writes a row with the named fields for each selected key. If there is an order, it sorts the rows, and people
// also see what they are sorted by.
func ListFields(ctx context.Context, s *session.Session, sel *query.Selector, names []string, order Order) error {
	if err := order.resolve(ctx, s, sel); err != nil {
		return err
	}
	var w *listWriter
	write := func(e *engine.Entry) error {
		if w == nil { // only now does the order know which of its fields exist
			w = newListWriter(s, names, order.shown(s))
		}
		return w.write(e)
	}
	var err error
	if len(order.by) == 0 {
		err = query.Scan(ctx, s, "list", sel, write)
	} else {
		err = order.Scan(ctx, s, sel, write)
	}
	if w == nil {
		if err == nil {
			err = newListWriter(s, names, nil).rows.Close()
			sel.ExplainEmpty(s)
		}
		return err
	}
	if err := cmp.Or(err, w.rows.Close()); err != nil {
		return err
	}
	if at := slices.Index(w.seen, false); at >= 0 {
		query.NoteUnseenField(s, w.names[at])
	}
	return nil
}

type listWriter struct {
	rows  *format.Rows
	names []string // of the columns after the key
	set   *field.Set
	seen  []bool // whether any value had the field
	cells []any
}

// newListWriter returns a writer for the named columns, preceded by any sort fields that are not among them.
func newListWriter(s *session.Session, names, sorted []string) *listWriter {
	sorted = slices.DeleteFunc(sorted, func(name string) bool { return name == field.Key || slices.Contains(names, name) })
	names = slices.Concat(sorted, names)
	columns := []format.Column{{Name: "key", Kind: format.Bytes}}
	for _, name := range names {
		c := format.Column{Name: name, Kind: format.Field}
		switch name {
		case WholeValue:
			c = format.Column{Name: "value", Kind: format.Bytes}
		case keySize:
			c = format.Column{Name: "size", Kind: format.Size}
		case keyExpiry:
			c = format.Column{Name: "expires", Kind: format.Age}
		}
		columns = append(columns, c)
	}
	return &listWriter{rows: s.Rows(columns...), names: names, set: field.NewSet(names...), seen: make([]bool, len(names))}
}

func (w *listWriter) write(e *engine.Entry) error {
	w.cells = append(w.cells[:0], e.Key)
	for i, v := range w.set.Find(e.Key, e.Value) {
		var cell any
		exists := true
		switch w.names[i] {
		case WholeValue:
			cell = e.Value
		case keySize:
			cell = e.Size
		case keyExpiry:
			cell = e.Expires
		default:
			cell, exists = v, v.Kind != field.Missing
		}
		w.cells, w.seen[i] = append(w.cells, cell), w.seen[i] || exists
	}
	return w.rows.Row(w.cells...)
}
