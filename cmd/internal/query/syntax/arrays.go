package syntax

import (
	"slices"

	"kvsh/format/field"
)

// A SharedArray is a path that different fields of a query have in common, as items.sku and
// items.price have items. It matters only for values in which that path is an array.
//
// A test is true if any element of an array satisfies it. So "items.sku=tea and items.price>5"
// selects an order with cheap tea and an expensive pot, which the user may not expect. Package eval
// uses the shared arrays to detect such cases for a note.
type SharedArray struct {
	Path     string
	Tests    []*Test       // the tests of fields below Path
	Position map[*Test]int // the index of each test in Tests
	Fields   []string      // the field of each test, followed by the aggregated fields below Path
}

// SharedArrays returns the paths that are shared by different fields, at least one of which is
// tested. The others may be fields that the command adds up or summarizes (Tree.Aggregated).
func (tree *Tree) SharedArrays() (all []*SharedArray) {
	byPath := map[string]*SharedArray{}

	// add files a field under each prefix of its path that could be an array. test is nil for an
	// aggregated field.
	add := func(name string, test *Test) {
		for i := 1; i < len(name); i++ {
			if _, ok := field.InElements(name, name[:i]); !ok {
				continue
			}
			a := byPath[name[:i]]
			if a == nil {
				a = &SharedArray{Path: name[:i], Position: map[*Test]int{}}
				all, byPath[a.Path] = append(all, a), a
			}
			if test != nil {
				a.Position[test], a.Tests = len(a.Tests), append(a.Tests, test)
			}
			a.Fields = append(a.Fields, name)
		}
	}

	for _, test := range tree.Tests {
		add(test.Field, test)
	}
	for _, name := range tree.Aggregated {
		add(name, nil)
	}
	return slices.DeleteFunc(all, func(a *SharedArray) bool { return len(a.Tests) == 0 || a.OtherField() == "" })
}

// OtherField returns the last field that differs from the field of the first test, or "".
func (a *SharedArray) OtherField() string {
	for _, name := range slices.Backward(a.Fields) {
		if name != a.Fields[0] {
			return name
		}
	}
	return ""
}
