package summary

import (
	"fmt"
	"math"

	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/session"
	"kvsh/format"
	"kvsh/format/field"
)

// This file prints the groups of a Grouping, one row each. For "stats total --by city", people see:
//
//	city    keys          sum  avg  median  max
//	Rome       3  ██████  600  200     150  400
//	Oslo       2  ███     300  150     150  200
//	(none)     1           20   20      20   20
//
// The bar shows the measure, which is the statistic by which groups without a natural order are
// sorted. Programs get no bar, and null as the name of the keys that lack the field.

// GroupOrders are the values of --sort for groups.
var GroupOrders = []string{"keys", "sum", "avg", "median", "max"}

// Write writes a row for each group, followed by any notes about the result.
func (g *Grouping) Write(s *session.Session) error {
	groups, hidden := g.groupsToShow(s)
	t := g.newGroupTable(s, groups)

	rows := s.Rows(t.columns()...)
	hasEstimates := false
	for _, group := range groups {
		cells, isEstimate := t.cells(group)
		hasEstimates = hasEstimates || isEstimate
		if err := rows.Row(cells...); err != nil {
			return err
		}
	}
	if err := rows.Close(); err != nil {
		return err
	}

	if hidden > 0 {
		g.noteHiddenGroups(s, hidden)
	}
	if hasEstimates {
		s.Note("some of the medians are estimates")
	}
	if first, second := g.Groups.Merged[0], g.Groups.Merged[1]; first != "" {
		s.Note(fmt.Sprintf("%s and %s are the same number, so they are in one group", quote.Word(first), quote.Word(second)))
	}
	return nil
}

// A screenful of groups leaves reservedLines for the heading, the notes and the prompt.
const (
	reservedLines = 8
	minScreenful  = 10
)

// groupsToShow returns the groups to print, in order. Without --limit, people see only one
// screenful of groups that have no natural order, and hidden is the number of the others.
func (g *Grouping) groupsToShow(s *session.Session) (groups []*field.Group, hidden int) {
	if g.Groups.Ordered && g.SortBy == "" {
		groups = g.Groups.All(nil, g.Reverse)
	} else {
		groups = g.Groups.All(g.measureOf, g.Reverse)
	}

	screenful := max(s.ScreenHeight()-reservedLines, minScreenful)
	mayHideGroups := s.ForPeople() && !g.Groups.Ordered
	switch {
	case g.Limit > 0:
		return groups[:min(g.Limit, len(groups))], 0
	case mayHideGroups && len(groups) > screenful:
		return groups[:screenful], len(groups) - screenful
	}
	return groups, 0
}

func (g *Grouping) noteHiddenGroups(s *session.Session, hidden int) {
	noun := "smaller group"
	if g.Reverse {
		noun = "larger group"
	}
	s.Note(format.Plural(int64(hidden), noun) + " not shown; --json shows all")
}

// measure returns the element of GroupOrders that is drawn as a bar.
func (g *Grouping) measure() string {
	switch {
	case g.SortBy != "":
		return g.SortBy
	case g.addsNumbers():
		return "sum"
	}
	return "keys"
}

// measureOf returns the measure of a group. It returns -Inf if the measure needs numbers and the
// group has none, so that the group sorts after the others.
func (g *Grouping) measureOf(group *field.Group) float64 {
	measure := g.measure()
	if measure == "keys" {
		return float64(group.Keys)
	}
	numbers := group.Numbers()
	switch {
	case numbers.N == 0:
		return math.Inf(-1)
	case measure == "avg":
		return numbers.Sum.Float() / float64(numbers.N)
	case measure == "median":
		return numbers.Quantile(0.5)
	case measure == "max":
		return numbers.Max
	}
	return numbers.Sum.Float()
}

// A groupTable lays out the rows of a Grouping.
type groupTable struct {
	*Grouping
	s *session.Session

	// forPeople adds the bars. fullBar is the measure at which a bar has its greatest width.
	forPeople bool
	fullBar   float64

	// hasBounds adds the ends of each range of numbers as two columns.
	hasBounds bool
}

func (g *Grouping) newGroupTable(s *session.Session, groups []*field.Group) *groupTable {
	t := &groupTable{Grouping: g, s: s, forPeople: s.ForPeople()}
	if t.forPeople {
		t.fullBar = t.scaleOfBars(groups)
	}

	// In a mode that does not name each cell, more columns would break scripts that count them.
	t.hasBounds = g.Groups.HasRanges() && s.Options().NamesCells()
	return t
}

// These widths are in columns of the terminal.
const (
	fullBarWidth    = 20 // the bar that is drawn for a format.Share of 1
	minBarWidth     = 6
	statisticsWidth = 70 // the rest of a row that has the sum, average, median and maximum
)

// scaleOfBars returns the measure that a full bar stands for. That is the largest measure, unless
// the bars must be shorter to leave room for the statistics.
func (t *groupTable) scaleOfBars(groups []*field.Group) float64 {
	largest := 0.0
	for _, group := range groups {
		if !lacksField(group) {
			largest = max(largest, t.measureOf(group))
		}
	}
	if !t.addsNumbers() {
		return largest
	}

	screenWidth := t.s.Options().Width
	if screenWidth <= 0 {
		return largest
	}
	longestBar := min(max(screenWidth-statisticsWidth, minBarWidth), fullBarWidth)
	// Raise the scale so that the largest measure gets a bar of only longestBar columns.
	return largest * (fullBarWidth / float64(longestBar))
}

// lacksField reports whether group is the group of the keys whose field By is missing or empty.
func lacksField(group *field.Group) bool { return group.Name == "" }

func (t *groupTable) columns() []format.Column {
	columns := fieldColumns(t.By, "keys")
	if t.forPeople {
		columns = append(columns, format.Column{Name: " ", Kind: format.Share})
	}
	if t.addsNumbers() {
		columns = append(columns, fieldColumns("sum", "avg", "median", "max")...)
	}
	if t.hasBounds {
		columns = append(columns, fieldColumns("range_from", "range_to")...)
	}
	return columns
}

// cells returns the row of a group, and whether its median is an estimate.
func (t *groupTable) cells(group *field.Group) (cells []any, isEstimate bool) {
	cells = []any{t.nameCell(group), numberCell(t.s, fmt.Sprint(group.Keys))}
	if t.forPeople {
		cells = append(cells, t.barCell(group))
	}
	if t.addsNumbers() {
		numbers := group.Numbers()
		cells = t.appendStatistics(cells, numbers)
		isEstimate = numbers.MedianIsEstimate()
	}
	if t.hasBounds {
		low, high := field.Bounds(group.Name)
		cells = append(cells, numberCell(t.s, low), numberCell(t.s, high))
	}
	return cells, isEstimate
}

func (t *groupTable) nameCell(group *field.Group) any {
	switch {
	case lacksField(group) && t.forPeople:
		return textCell("(none)")
	case lacksField(group):
		return nil
	case t.forPeople:
		return textCell(group.Spelling())
	}
	return textCell(group.Name)
}

// barCell returns the length of a bar as a share of a full bar, or nil for no bar. The group of the
// keys that lack the field gets no bar, because it could dwarf all the others.
func (t *groupTable) barCell(group *field.Group) any {
	if lacksField(group) {
		return nil
	}
	if share := t.measureOf(group) / t.fullBar; share > 0 {
		return share
	}
	return nil
}

// appendStatistics appends the sum, average, median and maximum, which are empty without numbers.
func (t *groupTable) appendStatistics(cells []any, numbers *field.Numbers) []any {
	if numbers.N == 0 {
		return append(cells, nil, nil, nil, nil)
	}
	for _, text := range []string{numbers.Sum.String(), numbers.Average(), numbers.Median(), numbers.Largest()} {
		cells = append(cells, numberCell(t.s, text))
	}
	return cells
}
