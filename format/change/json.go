package change

import (
	"bytes"
	"math"

	"kvsh/format/field"
)

// JSON lets undo --merge revert single fields of a JSON object, by taking objects apart and putting
// fields back. It implements [kvsh/engine/history.Format].
type JSON struct{}

// Fields returns the members of a JSON object. It returns nil for any other value, and for an object that repeats a name.
func (JSON) Fields(value []byte) map[string][]byte {
	fields, count := make(map[string][]byte), 0
	isObject := field.Members(value, func(quotedName, value []byte) {
		fields[string(field.Value{Kind: field.String, Raw: quotedName}.Text())] = value
		count++
	})
	if !isObject || count != len(fields) {
		return nil
	}
	return fields
}

// Same reports whether two values are equal. In JSON, white space does not count, and normally
// neither do escapes or the order of members. Other values must have the same bytes, and nil equals
// only nil.
func (JSON) Same(a, b []byte) bool {
	before, after := field.Parse(a), field.Parse(b)
	if before.Kind == field.Text || after.Kind == field.Text {
		return (a == nil) == (b == nil) && bytes.Equal(a, b)
	}
	c := comparison{budget: math.MaxInt}
	c.compare("", before, after, 0)
	return len(c.parts) == 0
}

// Put sets a member of an object, or deletes it if value is nil. All other bytes stay as they are.
func (JSON) Put(object []byte, name string, value []byte) ([]byte, error) {
	path := "." + string(field.Quote(name))
	if value == nil {
		return field.Delete(object, path)
	}
	return field.Put(object, path, func(field.Value) ([]byte, error) { return value, nil })
}

// Path joins the names that lead to a nested field, in the syntax of the flag --field. For example,
// the names n and x give n.x.
func Path(names []string) (path string) {
	for _, name := range names {
		path = join(path, name)
	}
	return path
}
