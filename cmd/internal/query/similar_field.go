package query

import (
	"bytes"
	"errors"
	"strings"

	"kvsh/format/field"
)

// SimilarField returns the path that the user may have meant, if value lacks the field at path. Otherwise it returns "".
// The two paths differ in the first name that is missing. As in a query, a leading dot says that path is meant.
func SimilarField(value []byte, path string) string {
	if _, err := field.Get(value, path); !errors.Is(err, field.ErrMissing) || strings.HasPrefix(path, ".") {
		return ""
	}
	object, prefix := value, ""
	if parent := strings.TrimPrefix(field.Parent(path), "."); parent != "" {
		if similar := SimilarField(value, parent); similar != "" {
			return similar + strings.TrimPrefix(path, parent)
		}
		object, prefix = field.GetOne(value, parent).Raw, parent+"."
	}
	names, _ := FieldsOfObject(object)
	for _, name := range names {
		if isTypoOf(strings.TrimPrefix(path, prefix), name) {
			return prefix + name
		}
	}
	return ""
}

// FieldsOfObject returns the names in a JSON object, in order and each once, and their values. Any other value has none.
func FieldsOfObject(object []byte) (names []string, values map[string][]byte) {
	values = map[string][]byte{}
	isObject := field.Members(bytes.TrimPrefix(object, []byte("\ufeff")), func(quotedName, value []byte) {
		name := string(field.Value{Kind: field.String, Raw: quotedName}.Text())
		if values[name] == nil {
			names = append(names, name)
		}
		values[name] = value
	})
	if !isObject {
		return nil, nil
	}
	return names, values
}
