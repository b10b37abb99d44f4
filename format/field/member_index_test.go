package field

import (
	"bytes"
	"slices"
	"testing"
)

func TestSetOfManyPathsAgreesWithGet(t *testing.T) {
	paths := slices.Repeat([]string{"a.b", "a.b.c", `a."b.c"`, "a.0", `a."1".b`, "a.01", "a.1.b", "a.x"}, minIndexedPaths)
	set := NewSet(paths...)
	for _, doc := range []string{
		`{"a":{"b":1,"b":{"c":2}}}`, `{"a":{"x":1}}`, `{"a":{"b.c":1,"b":{"c":2}}}`, `{"a":[{"b":1},{"b":{"c":2}}]}`, `{"a":{"\u0062":1}}`,
	} {
		for i, got := range set.Find("", []byte(doc)) {
			if want, _ := Get([]byte(doc), paths[i]); !bytes.Equal(got.Raw, want.Raw) {
				t.Fatalf("Find(%s) has %s = %s, want %s", doc, paths[i], got.Raw, want.Raw)
			}
		}
	}
}
