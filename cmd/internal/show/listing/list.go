package listing

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/format/field"

	"github.com/spf13/cobra"
)

// ListFields writes a table with a row for each key and a column for each requested field. The
// columns are not all known at the start:
//
//   - A * stands for the top-level fields of the selected values, which takes a scan of its own.
//   - People also see the fields of --sort, but only those that the sort has found in the values.
//   - The column of Columns.NameOrTitle depends on the first row.
//
// So a fieldListing creates its writer only when the first row arrives. After the last row, it
// explains cells that have stayed empty, as they do if the name of a field is mistyped.

// AllFields stands in --fields for all top-level fields that the flag does not name.
const AllFields = "*"

// Columns says which parts of a value a listing shows after the key, in this order.
type Columns struct {
	Fields []string // the paths of fields, or AllFields
	Value  bool     // the whole value

	// NameOrTitle adds the top-level field called name or title, if the first row has one and it
	// fits beside the other columns. No other field is shown unasked, because it may be a password.
	NameOrTitle bool
}

func (c Columns) HasFields() bool    { return len(c.Fields) > 0 }
func (c Columns) HasAllFields() bool { return slices.Contains(c.Fields, AllFields) }

// In a list of column names, these reserved names stand for Columns.Value and Columns.NameOrTitle.
// They are control characters, so that they do not clash with the paths that users type.
const (
	wholeValue = "\x00"
	nameField  = "\x01"
)

// names returns the columns as one list of field paths and reserved names.
func (c Columns) names() []string {
	names := append([]string(nil), c.Fields...)
	if c.Value {
		names = append(names, wholeValue)
	}
	if c.NameOrTitle {
		names = append(names, nameField)
	}
	return names
}

// BindFields declares --fields, which appends to names.
func BindFields(c *cobra.Command, names *[]string, usage string) {
	c.Flags().Func("fields", usage, func(text string) error {
		*names = append(*names, strings.Split(text, ",")...)
		star := slices.Index(*names, AllFields)
		if star >= 0 && slices.Contains((*names)[star+1:], AllFields) {
			return exit.Usagef("* can be given only once")
		}
		if slices.Contains(*names, "") {
			return exit.Usagef("a name is empty")
		}
		return nil
	})
}

// ListFields writes a row with the given columns for each selected key. If there is an order, it
// sorts the rows, and output for people also shows the sort fields.
func ListFields(ctx context.Context, s *session.Session, sel *query.Selector, columns Columns, order Order) error {
	l := &fieldListing{s: s, sel: sel, order: &order, names: columns.names()}
	query.NameFields(s, columns.Fields...)
	l.dropRepeatedKeyColumn()
	repeatsValue := columns.Value && slices.Contains(columns.Fields, field.Whole)
	if repeatsValue && s.Options().NamesCells() {
		s.Note(`more than one column is named "value"; write .value for the field`)
	}

	sel.UseRows(s)
	if err := order.ResolveKeyProperties(ctx, s, sel, ""); err != nil {
		return err
	}
	if err := l.resolveAllFields(ctx); err != nil {
		return err
	}

	scanErr := l.writeRows(ctx)
	if l.hasRows() {
		return l.finish(ctx, scanErr)
	}
	if scanErr != nil {
		return scanErr
	}
	return l.finishEmpty(ctx)
}

// A fieldListing holds the state of one call of ListFields.
type fieldListing struct {
	s     *session.Session
	sel   *query.Selector
	order *Order

	// names lists the requested columns after the key, as Columns.names returns them. discovered
	// lists the top-level fields that AllFields or nameField stands for.
	names      []string
	discovered []string

	// writer is created for the first row. Only then does the order know which of its fields exist,
	// and only that row can resolve nameField.
	writer *listWriter
}

func (l *fieldListing) hasRows() bool { return l.writer != nil }

// dropRepeatedKeyColumn removes the field "key" from l.names, because the key is always the first
// column. It does nothing in output modes such as CSV, where a script finds a column by its
// position.
func (l *fieldListing) dropRepeatedKeyColumn() {
	output := l.s.Options()
	if output.NamesCells() || output.FitsColumns() {
		l.names = slices.DeleteFunc(slices.Clone(l.names), func(name string) bool { return name == field.Key })
	}
}

// resolveAllFields finds the fields that AllFields stands for, if it was requested. If there are
// too many, a drawn table shows the whole value instead.
func (l *fieldListing) resolveAllFields(ctx context.Context) error {
	star := slices.Index(l.names, AllFields)
	if star < 0 {
		return nil
	}

	fields, err := findAllFields(ctx, l.s, l.sel, l.order)
	if errors.Is(err, errTooManyFields) && l.s.Options().IsDrawn() {
		l.names = slices.Clone(l.names)
		l.names[star] = wholeValue
		return nil
	}
	l.discovered = fields
	return err
}

// writeRows scans the selected keys, and writes a row for each.
func (l *fieldListing) writeRows(ctx context.Context) error {
	if !l.order.IsSet() {
		return query.Run(ctx, l.s, "list", l.sel, query.FieldJob(l.names, l.writeRow))
	}

	// People also see the sort fields, so their output always needs the values.
	l.order.KeysOnly = len(l.names) == 0 && !l.s.ForPeople()
	return l.order.Scan(ctx, l.s, l.sel, l.shownNames, l.writeRow)
}

func (l *fieldListing) writeRow(e *engine.Entry, fields []field.Value) error {
	if !l.hasRows() {
		l.start(e)
	}
	return l.writer.write(e, fields)
}

// start fixes the columns and creates the writer.
func (l *fieldListing) start(firstRow *engine.Entry) {
	if slices.Contains(l.names, nameField) {
		l.discovered = findNameField(firstRow.Value)
	}
	l.writer = newListWriter(l.s, l.shownNames(), l.discovered)
}

// shownNames returns the requested columns, preceded by any other sort fields that should be shown.
func (l *fieldListing) shownNames() []string {
	hasColumn := func(name string) bool { return name == field.Key || slices.Contains(l.names, name) }
	sortNames := slices.DeleteFunc(l.order.fieldsToShow(l.s), hasColumn)
	return slices.Concat(sortNames, l.names)
}

// finish ends a listing that has rows, even if the scan has failed. If a check of the rows fails,
// a short listing prints nothing, and a long one stays unfinished.
func (l *fieldListing) finish(ctx context.Context, scanErr error) error {
	// HasShown is true after a success, and if the user has only left the pager early.
	var notes []notice.Notice
	if l.s.HasShown(scanErr) {
		notes = l.checkUnseenFields(ctx)
		if err := cmp.Or(query.CheckReadable(l.writer.unreadable), l.checkSelection(ctx)); err != nil {
			l.writer.abandon()
			return err
		}
	}

	err := cmp.Or(scanErr, l.writer.close())
	if l.s.HasShown(err) {
		// The order has already reported the secrets that it has met.
		if l.order.findings.secretCount == 0 {
			query.WarnOfSecretFields(l.s, l.writer.secretRows)
		}
		l.s.Tell(notes...)
	}
	return err
}

// finishEmpty explains why there are no rows, and writes an empty table.
func (l *fieldListing) finishEmpty(ctx context.Context) error {
	// With --where, query.WarnAfter prints this note.
	if l.sel.Where == nil {
		l.sel.NotePatternReadAsKey(l.s)
	}
	l.sel.ExplainEmpty(ctx, l.s)
	if err := l.checkSelection(ctx); err != nil {
		return err
	}
	l.sel.NoteNoMatch(l.s)
	return newListWriter(l.s, l.names, nil).close()
}

// checkSelection returns the error of any doubt about the selection.
func (l *fieldListing) checkSelection(ctx context.Context) error {
	if l.order.IsSet() {
		// The order has checked the selection before the first row.
		return l.s.DB.Refusal()
	}
	return l.sel.CheckDoubts(ctx, l.s)
}

// checkUnseenFields checks the columns that no value has, and returns the notes about them.
func (l *fieldListing) checkUnseenFields(ctx context.Context) []notice.Notice {
	// --where reports the fields that it tests, and it has also seen the values that it rejected.
	tested := l.sel.FieldsToShow(l.s)
	isTested := func(name string) bool { return slices.Contains(tested, name) }
	unseen := l.order.withoutSkipped(l.writer.unseenFields())
	return l.sel.CheckUnseenFields(ctx, l.s, slices.DeleteFunc(unseen, isTested)...)
}

// findNameField returns a list with the field of value that is called name, or else title, in any
// letter case. It returns nil if there is neither.
func findNameField(value []byte) []string {
	members, _ := appendMembers(nil, value)
	for _, wanted := range []string{"name", "title"} {
		for i := range members {
			name := string(members[i].name())
			if strings.EqualFold(name, wanted) {
				return []string{name}
			}
		}
	}
	return nil
}

// findAllFields returns the top-level fields of the selected values, in the order in which they
// first appear.
func findAllFields(ctx context.Context, s *session.Session, sel *query.Selector, order *Order) (names []string, err error) {
	r, err := sel.Resolve(ctx)
	if err != nil {
		return nil, err
	}
	r.Borrow = true
	if order.IsSet() {
		r.Limit = 0 // The limit applies after sorting.
	}

	progress := s.StartProgress("list")
	defer progress.End()
	err = s.DB.ViewAt(progress.Context(ctx), sel.At, func(tx engine.Tx) error {
		selected := sel.Filter(ctx, progress.Scanning(tx))
		columns, err := findExportColumns(ctx, s, selected, r, TableLayout{}, uniformRows)
		if err != nil {
			return err
		}
		names = columns.fields
		return nil
	})
	return names, err
}
