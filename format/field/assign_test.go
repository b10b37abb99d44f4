package field

import (
	"bytes"
	"testing"
)

// AppendAssigned has its own walk over a document, which must choose the same fields and layout as Put.
func TestAssignAgreesWithPut(t *testing.T) {
	docs := []string{
		`{}`, " {\n  \"a\": null,\n  \"z\": 1.0\n}\n", `{"a":1}`, `{"a":[ 1, {"b":2} ]}`, `{"a":{"b":1},"a":{"c":2}}`,
		`{"a.b":{"x":1},"a":{"b":{"c":2}}}`, `{"a.b":1,"a":{}}`, `{"\u0061":{"b.c":1}}`,
	}
	for _, doc := range docs {
		for _, path := range []string{"a", "a.b", "a.b.c", "a.b.d", `a."b.c"`, "a.1.b", "a.2", "a.3"} {
			var assignments []Assignment
			var wantErr error
			want := []byte(doc)
			for _, path := range []string{path, "n.x", "z", "n.y"} {
				assignments = append(assignments, Assignment{Field: path, IsPath: true, Value: []byte("7")})
				if wantErr == nil {
					want, wantErr = Put(want, path, func(Value) ([]byte, error) { return []byte("7"), nil })
				}
			}
			got, err := AppendAssigned(nil, []byte(doc), assignments)
			if (err == nil) != (wantErr == nil) || (err == nil && !bytes.Equal(got, want)) {
				t.Errorf("AppendAssigned(%s, %s) = %s, %v, want %s, %v", doc, path, got, err, want, wantErr)
			}
		}
	}
}

func TestAssignResultOnError(t *testing.T) {
	assignments := []Assignment{{Field: "a.b", IsPath: true, Value: []byte("7")}}
	got, err := AppendAssigned([]byte("x"), []byte("{\"a\":1}\n"), assignments)
	if err == nil || string(got) != "\n" {
		t.Errorf("AppendAssigned below a number = %q, %v, want the text after the object and an error", got, err)
	}
}
