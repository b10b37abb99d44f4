package listing

import (
	"context"
	"iter"
	"slices"
	"strings"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/query/advice"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/format/field"

	"github.com/spf13/cobra"
)

// An Order says how --sort arranges the entries. The zero Order leaves them in the order of their
// keys. It is used in this sequence:
//
//  1. Bind declares the flags, whose arguments add the fields.
//  2. A method in key_properties.go decides what names such as size mean.
//  3. Scan sorts the entries and visits them. Alternatively, Sorted returns them for several
//     scans, and the caller then calls WarnOfMixedValues and Close.
//
// A sortRun (order_run.go) does the sorting. Its orderFindings record what the values were like,
// and decide whether the result is too doubtful to be printed.
type Order struct {
	KeysOnly bool // the caller needs no values of the sorted entries

	fields []sortField

	// These are the results of the latest sort.
	findings orderFindings
	spill    *spill // its temporary files; nil if the entries fit in memory
}

// A sortField is one field of --sort or --sort-natural.
type sortField struct {
	name       string
	descending bool
	isNatural  bool   // the flag is --sort-natural
	argument   string // the value of the flag that has named the field

	// An argument such as "City, State" or "-x" is ambiguous: it may be the name of one field, or
	// it may be two fields, or x in descending order. The order gets both readings, first the whole
	// argument, which isWholeArgument marks, and then its parts. A reading has no effect if no
	// value has its fields.
	isWholeArgument bool
}

// isOptional reports whether the sort goes ahead even if no value has the field. As in --where, a
// leading dot says that the name is no typo. It does not excuse an expression such as .items[].sku.
func (f *sortField) isOptional() bool {
	return strings.HasPrefix(f.name, ".") && !advice.IsExpression(f.name, nil)
}

// Bind declares --sort and --sort-natural, which add to the same list of fields.
func (o *Order) Bind(c *cobra.Command) {
	c.Flags().Func("sort", "sort by `FIELDS`, such as city,-total (- for descending, . if optional); repeatable",
		func(text string) error { return o.add(text, false) })
	c.Flags().Func("sort-natural", "sort by `FIELDS` such as key or version, with job:2 before job:10 and 1.9 before 1.10",
		func(text string) error { return o.add(text, true) })
}

// add appends the fields of one argument, such as city,-total.
func (o *Order) add(text string, isNatural bool) error {
	if strings.Contains(text, ",") || strings.HasPrefix(text, "-") {
		o.fields = append(o.fields, sortField{name: text, isNatural: isNatural, argument: text, isWholeArgument: true})
	}
	for name := range strings.SplitSeq(text, ",") {
		name, descending := strings.CutPrefix(name, "-")
		if name == "" {
			return exit.Usagef("a name is empty")
		}
		o.fields = append(o.fields, sortField{name: name, descending: descending, isNatural: isNatural, argument: text})
	}
	return nil
}

// IsSet reports whether a field to sort by was given.
func (o *Order) IsSet() bool { return len(o.fields) > 0 }

// fieldsToShow returns the names of the fields that people should see beside the keys.
func (o *Order) fieldsToShow(s *session.Session) (names []string) {
	for _, f := range o.findings.fields {
		if f.exists && s.ForPeople() && !slices.Contains(names, f.name) {
			names = append(names, f.name)
		}
	}
	return names
}

// withoutSkipped removes the fields that the latest sort has skipped from names. The sort reports
// those fields itself.
func (o *Order) withoutSkipped(names []string) []string {
	return slices.DeleteFunc(names, func(name string) bool { return slices.Contains(o.findings.skippedFields, name) })
}

// Scan calls f with the selected entries in this order. Entries without a field come last, and ties
// are in the order of their keys, even with --reverse, which only flips the direction of each
// field. --limit applies to the sorted entries.
//
// If names is not nil, f also gets the values of the fields that names returns. It is a function
// because the caller may choose those fields only after the sort has found out which of its own
// fields exist.
func (o *Order) Scan(ctx context.Context, s *session.Session, sel *query.Selector, names func() []string, f func(*engine.Entry, []field.Value) error) error {
	r, err := sel.Resolve(ctx)
	if err != nil {
		return err
	}
	r.Borrow = true

	progress := s.StartProgress("list")
	defer progress.End()
	defer o.Close()

	err = s.DB.ViewAt(progress.Context(ctx), sel.At, func(tx engine.Tx) error {
		entries, err := o.sort(ctx, s, sel.Filter(ctx, progress.Scanning(tx)), r)
		if err != nil {
			return err
		}
		if err := sel.CheckDoubts(ctx, s); err != nil {
			return err
		}
		if names == nil {
			return query.EachOf(ctx, entries, query.EntryJob(func(e *engine.Entry) error { return f(e, nil) }))
		}
		return query.EachOf(ctx, entries, query.FieldJob(names(), f))
	})
	if s.HasShown(err) {
		o.WarnOfMixedValues(s)
	}
	return err
}

// Sorted returns a transaction whose scans yield the entries of tx.Scan(r) in this order, whatever their range. It returns
// tx itself if the order is not set. The caller must close the order.
func (o *Order) Sorted(ctx context.Context, s *session.Session, tx engine.Tx, r engine.Range) (engine.Tx, error) {
	if !o.IsSet() {
		return tx, nil
	}
	r.Borrow = true
	entries, err := o.sort(ctx, s, tx, r)
	return sortedTx{tx, entries}, err
}

// Close releases the temporary files of a large sort. The sorted entries are no longer valid afterwards.
func (o *Order) Close() {
	o.spill.close()
	o.spill = nil
}

// A sortedTx is a transaction whose Scan ignores its range, and yields the sorted entries.
type sortedTx struct {
	engine.Tx
	entries iter.Seq2[engine.Entry, error]
}

func (t sortedTx) Scan(engine.Range) iter.Seq2[engine.Entry, error] { return t.entries }

// sort reads the entries in a range and returns them in this order. They are borrowed from tx.
// It fails if that order is probably not what the user expects.
func (o *Order) sort(ctx context.Context, s *session.Session, tx engine.Tx, r engine.Range) (iter.Seq2[engine.Entry, error], error) {
	if err := o.checkColumns(s.Header()); err != nil {
		return nil, err
	}

	o.Close()
	run := newSortRun(s, tx, r, o)
	entries, err := run.sort(ctx)
	o.findings, o.spill = run.findings, run.spill
	if err != nil {
		return nil, err
	}
	return entries, o.findings.check()
}

// checkColumns returns an error if a table has no column for a field of the order. The parts of an
// argument such as "City, State" need no columns if the whole argument is one.
func (o *Order) checkColumns(header session.Header) error {
	var names []string
	for _, f := range o.fields {
		isField := !f.isWholeArgument && !isKeyProperty(f.name)
		if isField && !header.Has(f.argument) {
			names = append(names, f.name)
		}
	}
	return header.Check(names...)
}

// WarnOfMixedValues prints the notes about the latest sort.
func (o *Order) WarnOfMixedValues(s *session.Session) { o.findings.note(s) }
