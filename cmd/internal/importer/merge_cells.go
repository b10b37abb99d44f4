package importer

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/quote"
	"kvsh/engine"
	"kvsh/format"
	"kvsh/format/field"
	"kvsh/format/files"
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

	// outer has, for each column, the columns whose names are paths above it.
	outer [][]int
}

func newInputTable(columns []string, keys *namespaces) inputTable {
	t := inputTable{
		columns: columns,
		schema:  newSchema(columns, keys),
		cells:   field.NewColumns(columns...),
		parents: parentPaths(columns),
		outer:   make([][]int, len(columns)),
	}

	indexOf := map[string]int{}
	for i, column := range columns {
		indexOf[column] = i
	}
	for i, column := range columns {
		// The added dot makes the column a count as one above the column .a, which is a path to it.
		for parent := range parentPaths([]string{strings.TrimPrefix(column, ".") + "."}) {
			if outer, ok := indexOf[parent]; ok && outer != i {
				t.outer[i] = append(t.outer[i], outer)
			}
		}
	}
	return t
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

	stored := storedFields{table: &m.table, cells: cells, doc: t.doc, topLevel: topLevel}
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
		isFullRow := t.isNew && m.o.IsUpsert
		if !isFullRow && (isUnchanged(cell, likely.old) || m.table.isFlattened(name, cell, likely.old)) {
			continue
		}

		dest, err := m.settleDestination(tx, likely, t.isNew)
		if err != nil {
			return err
		}
		// An empty cell leaves a gap as it is. In a full row it becomes a field, but not a nested one.
		becomesField := isFullRow && !dest.isPath && !m.table.parents[name]
		if isGap(dest.old) && len(cellText(cell)) == 0 && !becomesField {
			continue
		}
		if err := m.assignCell(t.key, cell, dest); err != nil {
			return err
		}
	}
	return nil
}

// storedFields has the fields of the stored object doc that belong to the cells of a row, by column.
type storedFields struct {
	table    *inputTable
	cells    []field.Value
	doc      []byte
	topLevel []field.Value

	// nested is read when a column first needs it.
	nested []field.Value
}

// likelyDestination returns the destination of a column as far as this object can tell. A name with
// a dot is taken for a path, unless the object has a top-level field of that name. An empty cell
// clears nothing in a parent that the row spells out, because an export has both columns if some
// other record has the dotted name.
func (f *storedFields) likelyDestination(column int) destination {
	isFilled := func(column int) bool { return !f.cells[column].Empty() }
	mayBePath := f.topLevel[column].Kind == field.Missing && f.table.schema.isDotted(column)
	if !mayBePath || (!isFilled(column) && slices.ContainsFunc(f.table.outer[column], isFilled)) {
		return destination{column: column, old: f.topLevel[column]}
	}
	if f.nested == nil {
		f.nested = f.table.schema.nestedFields(f.doc)
	}
	return destination{column: column, old: f.nested[column], isPath: true}
}

// settleDestination checks a likely destination against the other stored records, and returns the
// final one. An existing top-level field that is not null already tells assignCell the place and
// the type. Anything else may take a scan to learn the schema. The cost of an upsert must not grow
// with the database, so it makes do with its sample, unless that has left the place of a cell in an
// existing record open.
func (m *merger) settleDestination(tx engine.Tx, likely destination, isNew bool) (destination, error) {
	if !likely.isPath && !isGap(likely.old) {
		return likely, nil
	}
	schema := m.table.schema
	isPlaceOpen := likely.isPath && !isNew && !schema.knowsPlace(likely.column)
	if !m.o.IsUpsert || isPlaceOpen {
		if err := schema.learn(tx); err != nil {
			return destination{}, err
		}
	}

	if likely.isPath && !schema.isPath(likely.column) {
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
	mayBeNumber := dest.old.Kind == field.Number || m.sheet != nil
	problem := "is not " + dest.old.Kind.Describe()
	switch {
	case mayBeNumber && hasThousandsPoint(cell.Text(), dest.old.Text()):
		problem = "looks like the stored number with a thousands point"
	case fits:
		m.assign(dest, value)
		return nil
	}

	name := quote.Word(m.table.columns[dest.column])
	misfit := &exit.Error{Code: exit.BadInput, Msg: fmt.Sprintf("field %s: %s %s", name, format.QuoteStart(cell.Text()), problem)}
	if mayBeNumber && files.IsAmount(cell.Text()) {
		return misfit.WithHint("--decimal . (1,200.50) or --decimal , (1.200,50) converts such cells; check the others with --dry-run --diff")
	}
	return misfit
}

// hasThousandsPoint reports whether a cell is a whole number with a point before its last three
// digits. A German spreadsheet may save 1200 as 1.200, which would be stored as a fraction.
func hasThousandsPoint(cell, number []byte) bool {
	thousands, rest, _ := bytes.Cut(cell, []byte("."))
	return len(rest) == 3 && string(thousands)+string(rest) == string(number) && field.Parse(number).Kind == field.Number
}

// fillGap is assignCell for a field that is missing or null.
func (m *merger) fillGap(key []byte, cell field.Value, dest destination) {
	text := cellText(cell)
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
