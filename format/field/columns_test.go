package field

import (
	"encoding/json"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"kvsh/scripts/search"
)

// TestLawColumns: Columns finds what encoding/json finds, whichever values it has read before.
func TestLawColumns(t *testing.T) {
	parts := []string{`"a":1`, `"a": "x"`, `"\u0061":[1]`, `"b":{"c":2}`, `"b" :null`, `"c":"y"`, `"a":`, `"a":01`, ``, ` `}
	separators := []string{",", ",", ",", ", ", "", ",,"}
	search.Run(t, func(t *testing.T, r *rand.Rand) {
		names := []string{"b", "a"}
		columns := NewColumns(names...)
		for i := range 500 {
			if i == 250 {
				names = append(names, "c")
				columns.Learn([]byte("c"))
			}
			text := []byte("{" + parts[r.IntN(len(parts))])
			for range r.IntN(4) {
				text = append(text, separators[r.IntN(len(separators))]+parts[r.IntN(len(parts))]...)
			}
			text = append(text, "}"[:min(r.IntN(10), 1)]...)

			var want map[string]json.RawMessage
			wantObject := json.Unmarshal(text, &want) == nil
			values, isObject := columns.Find(text)
			if isObject != wantObject {
				t.Fatalf("%s is an object: %v, want %v", text, isObject, wantObject)
			}
			for i, name := range names {
				if string(values[i].Raw) != string(want[name]) {
					t.Fatalf("%s of %s = %q, want %q", name, text, values[i].Raw, want[name])
				}
			}
			maps.DeleteFunc(want, func(name string, _ json.RawMessage) bool { return slices.Contains(names, name) })
			if _, fits := columns.Check(text); fits != (isObject && len(want) == 0) {
				t.Fatalf("%s fits the columns %q: %v", text, names, fits)
			}
		}
	})
}
