// Package columns writes fields of JSON values as columns of a table.
//
// Other programs should not use this package.
package columns

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"kvsh/cmd/selection"
	"kvsh/cmd/session"
	"kvsh/engine"
	"kvsh/format"
	"kvsh/format/field"

	"github.com/spf13/cobra"
)

// WholeValue is the name of a column with the whole value.
const WholeValue = "\x00"

func Bind(c *cobra.Command, names *[]string, usage string) {
	c.Flags().Func("fields", usage, func(text string) error {
		*names = strings.Split(text, ",")
		if slices.Contains(*names, "") {
			return session.Usagef("a name is empty")
		}
		return nil
	})
}

// List writes a row with fields for each selected key. It sorts the rows by the field sortBy, unless that is "".
func List(ctx context.Context, s *session.Session, sel *selection.Selector, names []string, sortBy string) error {
	r, err := sel.Resolve(ctx)
	if err != nil {
		return err
	}
	r.Borrow = true
	columns := []format.Column{{Name: "key", Kind: format.Bytes}}
	for _, name := range names {
		c := format.Column{Name: name, Kind: format.Field}
		if name == WholeValue {
			c = format.Column{Name: "value", Kind: format.Bytes}
		}
		columns = append(columns, c)
	}
	rows, set, seen, isEmpty := s.Rows(columns...), field.NewSet(names...), make([]bool, len(names)), true
	write := func(e *engine.Entry) error {
		isEmpty = false
		cells := []any{e.Key}
		for i, v := range set.Find(e.Key, e.Value) {
			seen[i] = seen[i] || v.Kind != field.Missing || names[i] == WholeValue
			if names[i] == WholeValue {
				cells = append(cells, e.Value)
			} else {
				cells = append(cells, v)
			}
		}
		return rows.Row(cells...)
	}
	if sortBy == "" {
		err = selection.Scan(ctx, s, "list", sel, write)
	} else {
		err = scanSorted(ctx, s, sel, r, sortBy, write)
	}
	if err = cmp.Or(err, rows.Close()); err != nil {
		return err
	}
	if at := slices.Index(seen, false); at >= 0 && !isEmpty {
		selection.RemarkUnseen(s, names[at])
	}
	if isEmpty && sel.Where != nil && sel.Unseen() == "" {
		s.Tell("no value with " + sel.Where.String())
	}
	return nil
}

// scanSorted calls f with the selected entries, sorted by a field. Entries without the field come last.
func scanSorted(ctx context.Context, s *session.Session, sel *selection.Selector, r engine.Range, by string, f func(*engine.Entry) error) error {
	type entry struct {
		engine.Entry
		by field.Value
	}
	var all []entry
	reverse, limit := r.Reverse, r.Limit
	r.Reverse, r.Limit = false, 0 // they count after the sorting
	compare := func(a, b entry) int {
		order := a.by.Compare(b.by)
		if reverse && a.by.Empty() == b.by.Empty() {
			order = -order
		}
		return cmp.Or(order, strings.Compare(a.Key, b.Key))
	}
	cut := func(most int) {
		if limit > 0 && len(all) > most {
			slices.SortFunc(all, compare)
			all = all[:limit]
		}
	}
	p := s.StartProgress("list")
	defer p.End()
	err := s.ViewAt(p.Context(ctx), sel.At, func(tx engine.Tx) error {
		set, seen := field.NewSet(by), false
		for e, err := range sel.Filter(ctx, p.Scanning(tx)).Scan(r) {
			if err != nil {
				return err
			}
			v := set.Find(e.Key, e.Value)[0]
			seen = seen || v.Kind != field.Missing
			all = append(all, entry{e, v}) // the entry is borrowed until the transaction ends, and v is part of it
			cut(2*limit + 1000)
		}
		if !seen && len(all) > 0 {
			return selection.NoField(s, by, "has")
		}
		cut(limit)
		slices.SortFunc(all, compare)
		for i := range all {
			if err := f(&all[i].Entry); err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil {
		sel.ExplainUnseen(s)
	}
	return err
}
