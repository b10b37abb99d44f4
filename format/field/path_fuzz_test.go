package field_test

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"unicode/utf8"

	"kvsh/format/field"
)

// decodeExactly decodes JSON without rounding its numbers. It returns nil for invalid text.
func decodeExactly(text []byte) (v any) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	_ = d.Decode(&v)
	return v
}

// FuzzPaths reads and edits a field, and compares the results with encoding/json.
func FuzzPaths(f *testing.F) {
	f.Add([]byte(`{"a":{"b":[1,{"c":"\u00e9\n"}]},"a.b":null}`), "a.b.1.c")
	f.Add([]byte("{\n  \"a\": 1e3,\n  \"b\": [],\n  \"a\": true\n}\n"), "a")
	f.Add([]byte(`[{"x.y":1},{"x.y":[2]}]`), `0."x.y"`)
	f.Add([]byte(`{"l":[{"a":1},{"a":2,"b":3}]}`), `l.a`)
	f.Fuzz(func(t *testing.T, doc []byte, path string) {
		got, getErr := field.Get(doc, path)
		inSet := field.NewSet(path).Find("k", doc)[0]
		put, putErr := field.Put(doc, path, func(field.Value) ([]byte, error) { return []byte("77"), nil })
		assigned, assignErr := field.AppendAssigned(nil, doc, []field.Assignment{{Field: path, IsPath: true, Value: []byte("77")}})
		deleted, deleteErr := field.Delete(doc, path)
		omitted, omitErr := field.Omit(doc, []string{path, "a"}, make([]bool, 2))
		if !utf8.Valid(doc) || !utf8.ValidString(path) {
			return
		}
		check := func(ok bool, what string) {
			if !ok {
				t.Fatalf("%s is wrong for %q in %q", what, path, doc)
			}
		}
		check((field.Parse(doc).Kind != field.Text) == json.Valid(doc), "Parse")
		if !json.Valid(doc) {
			return
		}
		check(reflect.DeepEqual(decodeExactly(field.Compact(doc)), decodeExactly(doc)), "Compact")
		check(path == field.Key || path == field.Whole || bytes.Equal(inSet.Raw, got.Raw), "Find")
		check(got.Kind != field.String || decodeExactly(got.Raw) == string(got.Text()), "Text")
		check(putErr != nil || (json.Valid(put) && string(field.GetOne(put, path).Raw) == "77"), "Put")
		check(assignErr != nil || json.Valid(assigned), "AppendAssigned")
		check(deleteErr != nil || json.Valid(deleted), "Delete")
		check(omitErr != nil || json.Valid(omitted), "Omit")

		// For a top-level member, a map is the oracle.
		object, ok := decodeExactly(doc).(map[string]any)
		if !ok || path == "" || strings.ContainsAny(path, `."`) {
			return
		}
		want, exists := object[path]
		check(exists == (getErr == nil) && reflect.DeepEqual(decodeExactly(got.Raw), want), "Get")
		object[path] = json.Number("77")
		check(putErr != nil || reflect.DeepEqual(decodeExactly(put), object), "the rest after Put")
		delete(object, path)
		check(!exists || reflect.DeepEqual(decodeExactly(deleted), object), "the rest after Delete")
	})
}
