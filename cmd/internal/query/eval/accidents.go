package eval

import (
	"bytes"
	"strings"

	"kvsh/cmd/internal/query/syntax"
	"kvsh/format/field"
)

// A negation selects whatever it does not recognize. An accident is an entry that passes one
// although the user has almost certainly not meant it:
//
//	status!=Open  selects {"status":"open"}, which differs only in letter case
//	status!=open  selects a counter such as 1042, which is no record and so has no status
//
// A record that merely lacks the field is no accident.

// observeAccidents records the negations that a selected entry has passed by accident. found has
// the fields of the entry.
func (m *Machine) observeAccidents(key string, value []byte, found []field.Value) {
	var plainTest *syntax.Test
	for _, test := range m.negations {
		o, seen, v := &m.Outcomes[test.ID], &m.Seen.Tests[test.ID], &found[test.ID]
		switch {
		case !o.IsTrue:
		case v.Kind == field.Missing:
			o.IsAccident = !mayHoldRecords(value)
			if o.IsAccident && plainTest == nil {
				plainTest = test
			}
		case test.ExcludesFewValues():
			text := otherCase(test, *v)
			o.IsAccident = text != nil
			if o.IsAccident && seen.OtherCase == "" {
				seen.OtherCase = string(text)
			}
		}
	}

	// With (status!=open or status is null), the user asks for the plain values too.
	if plainTest != nil && m.Seen.Tests[plainTest.ID].PlainKey == "" && m.IsAccident() {
		m.Seen.Tests[plainTest.ID].PlainKey = strings.Clone(key)
	}
}

// IsAccident reports whether the latest entry, which was selected, owes that to an accident.
func (m *Machine) IsAccident() bool {
	return !m.tree.Formula.Holds(func(test *syntax.Test) bool {
		return m.isTrue(test) && !m.Outcomes[test.ID].IsAccident
	})
}

// otherCase returns the text of a field, or of one of its elements, that differs from a term only in
// letter case. It returns nil if there is none. Double quotes say that the case of a term is meant.
func otherCase(test *syntax.Test, v field.Value) []byte {
	for leaf := range v.Line(test.Field).Leaves() {
		text := leaf.Text()
		for _, term := range test.Terms {
			if term.Quoting != field.DoubleQuoted && bytes.EqualFold(text, []byte(term.Text)) && string(text) != term.Text {
				return text
			}
		}
	}
	return nil
}

// mayHoldRecords reports whether a value begins like a JSON object, or like an array that is empty
// or holds objects.
func mayHoldRecords(value []byte) bool {
	if bytes.HasPrefix(value, []byte(`{"`)) {
		return true
	}
	const space = "\ufeff \t\r\n"
	value = bytes.TrimLeft(value, space)
	inside := bytes.TrimLeft(value, "["+space)
	if bytes.HasPrefix(value, []byte("[")) && bytes.HasPrefix(inside, []byte("]")) {
		return true
	}
	members, isObject := bytes.CutPrefix(inside, []byte("{"))
	members = bytes.TrimLeft(members, space)
	return isObject && len(members) > 0 && (members[0] == '"' || members[0] == '}')
}
