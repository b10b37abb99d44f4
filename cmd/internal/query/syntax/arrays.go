package syntax

import (
	"slices"

	"kvsh/format/field"
)

// A SharedArray is a path that different fields of a query have in common, as items.sku and
// items.price have items. It matters only for values in which it is an array.
type SharedArray struct {
	Path     string
	Tests    []*Test
	Position map[*Test]int // in Tests
	Fields   []string      // of the tests, followed by the aggregated fields
}

// SharedArrays returns the paths that are shared by different fields, at least one of which is tested.
func (tree *Tree) SharedArrays() (all []*SharedArray) {
	byPath := map[string]*SharedArray{}
	add := func(name string, test *Test) { // test is nil for an aggregated field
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
