package listing

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/format"
	"kvsh/format/field"
	"kvsh/format/files"
)

// A table export is the inverse of importing a table: each key becomes a row, and each field of its
// JSON value becomes a column. For example, export --format csv --key id writes:
//
//	key   value                         id,total,note
//	eu:7  {"total":5}              ->   eu:7,5,
//	us:9  {"total":8,"note":"x"}        us:9,8,x
//
// Values have no schema, so a first scan finds the columns (export_columns.go), and a later one
// writes the rows (export_rows.go, export_sql.go). ExportTable then tells the user what the table
// could not represent, such as TTLs.

// A TableLayout says how ExportTable turns keys and values back into the table that they were
// imported from.
type TableLayout struct {
	// Key names the column of the keys, or lists the columns that they were joined from, separated
	// by commas. If it is empty, the keys are left out.
	Key string

	// Fields names the other columns, and any key columns that should not come first. If it is nil,
	// each top-level field gets a column.
	Fields []string

	// Separator is as in files.ExportOptions.
	Separator byte

	// paths maps a column that expandAllFields has added to Fields to the path of its field, such
	// as total to .total. A column without an element here is its own path.
	paths map[string]string
}

func (t TableLayout) omitsKeys() bool   { return t.Key == "" }
func (t TableLayout) namesFields() bool { return t.Fields != nil }

// valueFields returns the elements of t.Fields that name fields of the values, and not the key.
func (t TableLayout) valueFields() []string {
	keyNames := append(strings.Split(t.Key, ","), t.Key, field.Key)
	return slices.DeleteFunc(slices.Clone(t.Fields), func(name string) bool { return slices.Contains(keyNames, name) })
}

// A rowStyle says whether the rows of an export share their columns.
type rowStyle int

const (
	uniformRows rowStyle = iota // Every row has every column.
	objectRows                  // Each row is a JSON object with only the fields of its own value.
)

// An ExportCheck is called when an export has read all of its keys, and before it writes the end of
// its file. If it returns an error, the file stays incomplete.
type ExportCheck func(keyCount int64) error

// ExportTable writes a row for each selected key, and returns the number of keys. It reads the
// values at least twice: once to find the columns, and once to write the rows. SQL takes another
// scan to find the columns' types, as does a CSV file with binary data to find the columns that
// need base64.
func ExportTable(
	ctx context.Context, s *session.Session, sel *query.Selector, order *Order, layout TableLayout,
	f files.Format, w io.Writer, check ExportCheck,
) (int64, error) {
	query.NameFields(s, layout.valueFields()...)
	layout, err := expandAllFields(ctx, s, sel, order, layout)
	if err != nil {
		return 0, err
	}
	out, err := newTableOutput(s, f, w)
	if err != nil {
		return 0, err
	}
	out.options.Separator = layout.Separator
	if f == files.Sheet && !layout.omitsKeys() {
		out.origin = &sheetOrigin{family: s.Settings.Family}
		out.origin.databaseID, err = s.DB.DatabaseID(ctx)
		if err != nil {
			return 0, err
		}
	}
	keyRange, err := sel.Resolve(ctx)
	if err != nil {
		return 0, err
	}
	keyRange.Borrow = true
	defer order.Close()

	tail := &tailHolder{w: out.w}
	out.w = tail

	// Find the columns and write the rows in one view, so that both scans see the same data.
	var report exportReport
	err = s.DB.ViewAt(ctx, sel.At, func(tx engine.Tx) error {
		sorted, err := order.Sorted(ctx, s, sel.Filter(ctx, tx), keyRange)
		if err != nil {
			return err
		}
		report, err = writeTable(ctx, s, sorted, keyRange, layout, out)
		return err
	})
	if errors.Is(err, engine.ErrDamaged) {
		_ = tail.release() // The rows before the damage may be all that the user can save.
	}
	if err != nil {
		return 0, err
	}

	sel.NoteUnseenFields(ctx, s, order.withoutSkipped(report.unseenFields)...)
	if err := check(report.columns.keyCount); err != nil {
		return 0, err
	}
	if err := tail.release(); err != nil {
		return 0, err
	}

	report.columns.noteMisfits(s, f)
	NoteFormulas(s, report.formulaCount)
	if report.misreading != nil {
		warnOfMisreading(s, report.misreading)
	}
	return report.columns.keyCount, nil
}

// A tailHolder is a writer that holds back the last tailSize bytes or more, until release is called.
type tailHolder struct {
	w    io.Writer
	held []byte
}

// tailSize is more than the end of any format takes. A small table is held back as a whole.
const tailSize = 16 << 10

func (t *tailHolder) Write(p []byte) (int, error) {
	t.held = append(t.held, p...)
	if excess := len(t.held) - tailSize; excess >= tailSize {
		if _, err := t.w.Write(t.held[:excess]); err != nil {
			return 0, err
		}
		t.held = append(t.held[:0], t.held[excess:]...)
	}
	return len(p), nil
}

func (t *tailHolder) release() error {
	if len(t.held) == 0 {
		return nil
	}
	_, err := t.w.Write(t.held)
	return err
}

// expandAllFields replaces a * in layout.Fields with the top-level fields that the layout does not
// name. Finding them takes a scan of its own.
func expandAllFields(
	ctx context.Context, s *session.Session, sel *query.Selector, order *Order, layout TableLayout,
) (TableLayout, error) {
	named := layout.Fields
	star := slices.Index(named, AllFields)
	if star < 0 {
		return layout, nil
	}
	if len(named) == 1 {
		// A * by itself asks for the default.
		layout.Fields = nil
		return layout, nil
	}

	all, err := findAllFields(ctx, s, sel, order)
	if err != nil {
		return TableLayout{}, err
	}
	others, paths := layout.unnamedColumns(all)
	layout.Fields = slices.Concat(named[:star], others, named[star+1:])
	layout.paths = paths
	return layout, nil
}

// unnamedColumns returns a column name for each top-level field that t does not name, and the
// TableLayout.paths for these columns.
func (t TableLayout) unnamedColumns(topLevelFields []string) (names []string, paths map[string]string) {
	paths = map[string]string{}
	for _, name := range topLevelFields {
		// Without the dot, a field called key would be read as the key.
		path := "." + name
		column := name
		if name == field.Key && t.Key == field.Key {
			column = path // The key column has taken the name.
		}
		if slices.Contains(t.Fields, name) || slices.Contains(t.Fields, column) {
			continue
		}

		names = append(names, column)

		// The column "value" (field.Whole) keeps its path without a dot, because only that path
		// also finds the values that are not objects.
		if column != path && name != field.Whole {
			paths[column] = path
		}
	}
	return names, paths
}

// A tableOutput says where and in which format a table is written.
type tableOutput struct {
	w       io.Writer
	format  files.Format
	options format.Options

	// origin is nil unless the table is a sheet whose rows end in their bases.
	origin *sheetOrigin
}

// newTableOutput returns the output for a format, or an error if the format cannot hold a table.
func newTableOutput(s *session.Session, f files.Format, w io.Writer) (tableOutput, error) {
	options := s.Options()
	options.Terminal = options.Terminal && w == s.Data
	options.CRLF = true
	switch f {
	case files.CSV, files.Sheet:
		options.Mode, options.Sheet = format.CSV, f == files.Sheet
	case files.TSV:
		options.Mode, options.Header = format.TSV, true
	case files.JSON:
		options.Mode = format.JSON
	case files.JSONL:
		options.Mode = format.JSONL
	case files.SQL:
		if options.Terminal {
			w = format.NewTerminal(w)
		}
	default:
		return tableOutput{}, exit.Usagef("--key and --number write csv, sheet, tsv, json, jsonl or sql, not %s", f)
	}
	return tableOutput{w: w, format: f, options: options}, nil
}

// An exportReport holds what the user should be told about a table that has been written.
type exportReport struct {
	columns      *exportColumns
	unseenFields []string          // the columns that the user named, and that no written value had
	formulaCount int64             // the number of cells that a spreadsheet would evaluate
	misreading   *files.Misreading // how import would misread the table, if it would
}

// writeTable finds the columns of the entries in a range, and writes the entries to out.
func writeTable(
	ctx context.Context, s *session.Session, tx engine.Tx, r engine.Range, layout TableLayout, out tableOutput,
) (exportReport, error) {
	isJSON := out.format == files.JSON || out.format == files.JSONL
	style := uniformRows
	if isJSON && !layout.namesFields() {
		style = objectRows
	}
	columns, err := findExportColumns(ctx, s, tx, r, layout, style)
	if err != nil {
		return exportReport{}, err
	}
	if err := columns.checkReadable(ctx, s, tx, r); err != nil {
		return exportReport{}, err
	}
	if out.format != files.SQL { // SQL gives a repeated name a suffix.
		if err := columns.checkRepeatedNames(s); err != nil {
			return exportReport{}, err
		}
	}

	switch {
	case style == objectRows:
		return exportReport{columns: columns}, columns.writeObjects(ctx, s, tx, r, out)
	case out.format == files.SQL:
		unseen, err := columns.writeSQL(ctx, s, tx, r, out.w)
		return exportReport{columns: columns, unseenFields: unseen}, err
	case isJSON, out.options.Terminal:
		return columns.writeRows(ctx, s, tx, r, out)
	}

	// A CSV or TSV file may be imported again. The guard adds quotes if import would otherwise
	// mistake its dialect.
	guard := files.NewTableGuard(out.w, out.format, layout.Separator, layout.Key)
	out.w = guard
	report, err := columns.writeRows(ctx, s, tx, r, out)
	err = cmp.Or(err, guard.Close())
	report.misreading = guard.Misreading()
	return report, err
}

// checkReadable returns an error if a value hides the fields that the user has named in invalid JSON.
// It scans the range only if some value is not an object.
func (x *exportColumns) checkReadable(ctx context.Context, s *session.Session, tx engine.Tx, r engine.Range) error {
	if !x.fieldsArePaths || x.nonObjectCount == 0 {
		return nil
	}

	isKeyColumn := func(name string) bool { return slices.Contains(x.keyColumns, name) }
	names := slices.DeleteFunc(slices.Clone(x.fields), isKeyColumn)
	var unreadable field.Tally
	err := query.Each(ctx, s, tx, r, query.Job[bool]{
		NewWorker: func(context.Context) query.Worker[bool] {
			fieldsOf := x.fieldFinder(names)
			return func(entries []*engine.Entry, areUnreadable []bool) {
				for i, e := range entries {
					areUnreadable[i] = slices.ContainsFunc(fieldsOf(e.Key, e.Value), field.Value.IsUnreadable)
				}
			}
		},
		Use: func(e *engine.Entry, isUnreadable *bool) error {
			if *isUnreadable {
				unreadable.Add(e.Key, field.Value{Raw: e.Value})
			}
			return nil
		},
	})
	return cmp.Or(err, query.CheckReadable(unreadable))
}

// noteMisfits reports what the table has no proper place for: the fields of secrets (encrypted
// values), keys that could not be split, TTLs, and values that are not JSON objects.
func (x *exportColumns) noteMisfits(s *session.Session, f files.Format) {
	if x.fieldsArePaths {
		query.WarnOfSecretFields(s, x.secretCount)
	}
	if x.whyNotSplit != "" && f == files.SQL {
		s.Note("the keys are in one column, " + quote.Word(x.keyColumns[0]) + ", because " + x.whyNotSplit)
	}
	if x.expiringCount > 0 {
		s.Note(format.Plural(x.expiringCount, "key") + " will expire, but this export does not include TTLs")
	}
	if x.nonObjectCount > 0 && !x.fieldsArePaths {
		text := fmt.Sprintf("values that are not JSON objects, written in the column value: %d", x.nonObjectCount)
		if f != files.SQL {
			text += "; import --value value reads them"
		}
		s.Note(text)
	}
}

// checkRepeatedNames looks for columns that share a name, of which most readers keep only one. That
// loses data if one column has the keys and the other has a field, so it is then an error.
func (x *exportColumns) checkRepeatedNames(s *session.Session) error {
	names, _ := x.columnOrder()
	uses := map[string]int{}
	for _, name := range names {
		uses[name]++
		// Report each name once, at its first repetition.
		if uses[name] != 2 {
			continue
		}
		text := "more than one column is named " + quote.Word(name)
		if slices.Contains(x.keyColumns, name) {
			return exit.Usagef("%s", text).WithHint(keyColumnHint)
		}
		s.Note(text)
	}
	return nil
}

// NoteFormulas says that a CSV export has n cells that a spreadsheet would evaluate, unless n is 0.
func NoteFormulas(s *session.Session, n int64) {
	if n > 0 {
		s.Note(fmt.Sprintf("cells that a spreadsheet would treat as formulas: %d; --format sheet keeps them as text", n))
	}
}

// warnOfMisreading says that import would not read an exported table back. The table is correct,
// and may be meant for another program. So -q hides the warning, unless import would misread the
// table silently.
func warnOfMisreading(s *session.Session, m *files.Misreading) {
	advice := "; for that, export it with --format jsonl"
	if m.Flags != nil {
		advice = " without"
		for _, word := range m.Flags {
			advice += " " + quote.ForSh(word)
		}
	}
	s.Tell(notice.AlertIf(m.IsSilent, "import would not read this table back"+advice).As(notice.KindWarning))
}
