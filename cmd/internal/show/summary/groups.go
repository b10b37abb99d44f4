package summary

import (
	"bytes"
	"strings"

	"kvsh/cmd/internal/query"
	"kvsh/engine"
	"kvsh/format/field"
)

// This file computes "stats OF --by BY": it puts keys into groups by the field BY, and adds up the
// field OF in each group. field.Groups holds the groups, and group_rows.go prints them.
//
// Either field may be an array, whose elements then count one by one. If both paths lead through
// the same array, its elements are paired. So "stats items.price --by items.sku" reads
//
//	{"items": [{"sku": "tea", "price": 4}, {"sku": "pot", "price": 30}]}
//
// as the pairs (tea, 4) and (pot, 30), and does not add both prices to both groups.

// A Grouping is one such computation. Set the options and Groups, run Job on the selected keys, and
// then call Write.
type Grouping struct {
	// By is the field that chooses the group. Of is the field to add up, or is empty if the keys
	// are only counted.
	By, Of string

	// SortBy is one of GroupOrders. If it is empty, the groups are in their natural order if they
	// have one, and otherwise the largest comes first.
	SortBy string

	// Limit is the most groups to print, or 0 if --limit was not given. Reverse flips the order
	// before Limit applies.
	Limit   int
	Reverse bool

	Groups *field.Groups

	// The job leaves these results.
	OfSeen  bool        // Some value has the field Of.
	Skipped field.Tally // These values of Of could not be added.

	// sharedPaths has the paths with which both By and Of begin, the longest first.
	sharedPaths []sharedPath

	// inWholeValue finds By and Of in an element of a value that is itself an array. It is nil if
	// the two fields cannot be paired there.
	inWholeValue *field.Set
}

// A sharedPath is a path such as .items, which may lead to an array whose elements have both
// fields.
type sharedPath struct {
	path string

	// inElement finds By and Of in one element, in that order.
	inElement *field.Set
}

// addsNumbers reports whether there is a field to add up.
func (g *Grouping) addsNumbers() bool { return g.Of != "" }

// Job returns the job that puts keys into the groups.
func (g *Grouping) Job() query.Job[[]field.Value] {
	if !g.addsNumbers() {
		return query.SummaryJob([]string{g.By}, func(e *engine.Entry, found []field.Value) error {
			g.Groups.NextKey()
			return g.addPair(e.Key, found[0], field.Value{})
		})
	}

	g.planPairing()
	names := []string{g.By, g.Of}
	for _, shared := range g.sharedPaths {
		names = append(names, shared.path)
	}
	return query.SummaryJob(names, func(e *engine.Entry, found []field.Value) error {
		by, of, atSharedPaths := found[0], found[1], found[2:]
		return g.addEntry(e, by, of, atSharedPaths)
	})
}

// planPairing finds the places where a value could have an array whose elements hold both fields.
func (g *Grouping) planPairing() {
	by, of := withLeadingDot(g.By), withLeadingDot(g.Of)
	// Try each prefix of the path, the longest first. elementFields rejects the unsuitable ones.
	for end := len(by) - 1; end > 0; end-- {
		if inElement := elementFields(by, of, by[:end]); inElement != nil {
			g.sharedPaths = append(g.sharedPaths, sharedPath{path: by[:end], inElement: inElement})
		}
	}

	areTwoPaths := isPath(g.By) && isPath(g.Of) && g.By != g.Of
	if areTwoPaths {
		g.inWholeValue = elementFields(by, of, "")
	}
}

func withLeadingDot(path string) string { return "." + strings.TrimPrefix(path, ".") }

// isPath reports whether a name leads into the value, and does not stand for the key or whole
// value.
func isPath(name string) bool { return name != field.Key && name != field.Whole }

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

// addEntry adds an entry to the groups. by and of are its values at g.By and g.Of, and
// atSharedPaths holds its value at each of g.sharedPaths.
func (g *Grouping) addEntry(e *engine.Entry, by, of field.Value, atSharedPaths []field.Value) error {
	g.Groups.NextKey()
	g.OfSeen = g.OfSeen || of.Kind != field.Missing

	parent, inElement := g.commonParent(e.Value, by, atSharedPaths)
	if parent.Kind != field.List {
		return g.addPair(e.Key, by, of)
	}
	for element := range parent.Leaves() {
		pair := inElement.Find(e.Key, element.Raw)
		if err := g.addPair(e.Key, pair[0], pair[1]); err != nil {
			return err
		}
	}
	return nil
}

// commonParent returns the innermost part of a value that holds both By and Of, and the set that
// finds them in its elements if it is an array. The part is Missing if there is nothing to pair.
func (g *Grouping) commonParent(value []byte, by field.Value, atSharedPaths []field.Value) (field.Value, *field.Set) {
	for i, parent := range atSharedPaths {
		if parent.Kind != field.Missing {
			return parent, g.sharedPaths[i].inElement
		}
	}
	if g.inWholeValue == nil || by.Kind == field.Missing {
		return field.Value{}, nil
	}

	// The value has a field, so it is valid JSON, possibly after a byte order mark.
	value = bytes.TrimSpace(bytes.TrimPrefix(value, []byte("\ufeff")))
	return field.Value{Kind: field.KindOf(value[0]), Raw: value}, g.inWholeValue
}

// addPair counts a key in the group of each element of by, and adds the numbers in of to each of
// these groups once.
func (g *Grouping) addPair(key string, by, of field.Value) error {
	g.Groups.NextPair()

	// A value that is no number is skipped in every group, but must be reported only once.
	isFirstGroup := true
	for element := range by.Leaves() {
		group, isNewToGroup, err := g.Groups.Add(element)
		switch {
		case err != nil:
			return err
		case g.By == g.Of:
			// In "stats n --by n", each element belongs to its own group alone.
			g.addNumbers(group, key, element, true)
		case isNewToGroup:
			g.addNumbers(group, key, of, isFirstGroup)
			isFirstGroup = false
		}
	}
	return nil
}

// addNumbers adds v, or each of its elements, to a group. If reportsSkipped is set, it records the
// values that are neither numbers nor empty in g.Skipped.
func (g *Grouping) addNumbers(group *field.Group, key string, v field.Value, reportsSkipped bool) {
	for element := range v.Leaves() {
		if element.Empty() && !element.IsUnreadable() {
			continue
		}
		wasAdded := group.AddNumber(element)
		if !wasAdded && reportsSkipped {
			g.Skipped.Add(key, element)
		}
	}
}
