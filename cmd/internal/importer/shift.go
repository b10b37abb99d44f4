package importer

import (
	"slices"
	"strconv"
	"strings"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/message/quote"
	"kvsh/format/field"
)

// A shiftCheck recognizes a table that counts the elements of arrays from 1, as the CSV tool Miller
// does, while kvsh counts from 0. Merging such a table would shift each element by one place, and
// turn ["a","b"] into ["a","a","b"]:
//
//	column  cell  stored element  predecessor  effect
//	tags.1  a     b               a            overwrites an element with its predecessor
//	tags.2  b     (none)          b            appends an element
//
// A row shifts an array if it does both of these things. An ordinary edit can do that by chance, so
// the rows vote: call addRow for each row, and then err for the verdict.
type shiftCheck struct {
	arrays   []arrayVotes // the arrays that have no column for element 0
	elements []elementColumn
	paths    *field.Set // pathsPerElement paths for each of elements
}

// An elementColumn is one way to read the name of a column as a path through an array. The name
// sales.2025.1 has two, because either sales or sales.2025 may be the array, and only a record can
// tell which. The fields are indexes into the table's columns and into shiftCheck.arrays.
type elementColumn struct{ column, array int }

// pathsPerElement is how many paths are looked up for an elementColumn. For the column lines.2.sku,
// they are the array (lines), the element (lines.2), the field that the cell overwrites
// (lines.2.sku), and its predecessor (lines.1.sku).
const pathsPerElement = 4

// maxShiftDepth is how many names at the start of a column are searched for indexes. Without a
// limit, the paths would take memory in proportion to the square of the column's length.
const maxShiftDepth = 32

// arrayVotes counts the rows that shift one array, and the rows that edit it in some other way.
type arrayVotes struct {
	path                   string
	shiftedRows, otherRows int
	row                    rowEvidence
}

// rowEvidence is what the cells of the current row do to one array.
type rowEvidence struct {
	// Of the cells for existing elements, shiftedCells overwrite the element with its predecessor,
	// and otherCells differ from the predecessor.
	shiftedCells, otherCells int

	appends    bool // a cell is for an element that does not exist yet
	appendsNew bool // such a cell differs from its predecessor
}

// newShiftCheck finds the columns that may be array elements counted from 1. An array that has a
// column for element 0, or for a field of that element, is not suspect.
func newShiftCheck(columns []string) *shiftCheck {
	s := &shiftCheck{}
	named := parentPaths(columns)
	for _, column := range columns {
		named[column] = true
	}

	var paths []string
	arrayIndex := map[string]int{}
	for i, column := range columns {
		names := strings.Split(column, ".")
		for at := 1; at < min(len(names), maxShiftDepth); at++ {
			if indexIn(names[at]) < 1 {
				continue
			}
			array := strings.Join(names[:at], ".")
			if named[array+".0"] {
				continue
			}

			if _, ok := arrayIndex[array]; !ok {
				arrayIndex[array] = len(s.arrays)
				s.arrays = append(s.arrays, arrayVotes{path: array})
			}
			s.elements = append(s.elements, elementColumn{column: i, array: arrayIndex[array]})
			paths = append(paths, array, array+"."+names[at], column, array+"."+countedFromZero(names[at:]))
		}
	}

	s.paths = field.NewSet(paths...)
	return s
}

// indexIn returns the number that a name consists of, or 0.
func indexIn(name string) int {
	n, _ := strconv.Atoi(name)
	return n
}

// countedFromZero joins names to a path, and lowers each index by one.
func countedFromZero(names []string) string {
	names = slices.Clone(names)
	for i, name := range names {
		if indexIn(name) > 0 {
			names[i] = strconv.Itoa(indexIn(name) - 1)
		}
	}
	return strings.Join(names, ".")
}

func (s *shiftCheck) reset() {
	for i, a := range s.arrays {
		s.arrays[i] = arrayVotes{path: a.path}
	}
}

// addRow counts the votes of a row, given its cells by column and the object doc that it is merged
// into.
func (s *shiftCheck) addRow(doc []byte, cells []field.Value) {
	values := s.paths.Find("", doc)

	// Only the outermost array of a column counts, and it comes first in s.elements.
	lastColumn := -1
	for i, e := range s.elements {
		v := values[i*pathsPerElement:]
		array, element, current, predecessor := v[0], v[1], v[2], v[3]
		if array.Kind != field.List || e.column == lastColumn {
			continue
		}
		lastColumn = e.column

		cell, row := cells[e.column], &s.arrays[e.array].row
		switch {
		case cell.Empty():
		case element.Kind == field.Missing:
			row.appends = true
			row.appendsNew = row.appendsNew || !isUnchanged(cell, predecessor)
		case !isUnchanged(cell, predecessor):
			row.otherCells++
		case !isUnchanged(cell, current):
			row.shiftedCells++
		}
	}

	for i := range s.arrays {
		s.arrays[i].endRow()
	}
}

// endRow turns the evidence of the current row into a vote. A row without clear evidence abstains.
func (a *arrayVotes) endRow() {
	switch {
	case a.row.otherCells > a.row.shiftedCells:
		a.otherRows++
	case a.row.shiftedCells > 0 && a.row.appends:
		a.shiftedRows++
	case a.row.appendsNew:
		a.otherRows++
	}
	a.row = rowEvidence{}
}

// err refuses the table if most of the rows that have voted on an array shift it.
func (s *shiftCheck) err() error {
	for _, a := range s.arrays {
		if a.shiftedRows > a.otherRows {
			return &exit.Error{
				Code: exit.BadInput, Msg: "the table seems to count the elements of " + quote.Word(a.path) + " from 1, but indexes count from 0",
				Hint: notice.Hint("number those columns from 0, or leave them out"),
			}
		}
	}
	return nil
}
