package files

import (
	"bytes"
	"slices"
	"strings"

	"kvsh/format"
	"kvsh/format/field"
)

// A recordList is a list of objects inside another object, as in the response of an API.
type recordList struct {
	path  []string // the names of the fields that lead to the list
	array []byte
	first []member // the members of its first object
}

// recordLists returns the lists of objects among members, and in objects up to two levels below them.
func (m *jsonReader) recordLists(members []member, path []string) (lists []recordList) {
	for _, f := range members {
		inner := append(slices.Clone(path), f.name)
		if f.value[0] == '{' && len(path) < 2 {
			lists = append(lists, m.recordLists(m.membersOf(f.value), inner)...)
		}
		if f.value[0] != '[' {
			continue
		}
		rest := bytes.TrimSpace(f.value[1:])
		if rest[0] == '{' {
			lists = append(lists, recordList{inner, f.value, m.membersOf(rest[:valueEnd(rest)])})
		}
	}
	return lists
}

// membersOf returns the members of a valid object.
func (m *jsonReader) membersOf(object []byte) (members []member) {
	field.Members(object, func(quoted, value []byte) {
		name, _ := m.unquote(quoted) // a bad name is reported if the object is imported
		members = append(members, member{string(name), value})
	})
	return members
}

// unwrap imports the records in a nested list, and counts the fields around the list as dropped.
func (m *jsonReader) unwrap(list recordList) error {
	if !m.hasRecords {
		m.note("the records are taken from the field " + format.QuoteStart([]byte(strings.Join(list.path, "."))))
	}
	members := m.members
	for depth, name := range list.path {
		var inner []byte
		for _, f := range members {
			if f.name == name {
				inner = f.value
			} else {
				m.droppedFields[strings.Join(append(list.path[:depth:depth], f.name), ".")]++
			}
		}
		members = m.membersOf(inner)
	}
	return m.emitElements(list.array)
}

// missingField returns the error for an object that lacks a required field.
func (m *jsonReader) missingField(want string, isOnly bool) *InputError {
	names := namesOf(m.members)
	lists := m.recordLists(m.members, nil)
	if len(lists) == 1 && !m.hasRecords && !m.isNested && !m.isArray && !m.hasID() {
		inner := namesOf(lists[0].first)
		suggestions := slices.DeleteFunc(m.fieldSuggestions(lists[0].first, want), func(w Suggestion) bool {
			return w.isColumn && slices.Contains(names, w.Flags[1]) // it would make the wrapper the only record
		})
		e := m.noFieldError(inner, want, suggestions)
		where := "the records are in the field " + format.QuoteStart([]byte(strings.Join(lists[0].path, ".")))
		e.Reason = where + ": " + e.Reason
		if slices.Contains(inner, want) {
			e.Reason = where
		}
		if !isOnly {
			e.Suggestions = slices.DeleteFunc(e.Suggestions, func(w Suggestion) bool { return !w.isColumn }) // --number would number the wrappers, not the records
			e.suggest(m.fieldSuggestions(m.members, want)...)
		}
		return e
	}
	return m.noFieldError(names, want, m.fieldSuggestions(m.members, want))
}

// isScalar reports whether a member holds neither an object nor a list.
func (m *jsonReader) isScalar(f member) bool {
	first := m.unwrapMongo(f.value)[0]
	return first != '{' && first != '['
}

// hasID reports whether the object has a scalar field with a name such as id.
func (m *jsonReader) hasID() bool {
	return slices.ContainsFunc(m.members, func(f member) bool { return isLikelyKey(f.name) && m.isScalar(f) })
}

// fieldSuggestions is like keySuggestions, for the members of an object. It never suggests an object or a list as the
// key, because that would turn it into a string.
func (m *jsonReader) fieldSuggestions(members []member, want string) []Suggestion {
	isNested := map[string]bool{}
	for _, f := range members {
		isNested[f.name] = !m.isScalar(f)
	}
	return slices.DeleteFunc(m.keySuggestions(namesOf(members), want), func(w Suggestion) bool { return w.isColumn && isNested[w.Flags[1]] })
}
