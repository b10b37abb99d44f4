package files

import (
	"bytes"
	"errors"
	"slices"
	"strings"
)

// A feed is imported again and again, and each version replaces the one before. So a feed may be empty, its keys must
// identify the same record in every version, and a server may send an error page in its place.

// isEmptyWrapper reports whether the current object is a response such as {"items":[]}, which has no records and reports no
// error.
func (m *jsonReader) isEmptyWrapper() bool {
	reportsError := slices.ContainsFunc(m.members, func(f member) bool {
		isBlank := isEmptyArray(f.value) || slices.Contains([]string{"null", "false", "0", `""`}, string(f.value))
		isStatus := f.name == "success" || f.name == "ok"
		return strings.HasPrefix(strings.ToLower(f.name), "error") && !isBlank || isStatus && string(f.value) == "false"
	})
	others := slices.DeleteFunc(slices.Clone(m.members), func(f member) bool { return f.name == "errors" })
	return !reportsError && m.hasEmptyArray(others, 0) && len(m.recordLists(m.members, nil)) == 0
}

// hasEmptyArray reports whether there is an empty array in a place where recordLists looks for records.
func (m *jsonReader) hasEmptyArray(members []member, depth int) bool {
	return slices.ContainsFunc(members, func(f member) bool {
		if f.value[0] == '{' && depth < maxWrapperDepth {
			return m.hasEmptyArray(m.membersOf(f.value), depth+1)
		}
		return isEmptyArray(f.value)
	})
}

func isEmptyArray(value []byte) bool { return value[0] == '[' && bytes.TrimSpace(value[1:])[0] == ']' }

// markupStart matches the start of an HTML or XML document.
var markupStart = lazyRegexp(`(?i)^\x{feff}?\s*<(?:!doctype|!--|\?xml|html|head|body|title|h1|div)`)

// errorPage returns an error to report instead of err if a feed has turned out to be a web page, and otherwise nil.
func (m *Importer) errorPage(err error) error {
	e, ok := errors.AsType[*InputError](err)
	if !ok || e.Err != nil || !m.IsFeed || m.input == nil || len(m.input.chunks) == 0 {
		return nil
	}
	if !markupStart().Match(m.input.chunks[0]) {
		return nil
	}
	return &InputError{Name: m.Name, Reason: "this is HTML or XML, perhaps the error page of a server"}
}

// withoutRowNumbers removes the suggestions of --number for a feed, where one inserted row would change every later key.
func (o *ImportOptions) withoutRowNumbers(suggestions []Suggestion) []Suggestion {
	if !o.IsFeed || o.Number {
		return suggestions
	}
	return slices.DeleteFunc(slices.Clone(suggestions), Suggestion.numbersRecords)
}
