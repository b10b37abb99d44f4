package report

import (
	"bufio"
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/format"
	"kvsh/format/field"
	"kvsh/format/files"
)

// A TableLayout says how Export turns keys and values back into the table that import has made them of.
type TableLayout struct {
	Key    string   // the column of the keys, or the columns that they were joined from; empty: the keys are left out
	Fields []string // the other columns, and any key columns that should not come first; nil: all top-level fields
}

// ExportTable writes a row for each selected key. It reads the values twice, the first time to find the columns.
func ExportTable(ctx context.Context, s *session.Session, sel *query.Selector, t TableLayout, f files.Format, w io.Writer) error {
	options := s.Options()
	options.Terminal, options.CRLF = options.Terminal && w == s.Data, true
	switch f {
	case files.CSV, files.Sheet:
		options.Mode, options.Sheet = format.CSV, f == files.Sheet
	case files.TSV:
		options.Mode, options.Header = format.TSV, true
	case files.JSON:
		options.Mode = format.JSON
	case files.JSONL:
		options.Mode = format.JSONL
	default:
		return session.Usagef("--key and --number write csv, sheet, tsv, json or jsonl, not %s", f)
	}
	r, err := sel.Resolve(ctx)
	if err != nil {
		return err
	}
	r.Borrow = true
	var l *layout
	err = s.ViewAt(ctx, sel.At, func(tx engine.Tx) (err error) {
		tx = sel.Filter(ctx, tx)
		asObjects := t.Fields == nil && (f == files.JSON || f == files.JSONL)
		if l, err = findLayout(tx, r, t, asObjects); err != nil {
			return err
		}
		if asObjects {
			return l.writeObjects(tx, r, w, options)
		}
		return l.writeRows(s, tx, r, w, options)
	})
	if err != nil {
		return err
	}
	if l.expiring > 0 {
		s.Note(format.Plural(l.expiring, "key") + " will expire, but this export does not include TTLs")
	}
	if l.plain > 0 && t.Fields == nil {
		s.Note(fmt.Sprintf("values that are not JSON objects, written in the column value: %d; import --value value reads them", l.plain))
	}
	return nil
}

// A layout is the columns of an export.
type layout struct {
	keys   []string // the columns of the key: none, one, or one for each of its parts
	fields []string
	paths  bool // fields were named by the user, and may lead into objects and lists

	keyNamed map[string]bool // top-level fields of the values that have the name of a key column

	expiring, plain int64 // how many keys expire, and how many values are not objects
}

// A member is a top-level field of a value.
type member struct {
	quoted []byte // the name as it is written
	value  field.Value
}

func (m *member) name() []byte { return field.Value{Kind: field.String, Raw: m.quoted}.Text() }

// appendMembers appends the fields of a value. A value that is not an object has the one field "value".
func appendMembers(dst []member, value []byte) (members []member, isObject bool) {
	members = dst
	isObject = utf8.Valid(value) && field.Members(value, func(name, raw []byte) {
		members = append(members, member{name, field.Value{Kind: field.KindOf(raw[0]), Raw: raw}})
	})
	if !isObject {
		members = append(dst, member{[]byte(`"value"`), field.Value{Kind: field.Text, Raw: value}})
	}
	return members, isObject
}

// findLayout reads the entries to find the columns. A key of several columns needs no column of its own if the values
// still have these fields. Otherwise it is split, and if not every key can be, the list is taken as a single name.
func findLayout(tx engine.Tx, r engine.Range, t TableLayout, asObjects bool) (*layout, error) {
	l := &layout{fields: t.Fields, paths: t.Fields != nil, keyNamed: map[string]bool{}}
	parts := strings.Split(t.Key, ",")
	isInValues, canSplit := len(parts) > 1, len(parts) > 1
	known := map[string]bool{}
	var members []member
	for e, err := range tx.Scan(r) {
		if err != nil {
			return nil, err
		}
		var isObject bool
		if members, isObject = appendMembers(members[:0], e.Value); !isObject {
			l.plain++
		}
		if !e.Expires.IsZero() {
			l.expiring++
		}
		isInValues = isInValues && endsInFields(e.Key, parts, members)
		canSplit = canSplit && len(files.SplitKey([]byte(e.Key))) == len(parts)
		for i := range members {
			name := members[i].name()
			isKeyName := string(name) == t.Key || slices.Contains(parts, string(name))
			if isKeyName {
				l.keyNamed[string(name)] = true
			}
			if l.paths || known[string(name)] || asObjects && !isKeyName {
				continue
			}
			if len(l.fields) == maxColumns {
				return nil, session.Usagef("the values have more than %d fields", maxColumns).
					WithHint("choose the fields with --fields A,B, or write --format jsonl")
			}
			known[string(name)] = true
			l.fields = append(l.fields, string(name))
		}
	}
	switch {
	case t.Key == "":
	case isInValues && len(known) > 0:
	case isInValues && l.paths:
		l.fields = slices.Concat(slices.DeleteFunc(parts, func(name string) bool { return slices.Contains(t.Fields, name) }), t.Fields)
	case canSplit && !slices.ContainsFunc(parts, func(name string) bool { return known[name] }):
		l.keys = parts
	case known[t.Key]:
		return nil, session.Usagef("the values already have a field named %s", session.Quoted(t.Key)).
			WithHint("choose another name for the key column, or leave the keys out with --number")
	default:
		l.keys = []string{t.Key}
	}
	return l, nil
}

// maxColumns is the most fields that a table is written with. It is the limit of Excel, less the key.
const maxColumns = 16383

// endsInFields reports whether a key ends in the named fields as import joins them. It may begin with a prefix.
func endsInFields(key string, names []string, members []member) bool {
	cells := make([][]byte, len(names))
	for i, name := range names {
		at := slices.IndexFunc(members, func(m member) bool { return string(m.name()) == name })
		if at < 0 {
			return false
		}
		cells[i] = members[at].value.Text()
	}
	return strings.HasSuffix(key, string(files.JoinKey(nil, cells)))
}

// keyCells returns the cells of the key columns.
func (l *layout) keyCells(key string) [][]byte {
	if len(l.keys) > 1 {
		return files.SplitKey([]byte(key))
	}
	return [][]byte{[]byte(key)}[:len(l.keys)]
}

// arrange returns the names of all columns, and the position of each key column. A key column comes first, unless its
// name is among the fields and no value has such a field.
func (l *layout) arrange() (names []string, keyAt []int) {
	isPlaced := func(key string) bool { return slices.Contains(l.fields, key) && !l.keyNamed[key] }
	names = slices.Concat(slices.DeleteFunc(slices.Clone(l.keys), isPlaced), l.fields)
	first := 0
	for _, key := range l.keys {
		if isPlaced(key) {
			keyAt = append(keyAt, slices.Index(names, key))
		} else {
			keyAt = append(keyAt, first)
			first++
		}
	}
	return names, keyAt
}

// writeRows writes the entries with the same columns in every row.
func (l *layout) writeRows(s *session.Session, tx engine.Tx, r engine.Range, w io.Writer, o format.Options) error {
	names, keyAt := l.arrange()
	var columns []format.Column
	index := map[string]int{}
	for i, name := range names {
		index[name] = i
		columns = append(columns, format.Column{Name: name, Kind: format.Field})
	}
	for _, at := range keyAt {
		columns[at].Kind = format.Bytes
	}
	if len(columns) == 0 {
		return nil
	}
	var set *field.Set
	if l.paths {
		set = field.NewSet(names...)
	}
	rows, cells := format.NewRows(w, o, columns...), make([]any, len(columns))
	values, seen, isEmpty := make([]field.Value, len(names)), make([]bool, len(names)), true
	var members []member
	for e, err := range tx.Scan(r) {
		if err != nil {
			return err
		}
		isEmpty = false
		if l.paths {
			values = set.Find(e.Key, e.Value)
		} else {
			clear(values)
			members, _ = appendMembers(members[:0], e.Value)
			for i := range members {
				values[index[string(members[i].name())]] = members[i].value
			}
		}
		for i, v := range values {
			cells[i], seen[i] = v, seen[i] || v.Kind != field.Missing
		}
		for i, cell := range l.keyCells(e.Key) {
			cells[keyAt[i]], seen[keyAt[i]] = cell, true
		}
		if err := rows.Row(cells...); err != nil {
			return err
		}
	}
	if at := slices.Index(seen, false); at >= 0 && !isEmpty {
		query.NoteUnseenField(s, names[at])
	}
	return rows.Close()
}

// writeObjects writes each entry as a JSON object with the key in front of its own fields, in their own order.
func (l *layout) writeObjects(tx engine.Tx, r engine.Range, w io.Writer, o format.Options) error {
	out := bufio.NewWriterSize(w, 64<<10)
	before, between, after, empty := "", "\n", "\n", ""
	if o.Mode == format.JSON {
		before, between, after, empty = "[\n", ",\n", "\n]\n", "[]\n"
	}
	end := empty
	var object []byte
	for e, err := range tx.Scan(r) {
		if err != nil {
			return err
		}
		object = append(object[:0], '{')
		for i, cell := range l.keyCells(e.Key) {
			object = appendText(object, l.keys[i], cell)
		}
		if utf8.Valid(e.Value) && field.Members(e.Value, func(_, _ []byte) {}) {
			members := format.AppendEmbedded(nil, bytes.TrimSpace(e.Value))
			object = append(object, members[1:len(members)-1]...)
		} else {
			object = appendText(object, "value", e.Value)
		}
		object = append(bytes.TrimSuffix(object, []byte{','}), '}')
		out.WriteString(before)
		if _, err := out.Write(object); err != nil {
			return err
		}
		before, end = between, after
	}
	out.WriteString(end)
	return out.Flush()
}

// appendText appends a field with a string, and a comma. Bytes that are not UTF-8 are written as base64 in NAME_b64.
func appendText(dst []byte, name string, text []byte) []byte {
	if !utf8.Valid(text) {
		name, text = name+"_b64", base64.StdEncoding.AppendEncode(nil, text)
	}
	dst = append(format.AppendJSON(dst, []byte(name)), ':')
	return append(format.AppendJSON(dst, text), ',')
}
