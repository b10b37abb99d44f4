package changes

import (
	"bytes"
	"slices"
	"strings"

	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/format"
	"kvsh/format/change"
	"kvsh/format/field"
)

// To print a change that many keys share only once ("folding", see foldingWriter), diff has to
// recognize that two keys have changed in the same way. This file regards a JSON object as a row,
// and reduces its difference to a list of comparable rowChanges:
//
//	old            new              rowChange
//	{"n":1}        {"n":2}          n  1 -> 2
//	{"n":1}        {"n":1,"a":7}    added field a
//	{"n":1,"a":7}  {"a":7,"n":1}    fields reordered
//
// The value of an added or removed field is not part of the rowChange, so a new column is one
// change for all rows, whatever it holds.

// A rowChange is one change to a JSON object. It is equal for all keys that share the change.
type rowChange struct {
	kind changeKind
	text string // the description that people see
}

type changeKind int

const (
	valueChanged changeKind = iota
	fieldAdded
	fieldRemoved

	// layoutChanged means that only the order or the formatting of the fields differs.
	layoutChanged

	// arrayChanged is a change within an array. It is never folded, because an index does not name
	// a column.
	arrayChanged
)

// A rowDiff lists the changes between two versions of a JSON object.
type rowDiff struct {
	changes []rowChange
	cells   map[rowChange]string // the value of each added or removed field
}

func (r rowDiff) hasChanges() bool { return len(r.changes) > 0 }

// compareRows returns the changes of a JSON object. For any other difference, it returns none.
func compareRows(o *format.Options, d history.Difference) rowDiff {
	areObjects := isObject(d.Old) && isObject(d.New)
	if !areObjects || bytes.Equal(d.Old.Value, d.New.Value) {
		return rowDiff{}
	}

	view := change.View{Width: o.Width}
	row := rowDiff{cells: map[rowChange]string{}}
	for _, p := range view.Parts(o.Shown(d.Old.Value), o.Shown(d.New.Value)) {
		isWholeValue := p.Name == ""
		if isWholeValue {
			return rowDiff{}
		}

		c := changeOfPart(p)
		row.changes = append(row.changes, c)
		if p.Old == nil {
			row.cells[c] = string(p.New)
		} else if p.New == nil {
			row.cells[c] = string(p.Old)
		}
	}
	if row.hasChanges() {
		return row
	}

	// The bytes differ, but no field does.
	text := "only reformatted"
	if !slices.Equal(memberNames(d.Old.Value), memberNames(d.New.Value)) {
		text = "fields reordered"
	}
	return rowDiff{changes: []rowChange{{kind: layoutChanged, text: text}}}
}

// changeOfPart classifies and describes the difference in one field.
func changeOfPart(p change.Part) rowChange {
	// p.Name is a path such as items.0.price, in which a nested number is taken for an array index.
	isIndex := func(name string) bool { return strings.Trim(name, "0123456789") == "" }
	nestedNames := strings.Split(p.Name, ".")[1:]
	switch {
	case slices.ContainsFunc(nestedNames, isIndex):
		return rowChange{kind: arrayChanged}
	case p.Old == nil:
		return rowChange{kind: fieldAdded, text: "added field " + p.Name}
	case p.New == nil:
		return rowChange{kind: fieldRemoved, text: "removed field " + p.Name}
	}

	uncolored := func(text string) string { return text }
	view := change.View{Removed: uncolored, Added: uncolored}
	oldAndNew, _ := view.Inline(p, 0) // Without a width, it always fits.
	return rowChange{kind: valueChanged, text: p.Name + "  " + oldAndNew}
}

// A rename is the removal of one field and the addition of another with the same content.
type rename struct{ removal, addition rowChange }

// findRenames pairs removed fields with added fields. As Git does for files, it sees a rename if
// more than half of the content is the same: more than half of the rows that lose one field gain
// the other with the same value. Rows in which the removed field was empty do not count.
func findRenames(differences []pendingDifference) []rename {
	filledCells := map[rowChange]int{} // by removal: the rows in which the field was not empty
	sameCells := map[rename]int{}      // the rows in which both fields have the same value
	for _, d := range differences {
		additionsByValue := map[string][]rowChange{}
		for _, c := range d.row.changes {
			if c.kind == fieldAdded {
				value := d.row.cells[c]
				additionsByValue[value] = append(additionsByValue[value], c)
			}
		}

		// Pair each removal with the first unpaired addition of the same value.
		for _, c := range d.row.changes {
			value := d.row.cells[c]
			if c.kind != fieldRemoved || isEmptyCell(value) {
				continue
			}
			filledCells[c]++
			candidates := additionsByValue[value]
			if len(candidates) > 0 {
				sameCells[rename{removal: c, addition: candidates[0]}]++
				additionsByValue[value] = candidates[1:]
			}
		}
	}

	var renames []rename
	for r, same := range sameCells {
		if 2*same > filledCells[r.removal] {
			renames = append(renames, r)
		}
	}
	return renames
}

func isEmptyCell(value string) bool { return value == "" || value == `""` || value == "null" }

func isObject(e *engine.Entry) bool { return e != nil && field.Parse(e.Value).Kind == field.Object }

func memberNames(object []byte) (names []string) {
	field.Members(object, func(name, _ []byte) { names = append(names, string(name)) })
	return names
}

// hasMovedMembers reports whether the names in two objects, at any depth, seem to differ only in
// their order. It is a cheap guess: the two lists of names differ, but have the same length in
// bytes.
func hasMovedMembers(a, b []byte) bool {
	a, b = appendNames(nil, a), appendNames(nil, b)
	return len(a) == len(b) && !bytes.Equal(a, b)
}

// appendNames appends the names in an object and in its nested objects, each followed by a NUL
// byte.
func appendNames(dst, object []byte) []byte {
	field.Members(object, func(name, value []byte) {
		dst = append(append(dst, name...), 0)
		if value[0] == '{' {
			dst = appendNames(dst, value)
		}
	})
	return dst
}
