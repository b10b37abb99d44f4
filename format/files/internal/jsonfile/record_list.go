package jsonfile

import (
	"bytes"
	"slices"
	"strings"

	"kvsh/format"
	"kvsh/format/field"
)

// A recordList is a list of objects inside another object, its wrapper. The response of an API
// often has this form:
//
//	{"total":2,"data":{"users":[{"id":1},{"id":2}]}}
type recordList struct {
	// path has the names of the fields that lead to the list, and array is its JSON text.
	path  []string
	array []byte

	// These are the JSON text and the members of the first record.
	firstText []byte
	first     []member
}

// quotedPath returns the path of the list as messages show it.
func (l recordList) quotedPath() string {
	return format.QuoteStart([]byte(strings.Join(l.path, ".")))
}

// maxWrapperDepth is how many levels of objects below a wrapper are searched for its records.
const maxWrapperDepth = 2

// recordLists returns the lists of objects among members, and in the objects below them. path leads
// to the object that has the members.
func (m *jsonReader) recordLists(members []member, path []string) (lists []recordList) {
	for _, f := range members {
		innerPath := append(slices.Clone(path), f.name)
		switch f.value[0] {
		case '{':
			if len(path) < maxWrapperDepth {
				lists = append(lists, m.recordLists(m.membersOf(f.value), innerPath)...)
			}

		case '[':
			elements := bytes.TrimSpace(f.value[1:])
			if elements[0] == '{' {
				first := elements[:valueEnd(elements)]
				list := recordList{path: innerPath, array: f.value, firstText: first, first: m.membersOf(first)}
				lists = append(lists, list)
			}
		}
	}
	return lists
}

// listsWithKey returns the lists in the current object whose first record has the key fields.
func (m *jsonReader) listsWithKey() []recordList {
	lacksKey := func(l recordList) bool { return m.keyFields(l.firstText, l.first) == nil }
	return slices.DeleteFunc(m.recordLists(m.members, nil), lacksKey)
}

// membersOf returns the members of a valid JSON value, if it is an object.
func (m *jsonReader) membersOf(object []byte) (members []member) {
	field.Members(object, func(quoted, value []byte) {
		// A bad name is reported later, if the object is imported.
		name, _ := m.unquote(quoted)
		members = append(members, member{string(name), value})
	})
	return members
}

// unwrap imports the records in a list of the current object, which is their wrapper. It first
// checks that the wrapper is not itself a record (keyless.go), and looks in it for signs of further
// pages (pages.go). emitElements must come last, because it replaces the current object.
func (m *jsonReader) unwrap(list recordList) error {
	if err := m.admitPage(list); err != nil {
		return err
	}
	m.reportChosenList(list)
	m.addPage(list)
	m.countWrapperFields(list)
	return m.emitElements(list.array)
}

// reportChosenList tells the user where the records were found. The choice is reported as a guess
// if the wrapper has another list of objects, or an empty array at the same depth, because a later
// version of the input may have its records there.
func (m *jsonReader) reportChosenList(list recordList) {
	if !m.found.HasEmptyArray {
		isAtSameDepth := func(path []string) bool { return len(path) == len(list.path) }
		m.found.HasEmptyArray = slices.ContainsFunc(m.emptyLists(m.members, nil), isAtSameDepth)
	}

	clause := "records in the field " + list.quotedPath()
	hasOtherArray := m.found.HasEmptyArray || len(m.recordLists(m.members, nil)) > 1
	if hasOtherArray {
		m.Report.Guess(clause)
	} else if !m.Out.HasRecords {
		m.Report.Assume(clause)
	}
}

// countWrapperFields walks from the current object down to list, and counts every field beside that
// path as dropped. In the example at recordList, it counts "total".
func (m *jsonReader) countWrapperFields(list recordList) {
	object, members := m.object, m.members
	prefix := ""
	for _, name := range list.path {
		m.noteParentKeys(prefix, object, members)

		var inner []byte
		for _, f := range members {
			if f.name == name {
				inner = f.value
				continue
			}
			path := prefix + f.name
			m.Report.DroppedFields[path]++
			m.found.wrapperFields[path]++
		}

		object, members = inner, m.membersOf(inner)
		prefix += name + "."
	}
}

// noteParentKeys records the key fields of an object around the records, if it has them. Such an
// object may be the record that the user wants, and the list only its children; see
// Findings.MayLoseParent. prefix is the path of the object with a final dot, or "" at the top
// level.
func (m *jsonReader) noteParentKeys(prefix string, object []byte, members []member) {
	var paths []string
	for _, name := range m.keyFields(object, members) {
		paths = append(paths, prefix+name)
	}
	if !m.Opt.Number && paths != nil {
		m.found.parentKeys[prefix] = paths
	}
}
