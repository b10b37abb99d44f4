package files

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"
	"unicode/utf8"

	"kvsh/format"
	"kvsh/format/field"
)

// A member is a name and a value of an object, the value as it is written.
type member struct {
	name  string
	value []byte
}

// split splits an object into its members. It returns false if text is no object. Then the members mean nothing.
func (m *jsonReader) split(text []byte) bool {
	m.members, m.fault = m.members[:0], nil
	clear(m.seen)
	return field.Members(text, m.add)
}

// add adds a member. What is wrong with it only counts if the rest of the object is JSON.
func (m *jsonReader) add(quoted, value []byte) {
	if m.fault != nil {
		return
	}
	name, err := m.unquote(quoted)
	if err == nil && m.has(name) {
		err = m.fail(0, "two fields are named "+format.QuoteStart(name))
	}
	if m.fault = err; err == nil {
		m.members = append(m.members, member{nameOf(name), value})
	}
}

// parse checks an object and splits it into its members, unless isSplit says that it was split.
func (m *jsonReader) parse(object []byte, isSplit bool) error {
	isObject := isSplit || m.split(object)
	if !isObject && !json.Valid(object) {
		var bad *json.SyntaxError
		err := json.Unmarshal(object, new(json.RawMessage))
		at := 0
		if errors.As(err, &bad) {
			at = max(int(bad.Offset)-1, 0)
		}
		return m.fail(at, "bad JSON: "+err.Error())
	}
	if !utf8.Valid(object) {
		return m.notUTF8()
	}
	if !isObject {
		e := m.fail(0, "expected an object")
		if bytes.TrimSpace(object)[0] == '"' && m.isArray {
			e.or(Suggestion{Text: "if each string is a key", Convert: `jq '.[] | {key: ., value: ""}' %s`})
		}
		return e.or(Suggestion{Text: "number the elements", Flags: []string{"--number"}})
	}
	return m.fault
}

// namesOf returns the names of members.
func namesOf(members []member) []string {
	names := make([]string, len(members))
	for i := range names {
		names[i] = members[i].name
	}
	return names
}

// appendName appends the name of the next field to the beginning of an object.
func appendName(dst []byte, name string) []byte {
	if dst[len(dst)-1] != '{' {
		dst = append(dst, ',')
	}
	return append(format.AppendJSON(dst, []byte(name)), ':')
}

// has reports whether an object being parsed has had a name. It takes the same time for each name of a long one.
func (m *jsonReader) has(name []byte) bool {
	const few = 32
	if len(m.members) < few {
		return m.member(string(name)) != nil
	}
	if len(m.seen) == 0 {
		for _, member := range m.members {
			m.seen[member.name] = true
		}
	}
	hasIt := m.seen[string(name)]
	m.seen[string(name)] = true
	return hasIt
}

// nameOf returns the name of a field, without an allocation for those of an export.
func nameOf(name []byte) string {
	for _, ours := range ourFields {
		if string(name) == ours {
			return ours
		}
	}
	return string(name)
}

// member returns the value of a name as it is written, or nil.
func (m *jsonReader) member(name string) []byte {
	for i := range m.members {
		if m.members[i].name == name {
			return m.members[i].value
		}
	}
	return nil
}

// unquote returns the text of a string.
func (m *jsonReader) unquote(quoted []byte) ([]byte, error) {
	if bytes.IndexByte(quoted, '\\') < 0 {
		return quoted[1 : len(quoted)-1], nil
	}
	var text string
	if err := json.Unmarshal(quoted, &text); err != nil {
		return nil, m.fail(0, "bad JSON: "+err.Error())
	}
	// Package json replaces half of a surrogate pair, which is no character.
	const replacement = "\ufffd"
	if n := strings.Count(text, replacement); n > 0 && n > bytes.Count(quoted, []byte(replacement))+bytes.Count(bytes.ToLower(quoted), []byte(`\ufffd`)) {
		return nil, m.fail(0, `an unpaired surrogate (\ud800 to \udfff) is not a valid character`)
	}
	return []byte(text), nil
}

// valueEnd returns where the JSON value that text begins with ends, or 0 if text does not
// have all of it. It looks only at quotes and brackets: the caller checks the value.
func valueEnd(text []byte) int {
	depth := 0
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '"':
			for escapes := 1; escapes%2 == 1; {
				n := bytes.IndexByte(text[i+1:], '"')
				if n < 0 {
					return 0
				}
				i += n + 1
				for escapes = 0; text[i-1-escapes] == '\\'; {
					escapes++
				}
			}
			if depth == 0 {
				return i + 1
			}
		case '{', '[':
			depth++
		case '}', ']':
			if depth--; depth <= 0 {
				return i + 1 + depth // a bracket without a partner is not of the value
			}
		case ',', ' ', '\t', '\r', '\n', ':':
			if depth == 0 {
				return i
			}
		}
	}
	return 0
}
