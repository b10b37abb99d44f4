package tables

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"kvsh/format"
	"kvsh/format/files/internal/codec"
)

// columns holds the column names of a table and the role of each column.
type columns struct {
	names   []string
	known   map[string]bool // names, as a set
	unnamed []bool          // whether each column had no name in the header and is named after its position
	renamed []string        // the new names of columns that had a duplicate name

	// Zero-based column indexes, or -1 if the column is absent. rev and time are set only together, and op only for the
	// output of log.
	key, value, keyBase64, valueBase64, cf, op, rev, time int

	expiries []int // the columns with an expiry, in order
	keys     []int // the columns of a composite key, or nil
	extra    []int // columns that are dropped, unless the value is a JSON object of all columns
}

// column returns the index of the named column, or -1. If no name matches exactly, it ignores case and surrounding
// spaces.
func (c *columns) column(name string) int {
	i := slices.Index(c.names, name)
	if i < 0 && name != "" {
		i = slices.IndexFunc(c.names, func(s string) bool { return strings.EqualFold(strings.TrimSpace(s), name) })
	}
	return i
}

// cellNames returns the cells of the current row as column names. The row starts at offset at in the window. Spaces
// around a name are trimmed unless they are quoted or escaped.
func (t *Reader) cellNames(at int) []string {
	names := make([]string, len(t.fields))
	marked := t.markedColumn(t.fields)
	isSheet := marked >= 0
	keepsSpaces := isSheet && t.Opt.IsMerged // The names are those of stored fields, but a spreadsheet may have dropped their quotes.
	for i, field := range t.fields {
		written := t.In.Window()[at+t.starts[i]:]
		name := string(field)
		if bytes.HasPrefix(written, field) && !keepsSpaces {
			name = strings.TrimSpace(strings.TrimPrefix(name, codec.ByteOrderMark))
			if len(name) > 1 && name[0] == '"' && name[len(name)-1] == '"' && written[0] != '"' { // a quoted name that follows a space
				name = name[1 : len(name)-1]
			}
		}
		if isSheet {
			name = format.SheetName(name, i == 0 || i == marked)
		}
		names[i] = name
	}
	t.isSheet = isSheet
	return names
}

// hasWantedNames reports whether the current row, at offset at in the window, names the required columns.
func (t *Reader) hasWantedNames(at int) bool {
	t.columns = columns{names: t.cellNames(at)}
	for i, name := range t.names {
		t.names[i] = cmp.Or(name, NumberedColumn(i))
	}
	t.assignColumns()
	hasNames := t.hasNames()
	t.names, t.isSheet = nil, false
	return hasNames
}

// setNames sets the column names. A column with an empty name is named after its position.
func (t *Reader) setNames(names []string) error {
	t.columns = columns{known: map[string]bool{}}
	for i, name := range names {
		if !utf8.ValidString(name) && (t.Opt.Encoding != "bytes" || t.Opt.MakesObjects()) { // JSON cannot hold such a name
			return t.In.EncodingError()
		}
		if name == "" {
			t.addUnnamed()
			continue
		}
		isWanted := (strings.EqualFold(name, t.Opt.KeyName()) && !t.Opt.Number) || strings.EqualFold(name, t.Opt.Value) ||
			(!t.Opt.SelectsFields() && slices.Contains(codec.ExportFields, strings.ToLower(name)))
		if t.known[name] && isWanted {
			return t.In.LineError("two columns are named "+format.QuoteStart([]byte(name)), codec.Suggestion{Text: "number the records", Flags: []string{"--number"}})
		}
		if t.known[name] {
			name = t.unusedName(name, i)
			t.renamed = append(t.renamed, name)
		}
		t.known[name] = true
		t.names, t.unnamed = append(t.names, name), append(t.unnamed, false)
	}
	t.assignColumns()
	return nil
}

// NumberedColumn returns the default name of the column with zero-based index i.
func NumberedColumn(i int) string { return "column" + strconv.Itoa(i+1) }

// addUnnamed adds a column that is named after its number.
func (t *Reader) addUnnamed() {
	i := len(t.names)
	name := t.unusedName(NumberedColumn(i), i)
	t.known[name] = true
	t.names, t.unnamed = append(t.names, name), append(t.unnamed, true)
	t.extra = append(t.extra, i)
}

// unusedName appends the number of column i to a name until no other column has that name.
func (t *Reader) unusedName(name string, i int) string {
	for t.known[name] {
		name += "_" + strconv.Itoa(i+1)
	}
	return name
}

// assignColumns finds the columns that the options ask for.
func (t *Reader) assignColumns() {
	t.key, t.value, t.keyBase64, t.valueBase64, t.cf, t.op, t.rev, t.time = -1, -1, -1, -1, -1, -1, -1, -1
	if !t.Opt.Number {
		t.key, t.keyBase64 = t.column(t.Opt.KeyName()), t.column(t.Opt.KeyName()+"_b64")
	}
	if t.key < 0 && strings.Contains(t.Opt.Key, ",") { // a column that really has this name wins
		for name := range strings.SplitSeq(t.Opt.Key, ",") {
			t.keys = append(t.keys, t.column(name))
		}
	}
	if t.Opt.Value != "" {
		t.value, t.valueBase64 = t.column(t.Opt.Value), t.column(t.Opt.Value+"_b64")
	}
	var history []string // metadata columns, which are not part of the record
	if !t.Opt.SelectsFields() {
		history = t.assignExportColumns()
	}
	t.Out.NamesFamilies = t.cf >= 0
	t.extra = nil
	used := slices.Concat([]int{t.key, t.value, t.keyBase64, t.valueBase64, t.cf}, t.expiries, t.keys)
	for i, name := range t.names {
		if !slices.Contains(used, i) && !slices.Contains(history, strings.ToLower(name)) {
			t.extra = append(t.extra, i)
		}
	}
}

// assignExportColumns finds the columns of a kvsh export. It returns the names of any metadata columns added by get or
// log.
func (t *Reader) assignExportColumns() []string {
	t.value, t.valueBase64, t.cf = t.column("value"), t.column("value_b64"), t.column("cf")
	t.expiries = nil
	for _, name := range codec.ExpiryFields {
		if i := t.column(name); i >= 0 {
			t.expiries = append(t.expiries, i)
		}
	}
	slices.Sort(t.expiries)
	if t.column("rev") < 0 || t.column("time") < 0 {
		return nil
	}
	t.rev, t.time = t.column("rev"), t.column("time")
	if t.column("author") < 0 || t.column("op") < 0 {
		return []string{"rev", "time"}
	}
	t.op = t.column("op")
	return codec.LogFields
}

// listColumns sets Columns and KeyFields, once the last row has been read.
func (t *Reader) listColumns() {
	for i, name := range t.names {
		if i != t.key && i != t.keyBase64 {
			t.found.Columns = append(t.found.Columns, name)
		}
		if slices.Contains(t.keys, i) {
			t.Report.KeyFields = append(t.Report.KeyFields, name)
		}
	}
}

func (t *Reader) hasKey() bool {
	return t.Opt.Number || max(t.key, t.keyBase64) >= 0 || (t.keys != nil && !slices.Contains(t.keys, -1))
}

// hasNames reports whether the table has the required key and value columns.
func (t *Reader) hasNames() bool {
	return t.hasKey() && (t.Opt.MakesObjects() || max(t.value, t.valueBase64) >= 0)
}

// missingColumn returns the error for a table that lacks a required column. Every suggestion starts with the given
// flags.
func (t *Reader) missingColumn(flags []string) *codec.InputError {
	want := t.Opt.KeyName()
	missing := slices.Index(t.keys, -1)
	if t.hasKey() {
		want = cmp.Or(t.Opt.Value, "value")
	} else if missing >= 0 {
		want = strings.Split(t.Opt.Key, ",")[missing]
	}
	suggestions := t.Opt.KeySuggestions(t.names, want)
	for i := range suggestions {
		suggestions[i].Flags = slices.Concat(flags, suggestions[i].Flags)
	}
	return t.NoFieldError(t.names, want, suggestions)
}
