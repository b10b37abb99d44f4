package files

import (
	"strings"
	"testing"
)

// The names of one object must not leak into the next, whatever part of them the two have in common.
func TestChangingFieldNames(t *testing.T) {
	const first = `{"id":0,"a":1,"b":2}` + "\n"
	for _, c := range []struct{ object, want string }{
		{`{"id":1,"a":3,"b":[ 4 ]}`, `{"a":3,"b":[4]}`},
		{`{"id":1,"b":3,"a":4}`, `{"b":3,"a":4}`},
		{`{"b":3,"a":4,"id":1}`, `{"b":3,"a":4}`},
		{`{"id":1,"\u0061":3,"":4,"c\"":5}`, `{"a":3,"":4,"c\"":5}`},
		{`{"id":1}`, `{}`},
		{`{"id":1,"b":3,"b":4}`, `two fields are named "b"`},
		{`{"id":1,"a":3,"b":4,"\u0061":5}`, `two fields are named "a"`},
		{`{"a":3,"a":4,"id":1}`, `two fields are named "a"`},
	} {
		m, err := NewImporter(strings.NewReader(first+first+c.object+"\n"+c.object+"\n"), ImportOptions{Format: JSONL, Key: "id"})
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for r, err := range m.Records() {
			if err != nil {
				r.Value = []byte(err.(*InputError).Reason)
			}
			got = append(got, string(r.Value))
		}
		if len(got) < 3 || got[2] != c.want || got[len(got)-1] != c.want {
			t.Errorf("import of %s = %q, want %q after the first two", c.object, got, c.want)
		}
	}
}

// Searching for the end of the line before each object would take quadratic time. If only the first object causes a search,
// the last one is not taken for a whole line.
func TestObjectsInOneLine(t *testing.T) {
	m, err := NewImporter(strings.NewReader("{}{}{}\n{}\n"), ImportOptions{Format: JSON})
	if err != nil {
		t.Fatal(err)
	}
	r := &jsonReader{Importer: m}
	for i, want := range []bool{false, false, false, true} {
		r.peek()
		n, isWholeLine, err := r.nextValue()
		if n != 2 || isWholeLine != want || err != nil {
			t.Fatalf("nextValue() for object %d = %d, %v, %v, want 2, %v, nil", i, n, isWholeLine, err, want)
		}
		r.consume(n)
	}
}
