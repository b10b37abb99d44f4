package summary

import (
	"bytes"
	"fmt"
	"math"
	"strings"

	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/quote"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/format"
	"kvsh/format/field"
)

// GroupOrders are the values of --sort for groups.
var GroupOrders = []string{"keys", "sum", "avg", "median", "max"}

// A Grouping puts keys into groups by one field, and adds up another field in each group.
type Grouping struct {
	By      string
	Of      string // "": only count the keys
	SortBy  string // one of GroupOrders; "": the natural order if there is one, and otherwise the largest first
	Limit   int    // of the groups; 0: all
	Reverse bool   // flips the order before Limit applies
	Groups  *field.Groups
	Seen    bool        // some value has the field Of
	Skipped field.Tally // the values of Of that cannot be added

	// These find By and Of in an element of an array that both lead through.
	inSharedPaths []*field.Set // for each path that both begin with, the longest first
	inWholeValue  *field.Set   // for a value that is itself an array; may be nil
}

// Job returns the job that puts keys into the groups. If By and Of are items.sku and items.price, each price belongs to
// the sku beside it, and not to every sku of the same key.
func (g *Grouping) Job() query.Job[[]field.Value] {
	if g.Of == "" {
		return query.SummaryJob([]string{g.By}, g.add)
	}

	names := []string{g.By, g.Of}
	by, of := "."+strings.TrimPrefix(g.By, "."), "."+strings.TrimPrefix(g.Of, ".")
	for end := len(by) - 1; end > 0; end-- {
		if fields := elementFields(by, of, by[:end]); fields != nil {
			names = append(names, by[:end])
			g.inSharedPaths = append(g.inSharedPaths, fields)
		}
	}

	isPath := func(name string) bool { return name != field.Key && name != field.Whole }
	arePaths := isPath(g.By) && isPath(g.Of)
	if arePaths && g.By != g.Of {
		g.inWholeValue = elementFields(by, of, "")
	}
	return query.SummaryJob(names, g.add)
}

// elementFields returns the set that finds two fields in an element of the array at arrayPath, or
// nil unless both paths lead through all its elements.
func elementFields(by, of, arrayPath string) *field.Set {
	by, hasBy := field.InElements(by, arrayPath)
	of, hasOf := field.InElements(of, arrayPath)
	if !hasBy || !hasOf {
		return nil
	}
	return field.NewSet(by, of)
}

// sharedParent returns the innermost part of a value that holds both By and Of, and the set that
// finds them in its elements if it is an array. The part is missing if there is nothing to pair.
func (g *Grouping) sharedParent(value []byte, found []field.Value) (field.Value, *field.Set) {
	by, shared := found[0], found[2:]
	for i, parent := range shared {
		if parent.Kind != field.Missing {
			return parent, g.inSharedPaths[i]
		}
	}

	mayHavePairs := g.inWholeValue != nil && by.Kind != field.Missing
	if !mayHavePairs {
		return field.Value{}, nil
	}
	// The value has a field, so it is valid JSON.
	value = bytes.TrimSpace(bytes.TrimPrefix(value, []byte("\ufeff")))
	return field.Value{Kind: field.KindOf(value[0]), Raw: value}, g.inWholeValue
}

// add puts a key into the group of its value, or of each element of an array. found holds By, Of,
// and the paths that both begin with.
func (g *Grouping) add(entry *engine.Entry, found []field.Value) error {
	key := entry.Key
	g.Groups.NextKey()
	if g.Of == "" {
		return g.addPair(key, found[0], field.Value{})
	}
	g.Seen = g.Seen || found[1].Kind != field.Missing

	parent, fields := g.sharedParent(entry.Value, found)
	if parent.Kind != field.List {
		return g.addPair(key, found[0], found[1])
	}
	for e := range parent.Leaves() {
		pair := fields.Find(key, e.Raw)
		if err := g.addPair(key, pair[0], pair[1]); err != nil {
			return err
		}
	}
	return nil
}

// addPair adds the numbers in of to each group of by, once.
func (g *Grouping) addPair(key string, by, of field.Value) error {
	g.Groups.NextPair()
	countSkipped := true
	for e := range by.Leaves() {
		group, isNew, err := g.Groups.Add(e)
		switch {
		case err != nil:
			return err
		case g.By == g.Of:
			g.addNumbers(group, key, e, true)
		case isNew:
			g.addNumbers(group, key, of, countSkipped)
			countSkipped = false
		}
	}
	return nil
}

func (g *Grouping) addNumbers(group *field.Group, key string, v field.Value, countSkipped bool) {
	for e := range v.Leaves() {
		if e.Empty() && !e.IsUnreadable() {
			continue
		}
		wasAdded := group.AddNumber(e)
		if !wasAdded && countSkipped {
			g.Skipped.Add(key, e)
		}
	}
}

// measureName returns the figure that is drawn as a bar.
func (g *Grouping) measureName() string {
	switch {
	case g.SortBy != "":
		return g.SortBy
	case g.Of != "":
		return "sum"
	}
	return "keys"
}

// measureOf returns the measure of a group.
func (g *Grouping) measureOf(group *field.Group) float64 {
	measure := g.measureName()
	if measure == "keys" {
		return float64(group.Keys)
	}
	n := group.Numbers()
	switch {
	case n.N == 0:
		return math.Inf(-1)
	case measure == "avg":
		return n.Sum.Float() / float64(n.N)
	case measure == "median":
		return n.Quantile(0.5)
	case measure == "max":
		return n.Max
	}
	return n.Sum.Float()
}

// Write writes a row for each group. People also see a bar for the figure that the groups are sorted by.
func (g *Grouping) Write(s *session.Session) error {
	forPeople := s.ForPeople()
	inNaturalOrder := g.Groups.Ordered && g.SortBy == ""
	weight := g.measureOf
	if inNaturalOrder {
		weight = nil
	}
	groups := g.Groups.All(weight, g.Reverse)

	hidden := 0
	screenful := max(s.ScreenHeight()-8, 10)
	if g.Limit > 0 {
		groups = groups[:min(g.Limit, len(groups))]
	} else if forPeople && !g.Groups.Ordered && len(groups) > screenful {
		hidden = len(groups) - screenful
		groups = groups[:screenful]
	}

	fullBar := 0.0
	for _, group := range groups {
		if forPeople && group.Name != "" {
			fullBar = max(fullBar, g.measureOf(group))
		}
	}
	if g.Of != "" && s.Options().Width > 0 { // a bar has 20 columns: leave room for the numbers
		fullBar *= 20 / float64(min(max(s.Options().Width-70, 6), 20))
	}

	columns := g.columns(forPeople)
	// Only modes that name each cell get the bounds: in the others, new columns would break scripts that count them.
	hasBounds := g.Groups.HasRanges() && s.Options().NamesCells()
	if hasBounds {
		columns = append(columns, format.Column{Name: "range_from", Kind: format.Field}, format.Column{Name: "range_to", Kind: format.Field})
	}

	rows := s.Rows(columns...)
	hasEstimates := false
	for _, group := range groups {
		cells := g.cells(s, group, fullBar)
		if g.Of != "" {
			numbers := group.Numbers()
			cells = appendFigures(s, cells, numbers)
			hasEstimates = hasEstimates || numbers.MedianIsEstimate()
		}
		if hasBounds {
			low, high := field.Bounds(group.Name)
			cells = append(cells, numberCell(s, low), numberCell(s, high))
		}
		if err := rows.Row(cells...); err != nil {
			return err
		}
	}
	if err := rows.Close(); err != nil {
		return err
	}

	if hidden > 0 {
		noun := "smaller group"
		if g.Reverse {
			noun = "larger group"
		}
		s.Note(format.Plural(int64(hidden), noun) + " not shown; --json shows all")
	}
	if hasEstimates {
		s.Note("some of the medians are estimates")
	}
	if merged := g.Groups.Merged; merged[0] != "" {
		s.Note(fmt.Sprintf("%s and %s are the same number, so they are in one group", quote.Word(merged[0]), quote.Word(merged[1])))
	}
	return nil
}

func (g *Grouping) columns(forPeople bool) []format.Column {
	columns := []format.Column{{Name: g.By, Kind: format.Field}, {Name: "keys", Kind: format.Field}}
	if forPeople {
		columns = append(columns, format.Column{Name: " ", Kind: format.Share})
	}
	if g.Of != "" {
		for _, name := range GroupOrders[1:] {
			columns = append(columns, format.Column{Name: name, Kind: format.Field})
		}
	}
	return columns
}

func (g *Grouping) cells(s *session.Session, group *field.Group, fullBar float64) []any {
	cells := []any{textCell(group.Name), numberCell(s, fmt.Sprint(group.Keys))}
	switch {
	case !s.ForPeople():
		if group.Name == "" {
			cells[0] = nil
		}
	case group.Name == "": // no bar, which could be longer than all others
		cells[0] = textCell("(none)")
		cells = append(cells, nil)
	default:
		cells[0] = textCell(group.Spelling())
		var bar any
		share := g.measureOf(group) / fullBar
		if share > 0 {
			bar = share
		}
		cells = append(cells, bar)
	}
	return cells
}

// appendFigures appends the cells for the field that is added up.
func appendFigures(s *session.Session, cells []any, n *field.Numbers) []any {
	var numbers [4]string
	if n.N > 0 {
		numbers = [...]string{n.Sum.String(), n.Average(), n.Median(), n.Largest()}
	}
	for _, text := range numbers {
		cells = append(cells, numberCell(s, text))
	}
	return cells
}
