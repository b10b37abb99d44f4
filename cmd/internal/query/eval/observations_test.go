package eval

import (
	"fmt"
	"reflect"
	"testing"

	"kvsh/format/field"
)

// eachObservation calls visit with the name of each observation in v, and a function that sets it.
func eachObservation(t *testing.T, name string, v reflect.Value, visit func(name string, set func())) {
	switch {
	case v.Type() == reflect.TypeFor[field.Tally]():
		visit(name, func() { v.Set(reflect.ValueOf(field.Tally{N: 1, Key: "k", Text: "x"})) })
	case v.Kind() == reflect.Bool:
		visit(name, func() { v.SetBool(true) })
	case v.CanInt():
		visit(name, func() { v.SetInt(1) })
	case v.Kind() == reflect.String:
		visit(name, func() { v.SetString("x") })
	case v.Kind() == reflect.Struct:
		for f, value := range v.Fields() {
			if f.Name != "edited" {
				eachObservation(t, name+"."+f.Name, value, visit)
			}
		}
	case (v.Kind() == reflect.Array || v.Kind() == reflect.Slice) && v.Len() > 0:
		for i := range v.Len() {
			eachObservation(t, fmt.Sprintf("%s[%d]", name, i), v.Index(i), visit)
		}
	default:
		t.Fatalf("%s: teach eachObservation to set a %v", name, v.Type())
	}
}

// The observations are found by reflection, so a new one fails this test until Merge handles it.
func TestMergeMovesEveryObservation(t *testing.T) {
	tree := parse(t, "a=1")
	// only returns observations in which the named one is set. Its bookkeeping always has the term.
	only := func(wanted string) *Observations {
		o := newObservations(tree)
		o.Tests[0].edit(0)
		eachObservation(t, "", reflect.ValueOf(&o).Elem(), func(name string, set func()) {
			if name == wanted {
				set()
			}
		})
		return &o
	}
	equal := func(a, b *Observations) bool {
		a.Tests[0].edited, b.Tests[0].edited = nil, nil
		return reflect.DeepEqual(a, b)
	}
	eachObservation(t, "", reflect.ValueOf(only("")).Elem(), func(name string, _ func()) {
		merged, later := only(""), only(name)
		merged.Merge(later)
		merged.Merge(only(""))
		if !equal(merged, only(name)) {
			t.Errorf("Merge loses Observations%s", name)
		}
		if !equal(later, only("")) {
			t.Errorf("Merge leaves Observations%s behind, so the next batch would count it again", name)
		}
	})
}
