package files

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"kvsh/format"
)

// ourFields are the fields of an export, and their equivalents in other programs.
var ourFields = []string{"key", "key_b64", "value", "value_b64", "cf", "rev", "time", "expires", "expiration", "ttl", "expiration_ttl"}

// logFields are the fields that log prints about a change besides the record.
var logFields = []string{"rev", "time", "author", "message", "op", "file", "offset", "length", "checksum"}

// columns are the names of the columns of a table, and what each is used for.
type columns struct {
	names   []string
	known   map[string]bool // the same names
	unnamed []bool          // columns whose name is only their number
	renamed []string        // names that another column had, too

	// Columns from 0, or -1. op and rev are set in the output of log.
	key, value, keyBase64, valueBase64, cf, expires, op, rev int

	keys  []int // the columns of a composite key, or nil
	extra []int // columns that are left out, unless the value is an object of all columns
}

// column returns the column of a name, or -1. Case and surrounding blanks count only if two names differ in them.
func (c *columns) column(name string) int {
	i := slices.Index(c.names, name)
	if i < 0 && name != "" {
		i = slices.IndexFunc(c.names, func(s string) bool { return strings.EqualFold(strings.TrimSpace(s), name) })
	}
	return i
}

// cellNames returns the names in the row just split, which begins at a place of the window. Blanks around a name are
// removed unless they are quoted or escaped.
func (t *table) cellNames(at int) []string {
	names := make([]string, len(t.fields))
	isSheet := t.Format != TSV && bytes.HasPrefix(t.fields[0], []byte{format.SheetMark})
	for i, field := range t.fields {
		written := t.window()[at+t.starts[i]:]
		name := string(field)
		if bytes.HasPrefix(written, field) {
			name = strings.TrimSpace(strings.TrimPrefix(name, byteOrderMark))
			if len(name) > 1 && name[0] == '"' && name[len(name)-1] == '"' && written[0] != '"' { // after a blank
				name = name[1 : len(name)-1]
			}
		}
		if isSheet {
			name = format.SheetName(name, i)
		}
		names[i] = name
	}
	t.isSheet = isSheet
	return names
}

// hasWantedNames reports whether the row just split, which begins at a place of the window, names the wanted columns.
func (t *table) hasWantedNames(at int) bool {
	t.columns = columns{names: t.cellNames(at)}
	for i, name := range t.names {
		t.names[i] = cmp.Or(name, numberedColumn(i))
	}
	t.assignColumns()
	hasNames := t.hasNames()
	t.names, t.isSheet = nil, false
	return hasNames
}

// setNames takes the names of the columns. An empty name stands for the number of its column.
func (t *table) setNames(names []string) error {
	t.columns = columns{known: map[string]bool{}}
	for i, name := range names {
		if !utf8.ValidString(name) && (t.Encoding != "bytes" || t.makesObjects()) { // JSON cannot hold such a name
			return t.notUTF8()
		}
		if name == "" {
			t.addUnnamed()
			continue
		}
		isWanted := strings.EqualFold(name, t.keyName()) && !t.Number || strings.EqualFold(name, t.Value) ||
			!t.namesFields() && slices.Contains(ourFields, strings.ToLower(name))
		if t.known[name] && isWanted {
			return t.failLine("two columns are named "+format.QuoteStart([]byte(name)), Suggestion{Text: "number the records", Flags: []string{"--number"}})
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

// numberedColumn is the name of column i, from 0, if the header gives it none.
func numberedColumn(i int) string { return "column" + strconv.Itoa(i+1) }

// addUnnamed adds a column that is named after its number.
func (t *table) addUnnamed() {
	i := len(t.names)
	name := t.unusedName(numberedColumn(i), i)
	t.known[name] = true
	t.names, t.unnamed = append(t.names, name), append(t.unnamed, true)
	t.extra = append(t.extra, i)
}

// unusedName appends the number of column i to a name until no other column has that name.
func (t *table) unusedName(name string, i int) string {
	for t.known[name] {
		name += "_" + strconv.Itoa(i+1)
	}
	return name
}

// assignColumns finds the columns that the options ask for.
func (t *table) assignColumns() {
	t.key, t.value, t.keyBase64, t.valueBase64, t.cf, t.expires, t.op, t.rev = -1, -1, -1, -1, -1, -1, -1, -1
	if !t.Number {
		t.key, t.keyBase64 = t.column(t.keyName()), t.column(t.keyName()+"_b64")
	}
	if t.key < 0 && strings.Contains(t.Key, ",") { // a column that really has this name wins
		for name := range strings.SplitSeq(t.Key, ",") {
			t.keys = append(t.keys, t.column(name))
		}
	}
	if t.Value != "" {
		t.value, t.valueBase64 = t.column(t.Value), t.column(t.Value+"_b64")
	}
	var history []string // columns that describe a change and are no part of the record
	if !t.namesFields() {
		history = t.assignOurColumns()
	}
	t.extra = nil
	used := append([]int{t.key, t.value, t.keyBase64, t.valueBase64, t.cf, t.expires}, t.keys...)
	for i, name := range t.names {
		if !slices.Contains(used, i) && !slices.Contains(history, strings.ToLower(name)) {
			t.extra = append(t.extra, i)
		}
	}
}

// assignOurColumns finds the columns of an export. It returns the names of those that get or log has added.
func (t *table) assignOurColumns() []string {
	t.value, t.valueBase64, t.cf = t.column("value"), t.column("value_b64"), t.column("cf")
	for _, name := range expiryFields {
		t.expires = max(t.expires, t.column(name))
	}
	switch {
	case t.column("rev") < 0 || t.column("time") < 0:
		return nil
	case t.column("author") < 0 || t.column("op") < 0:
		return []string{"rev", "time"}
	}
	t.op, t.rev = t.column("op"), t.column("rev")
	return logFields
}

// makesObjects reports whether the value of a record is an object of its fields.
func (o *ImportOptions) makesObjects() bool { return o.namesFields() && o.Value == "" }

func (t *table) hasKey() bool {
	return t.Number || max(t.key, t.keyBase64) >= 0 || t.keys != nil && !slices.Contains(t.keys, -1)
}

// hasNames reports whether the table has the columns that are wanted.
func (t *table) hasNames() bool {
	return t.hasKey() && (t.makesObjects() || max(t.value, t.valueBase64) >= 0)
}

// missingColumn is the error of a table without a wanted column. Each way begins with the given flags.
func (t *table) missingColumn(flags []string) *InputError {
	want := t.keyName()
	if t.hasKey() {
		want = cmp.Or(t.Value, "value")
	} else if i := slices.Index(t.keys, -1); i >= 0 {
		want = strings.Split(t.Key, ",")[i]
	}
	ways := t.keySuggestions(t.names, want)
	for i := range ways {
		ways[i].Flags = slices.Concat(flags, ways[i].Flags)
	}
	return t.noField(t.names, want, ways)
}
