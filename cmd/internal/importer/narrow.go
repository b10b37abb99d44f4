package importer

import (
	"bytes"
	"strings"

	"kvsh/cmd/internal/message/quote"
	"kvsh/format/field"
	"kvsh/format/files"
)

// A row replaces the whole record of its key. So a table with only some of the columns, such as an
// export with --fields that a colleague has edited, would strip the other fields from every record
// that it touches. This file refuses such a table. JSON records are not checked, because a field
// that they lack may simply be optional.

// A rowLayout describes the objects that the rows of a table become.
type rowLayout struct {
	// names has the columns in lower case. A header that changes only its case loses no data.
	names map[string]bool

	// leadIns has the text before each cell, such as {"name":" and ,"city":".
	leadIns [][]byte
}

// layoutOf returns the layout of a table, given the value of one of its rows.
func layoutOf(row []byte) rowLayout {
	layout := rowLayout{names: map[string]bool{}}
	separator := "{"
	field.Members(row, func(quoted, _ []byte) {
		layout.names[strings.ToLower(string(nameOf(quoted)))] = true
		layout.leadIns = append(layout.leadIns, []byte(separator+string(quoted)+`:"`))
		separator = ","
	})
	return layout
}

// matches reports whether value is a row of the same layout, in which no cell has a quote. That is
// the usual case when a table is imported again, and is much faster to see than to parse the value.
func (l *rowLayout) matches(value []byte) bool {
	for _, leadIn := range l.leadIns {
		cell, ok := bytes.CutPrefix(value, leadIn)
		if !ok {
			return false
		}
		value = cell[bytes.IndexByte(cell, '"')+1:]
	}
	return string(value) == "}"
}

// nameOf decodes the name of a member of a JSON object.
func nameOf(quoted []byte) []byte { return field.Value{Kind: field.String, Raw: quoted}.Text() }

// CheckKeepsFields returns an error if old, a stored value that a row of the table is about to
// replace, has data in a field for which the table has no column. Call it only if the records have
// cells, and after the first write has been read.
func (in *Input) CheckKeepsFields(old []byte, mayMerge bool) error {
	if in.layout.matches(old) {
		return nil
	}

	lost := ""
	isObject := field.Members(old, func(quoted, raw []byte) {
		name := string(nameOf(quoted))
		if lost != "" || in.layout.names[strings.ToLower(name)] {
			return
		}
		value := field.Value{Kind: field.KindOf(raw[0]), Raw: raw}
		if !value.Empty() && !in.mayLackColumn(name) {
			lost = quote.Word(name)
		}
	})
	if !isObject || lost == "" {
		return nil
	}

	var ways []files.Suggestion
	if mayMerge {
		ways = append(ways, files.Suggestion{Text: "to keep the other fields", Flags: []string{"--on-conflict", "merge"}})
	}
	ways = append(ways, files.Suggestion{Text: "to replace whole records", Flags: []string{"--on-conflict", "replace"}})
	return in.refusal("the record would lose its field "+lost+", for which the table has no column", ways)
}

// mayLackColumn reports whether a stored field is meant to go: it has become the key, --omit names
// it, or --ragged has made it from a cell beyond the header.
func (in *Input) mayLackColumn(name string) bool {
	isSurplusCell := in.o.Ragged && strings.HasPrefix(name, "column")
	return strings.EqualFold(name, in.o.Key) || in.omitter.names(name) || isSurplusCell
}
