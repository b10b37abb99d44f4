// Package notation converts the amounts and dates of a region, such as 1.200,50 and 15.03.2026, to
// the forms that queries read: 1200.50 and 2026-03-15.
//
// One cell does not show whether it is an amount: 1.200 may also be a version. So an input is read
// twice. The survey passes every cell to Column.Observe, and Columns.Decide then chooses the columns
// in which all cells fit. A cell without a digit, such as NA, does not count and never changes. The
// second pass calls Column.Convert.
package notation

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"kvsh/format"
	"kvsh/format/field"
)

// A Notation is a way to write amounts or dates, named by the flag that selects it.
type Notation struct{ Flag, Value string }

// The flags that select a notation.
const (
	DecimalFlag = "--decimal"
	DatesFlag   = "--dates"
)

// opposite returns the notation that the other value of the flag selects.
func (n Notation) opposite() Notation {
	values := []string{".", ",", "mdy", "dmy"}
	return Notation{n.Flag, values[slices.Index(values, n.Value)^1]}
}

func (n Notation) String() string { return n.Flag + " " + n.Value }

// Describe returns a clause that says what distinguishes the notation.
func (n Notation) Describe() string {
	switch n.Value {
	case ".":
		return "the decimal mark is a point"
	case ",":
		return "the decimal mark is a comma"
	case "mdy":
		return "the month comes first"
	}
	return "the day comes first"
}

// A reading is the result of parsing a cell in a notation.
type reading struct {
	fits      bool
	isEvident bool   // the cell needs converting, and is unlikely to be anything else
	unit      []byte // the currency or the percent sign that the conversion drops
}

// parse appends the converted form of a cell that has a digit and no white space around it.
func (n Notation) parse(dst, cell []byte) ([]byte, reading) {
	if n.Flag == DecimalFlag {
		return appendAmount(dst, cell, n.Value[0])
	}
	return appendDate(dst, cell, n.Value == "dmy")
}

// Columns are the columns of one input. After Decide they do not change.
type Columns struct {
	notations []Notation
	omitted   []string
	byName    map[string]*Column
	inOrder   []*Column
	isDecided bool
	scratch   []byte
}

// NewColumns begins a survey for a decimal mark (. or ,) and an order of dates (mdy or dmy), either
// of which may be empty. The omitted columns are not examined.
func NewColumns(decimal, dates string, omitted []string) *Columns {
	notations := []Notation{{DecimalFlag, decimal}, {DatesFlag, dates}}
	notations = slices.DeleteFunc(notations, func(n Notation) bool { return n.Value == "" })
	return &Columns{notations: notations, omitted: omitted, byName: map[string]*Column{}}
}

// IsDecided reports whether the survey is over.
func (cs *Columns) IsDecided() bool { return cs.isDecided }

// A Column holds the cells of a table or the strings of JSON records that have the same name. The
// methods of a nil Column do nothing.
type Column struct {
	name       string
	candidates []candidate
	chosen     *Notation // nil if the column stays as it is
	scratch    *[]byte
}

// Named returns the column with a name, or nil if its cells need no attention. A key may be a date,
// but it is no amount.
func (cs *Columns) Named(name string, isKey bool) *Column {
	c := cs.byName[name]
	if cs.isDecided && c != nil && c.chosen == nil {
		return nil
	}
	if cs.isDecided || c != nil || slices.Contains(cs.omitted, name) {
		return c
	}

	c = &Column{name: strings.Clone(name), scratch: &cs.scratch}
	for _, n := range cs.notations {
		if !isKey || n.Flag == DatesFlag {
			c.candidates = append(c.candidates, candidate{given: tally{notation: n}, opposite: tally{notation: n.opposite()}})
		}
	}
	cs.byName[c.name] = c
	cs.inOrder = append(cs.inOrder, c)
	return c
}

// A candidate compares a column with the notation that the user has given, and with the opposite
// one, which shows whether the user has mixed them up.
type candidate struct{ given, opposite tally }

// A tally counts the cells of a column that fit a notation.
type tally struct {
	notation      Notation
	fits, misfits int64
	firstMisfit   []byte

	// These describe the cells that fit.
	isEvident   bool   // one of them is evident; see reading
	isUndotted  bool   // an evident one has more than digits and points
	misreadCell []byte // an evident one that a query would take for another number, such as 13.400
	unit        []byte // the unit of those that have one
	lacksUnit   bool   // one of them has no unit
}

// Observe adds a cell to the survey.
func (c *Column) Observe(cell []byte) {
	if c == nil {
		return
	}
	var isTrimmed bool
	for i := range c.candidates {
		given, opposite := &c.candidates[i].given, &c.candidates[i].opposite
		if given.isHopeless() && opposite.misfits > 0 {
			continue
		}
		if !isTrimmed {
			if !hasDigit(cell) {
				return
			}
			cell, isTrimmed = bytes.TrimSpace(cell), true
		}

		given.add(cell, c.scratch)
		if opposite.misfits == 0 {
			opposite.add(cell, c.scratch)
		}
	}
}

func hasDigit(cell []byte) bool { return slices.ContainsFunc(cell, isDigit) }

// isHopeless reports whether so few cells fit that the rest of the column is not worth parsing.
func (t *tally) isHopeless() bool { return t.misfits > 100 && t.misfits > 10*t.fits }

func (t *tally) add(cell []byte, scratch *[]byte) {
	var r reading
	*scratch, r = t.notation.parse((*scratch)[:0], cell)
	if !r.fits || !t.addUnit(r.unit) {
		if t.misfits == 0 {
			t.firstMisfit = bytes.Clone(cell)
		}
		t.misfits++
		return
	}

	t.fits++
	if r.isEvident && t.notation.Flag == DecimalFlag {
		t.isUndotted = t.isUndotted || len(bytes.Trim(cell, "-.0123456789")) > 0
		if t.misreadCell == nil && t.notation.Value == "," && field.IsNumber(cell) {
			t.misreadCell = bytes.Clone(cell)
		}
	}
	t.isEvident = t.isEvident || r.isEvident
}

// addUnit reports whether a cell with a unit, or with none, is still comparable with the earlier
// cells once the units are dropped. A statement often shows the currency in only some rows, but 5%
// beside 5 means something else.
func (t *tally) addUnit(unit []byte) bool {
	switch {
	case unit == nil:
		t.lacksUnit = true
	case t.unit == nil:
		t.unit = bytes.Clone(unit)
	case !bytes.Equal(unit, t.unit):
		return false
	}
	return !t.lacksUnit || string(t.unit) != percent
}

func (t *tally) allFit() bool { return t.fits > 0 && t.misfits == 0 }

// nearlyFits reports whether a column seems meant to be converted, but has cells that prevent it.
// That does not hold for versions and IP addresses, some of which look like amounts by chance.
func (t *tally) nearlyFits() bool {
	mayBeVersions := t.notation.Flag == DecimalFlag && !t.isUndotted && isVersionLike(t.firstMisfit)
	return t.isEvident && t.misfits > 0 && t.fits >= t.misfits && !mayBeVersions
}

// provesGiven reports whether the column fits only the given notation.
func (c *candidate) provesGiven() bool { return c.given.allFit() && c.opposite.misfits > 0 }

// provesOpposite reports whether the column needs converting, and fits only the opposite notation.
func (c *candidate) provesOpposite() bool {
	return c.given.misfits > 0 && c.opposite.allFit() && c.opposite.isEvident
}

// A Refusal says why an input cannot be converted as the user has asked.
type Refusal struct {
	Reason  string
	Instead Notation // the notation that the input has, if that is the reason
}

// Decide ends the survey. It refuses an input that has the opposite notation, whose ambiguous
// columns would be converted wrongly. It also refuses to leave amounts such as 13.400 unconverted,
// because a query would count them as 13.4.
func (cs *Columns) Decide() *Refusal {
	cs.isDecided = true
	isProven := map[Notation]bool{}
	for c, candidate := range cs.allCandidates {
		if candidate.given.allFit() && candidate.given.isEvident {
			c.chosen = &candidate.given.notation
		}
		if candidate.provesGiven() {
			isProven[candidate.given.notation] = true
		}
	}

	for c, candidate := range cs.allCandidates {
		given := &candidate.given
		switch {
		case candidate.provesOpposite() && !isProven[given.notation]:
			return &Refusal{Reason: c.describeMisfit(given), Instead: candidate.opposite.notation}
		case given.nearlyFits() && given.misreadCell != nil:
			return &Refusal{Reason: fmt.Sprintf("%s, so %s would stay, and count as a fraction; correct that cell, or import with --omit",
				c.describeMisfit(given), format.QuoteStart(given.misreadCell))}
		}
	}
	return nil
}

func (cs *Columns) allCandidates(yield func(*Column, *candidate) bool) {
	for _, c := range cs.inOrder {
		for i := range c.candidates {
			if !yield(c, &c.candidates[i]) {
				return
			}
		}
	}
}

func (c *Column) describeMisfit(t *tally) string {
	text := fmt.Sprintf("%s in the column %s ", format.QuoteStart(t.firstMisfit), format.QuoteStart([]byte(c.name)))
	if _, r := t.notation.parse(nil, t.firstMisfit); r.fits {
		return text + "has another unit than the cells above it"
	}
	return text + "does not fit " + t.notation.String()
}

// Converted returns the names of the columns that a flag converts.
func (cs *Columns) Converted(flag string) (names []string) {
	for _, c := range cs.inOrder {
		if c.chosen != nil && c.chosen.Flag == flag {
			names = append(names, c.name)
		}
	}
	return names
}

// Obstacles describes the cells that keep a column from being converted, although it seems meant
// to be.
func (cs *Columns) Obstacles() (texts []string) {
	for c, candidate := range cs.allCandidates {
		if c.chosen == nil && (candidate.given.nearlyFits() || candidate.provesOpposite()) {
			texts = append(texts, c.describeMisfit(&candidate.given)+", so that column was not converted")
		}
	}
	return texts
}

// Convert appends the converted form of a cell to dst. If the cell stays as it is, Convert returns
// dst and false.
func (c *Column) Convert(dst, cell []byte) (_ []byte, ok bool) {
	if c == nil || !hasDigit(cell) {
		return dst, false
	}
	converted, r := c.chosen.parse(dst, bytes.TrimSpace(cell))
	if !r.fits {
		return dst, false // The file has changed since the survey.
	}
	return converted, true
}
