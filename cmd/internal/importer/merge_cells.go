package importer

import (
	"bytes"
	"fmt"
	"slices"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/quote"
	"kvsh/engine"
	"kvsh/format"
	"kvsh/format/field"
)

// This file merges a row of a table, such as a CSV file, into a stored JSON object. Cells have no
// types, so a cell takes the type of the field that it replaces. If that field is a gap (missing or
// null), the cell takes the type that the field has in other records, which the schema (schema.go)
// knows.
//
//	stored field  cell     result
//	"Ada"         37       "37"
//	36            37       37
//	36            (empty)  null
//	36            old      an error
//	a gap         37       37 if other records have a number there, and otherwise "37"
//
// A column name with a dot is ambiguous: address.city may be a path to a nested field, or the name
// of a top-level field. The stored records decide that too.

// An inputTable describes the columns of an input that is a table.
type inputTable struct {
	columns []string
	schema  *schema

	// cells finds the cells of a row, by column.
	cells *field.Columns

	// parents has the paths with columns below them. For the column a.b.c, those are a and a.b.
	parents map[string]bool
}

func newInputTable(columns []string, keys *namespaces) inputTable {
	return inputTable{
		columns: columns,
		schema:  newSchema(columns, keys),
		cells:   field.NewColumns(columns...),
		parents: parentPaths(columns),
	}
}

func parentPaths(columns []string) map[string]bool {
	parents := map[string]bool{}
	for _, column := range columns {
		for i, c := range column {
			if c == '.' {
				parents[column[:i]] = true
			}
		}
	}
	return parents
}

// A destination is the field of a stored object that a cell is written to.
type destination struct {
	column int         // an index into inputTable.columns
	old    field.Value // the current value of the field, which may be missing

	// isPath means that the name of the column, such as address.city, is read as a nested field.
	isPath bool
}

// assignCells collects an assignment for each cell of a row that differs from its field. topLevel
// has the top-level fields of the target, by column.
func (m *merger) assignCells(tx engine.Tx, t target, topLevel []field.Value, row []byte) error {
	cells, _ := m.table.cells.Find(row)
	m.shifts.addRow(t.doc, cells)

	stored := storedFields{schema: m.table.schema, doc: t.doc, topLevel: topLevel}
	for column, cell := range cells {
		name := m.table.columns[column]
		if cell.Kind == field.Missing {
			continue
		}
		if !t.isNew && slices.Contains(m.keyFields, name) {
			continue
		}

		// Skip unchanged cells first, because settling a destination may scan the database.
		likely := stored.likelyDestination(column)
		if isUnchanged(cell, likely.old) || m.table.isFlattened(name, cell, likely.old) {
			continue
		}

		dest, err := m.table.settleDestination(tx, likely)
		if err != nil {
			return err
		}
		if err := m.assignCell(t.key, cell, dest); err != nil {
			return err
		}
	}
	return nil
}

// storedFields has the fields of the stored object doc, by column.
type storedFields struct {
	schema   *schema
	doc      []byte
	topLevel []field.Value

	// nested is read when a column first needs it.
	nested []field.Value
}

// likelyDestination returns the destination of a column as far as this object can tell. A name with
// a dot is taken for a path, unless the object has a top-level field of that name.
func (f *storedFields) likelyDestination(column int) destination {
	if f.topLevel[column].Kind != field.Missing || !f.schema.isDotted(column) {
		return destination{column: column, old: f.topLevel[column]}
	}
	if f.nested == nil {
		f.nested = f.schema.nestedFields(f.doc)
	}
	return destination{column: column, old: f.nested[column], isPath: true}
}

// settleDestination checks a likely destination against the other stored records, and returns the
// final one. Learning the schema takes a scan, so it is done only for a path or a gap. An existing
// top-level field that is not null already tells assignCell the place and the type.
func (t *inputTable) settleDestination(tx engine.Tx, likely destination) (destination, error) {
	if !likely.isPath && !isGap(likely.old) {
		return likely, nil
	}
	if err := t.schema.learn(tx); err != nil {
		return destination{}, err
	}

	if likely.isPath && !t.schema.isPath(likely.column) {
		// The dot is part of a name, as in Sepal.Length, so the cell becomes a new top-level field.
		return destination{column: likely.column}, nil
	}
	return likely, nil
}

// isFlattened reports whether a cell is empty only because its field, old, is an object or array
// whose members have columns of their own. Such a cell must not clear the field. Miller and pandas
// write both address and address.city if some other record has a null or empty address.
func (t *inputTable) isFlattened(column string, cell, old field.Value) bool {
	hasMembers := old.Kind == field.Object || old.Kind == field.List
	return hasMembers && cell.Empty() && t.parents[column]
}

// assignCell collects the assignment for a cell in the row of key. It refuses a cell that does not
// fit the type of the value that it replaces.
func (m *merger) assignCell(key []byte, cell field.Value, dest destination) error {
	if isGap(dest.old) {
		m.fillGap(key, cell, dest)
		return nil
	}

	value, fits := convert(cell, dest.old.Kind)
	if !fits {
		name := quote.Word(m.table.columns[dest.column])
		text := fmt.Sprintf("field %s: %s is not %s", name, format.QuoteStart(cell.Text()), dest.old.Kind.Describe())
		return &exit.Error{Code: exit.BadInput, Msg: text}
	}
	m.assign(dest, value)
	return nil
}

// fillGap is assignCell for a field that is missing or null. An empty cell leaves the gap as it is.
func (m *merger) fillGap(key []byte, cell field.Value, dest destination) {
	text := cellText(cell)
	if len(text) == 0 {
		return
	}

	name := m.table.columns[dest.column]
	if !m.table.schema.isStored[dest.column] {
		m.additions.addField(name)
	}

	// The type of another record is only a guess, so a cell that does not fit stays text.
	value, fits := convert(cell, m.table.schema.kindOf(key, dest.column))
	if !fits || isNullWord(text) {
		m.additions.addText(name, cell)
	}
	m.assign(dest, value)
}

func (m *merger) assign(dest destination, value []byte) {
	m.assignments = append(m.assignments, field.Assignment{
		Field:     m.table.columns[dest.column],
		IsPath:    dest.isPath,
		IsElement: dest.isPath && m.table.schema.isElement(dest.column),
		Value:     value,
	})
}

// cellText returns the cell that export writes for a field.
func cellText(v field.Value) []byte {
	if isGap(v) {
		return nil
	}
	return v.Text()
}

// isUnchanged reports whether a cell spells the value that the field old already has. Besides the
// spelling of export, it accepts other forms of the same number, and the words for null.
func isUnchanged(cell, old field.Value) bool {
	// A cell is null if the table has \N.
	if cell.Kind == field.Null {
		return isGap(old)
	}

	text := cell.Text()
	switch {
	case len(text) == 0:
		// This includes an empty array, which an SQL export writes as NULL.
		return old.Empty()
	case old.Kind == field.Null:
		return isNullWord(text)
	}
	return bytes.Equal(text, cellText(old)) || (old.Kind == field.Number && field.SameNumber(text, old.Raw))
}

// isNullWord reports whether a cell spells null as Miller or mysql does. The surname Null does not
// count.
func isNullWord(text []byte) bool { return string(text) == "null" || string(text) == "NULL" }

// convert returns a cell as a JSON value of the given kind. An empty cell becomes null, unless the
// kind is String. If the cell does not fit, convert returns it as a string, and fits is false.
func convert(cell field.Value, kind field.Kind) (value []byte, fits bool) {
	if kind == field.String || cell.Kind == field.Null {
		return cell.Raw, true
	}
	text := cell.Text()
	if len(text) == 0 {
		return []byte("null"), true
	}

	if kind == field.Bool {
		text = booleanText(text)
	}
	v := field.Parse(text)
	if v.Kind != kind {
		return cell.Raw, false
	}
	return v.Raw, true
}

// booleanText returns the JSON spelling of a boolean. Spreadsheets write TRUE, and SQLite writes 1.
func booleanText(text []byte) []byte {
	switch string(text) {
	case "1":
		return []byte("true")
	case "0":
		return []byte("false")
	}
	return bytes.ToLower(text)
}
