package jsonfile

import (
	"bytes"
	"slices"
	"strings"

	"kvsh/format/files/internal/codec"
)

// A feed (Options.IsFeed) is an input that is imported again and again with --delete, so that each
// version replaces the one before. A version without records is valid, and deletes the records of
// the previous version. It must therefore be told from the error response of an API, which often
// has an empty array too:
//
//	{"items":[],"total":0}        an empty version: accepted
//	{"items":[],"error":"busy"}   an error response: refused
//
// The test is conservative. An object counts as empty only if all its members are known to be
// harmless. A member is judged by its value and by the role that its name suggests, such as failure
// or total; see meaningOf in wrapper.go.

// isEmptyWrapper reports whether the current object is plainly a response without records: it has
// an empty array that could hold them, and only harmless members.
func (m *jsonReader) isEmptyWrapper() bool {
	// In a GeoJSON FeatureCollection, ignore the members that only describe the collection.
	members := m.members
	if slices.ContainsFunc(members, isFeatureCollectionType) && m.member("features") != nil {
		members = slices.DeleteFunc(slices.Clone(members), m.describesCollection)
	}
	return len(m.emptyLists(members, nil)) > 0 && m.areHarmless(members, 0)
}

func isFeatureCollectionType(f member) bool {
	return plainName(f) == "type" && strings.EqualFold(string(f.value), `"FeatureCollection"`)
}

// describesCollection reports whether a member of a GeoJSON FeatureCollection is a mere
// description, which gives no reason to doubt that the collection is empty.
func (m *jsonReader) describesCollection(f member) bool {
	switch f.name {
	case "crs", "bbox", "name":
		return true
	case "metadata":
		return !m.deniesEmptiness(f.value, 0)
	}
	return false
}

// deniesEmptiness reports whether the metadata of a collection reports a failure, has a status
// other than 200 or success, or suggests that records exist. Unlike areHarmless, it tolerates
// unknown members. depth is the nesting level within the metadata, starting at 0.
func (m *jsonReader) deniesEmptiness(metadata []byte, depth int) bool {
	return slices.ContainsFunc(m.membersOf(metadata), func(f member) bool {
		switch meaningOf(f).role {
		case failureRole, nextRole, totalRole:
			return !isEmptyOrOK(f.value)
		case successRole:
			return !isSuccess(f.value) && countIn(f.value) != 200
		case codeRole:
			if isHTTPError(countIn(f.value)) {
				return true
			}
		case pageCountRole:
			if countIn(f.value) > 1 {
				return true
			}
		}
		return depth < maxWrapperDepth && m.deniesEmptiness(f.value, depth+1)
	})
}

// areHarmless reports whether members hold only empty arrays, counts of zero, paging, times, and signs of success.
func (m *jsonReader) areHarmless(members []member, depth int) bool {
	return !slices.ContainsFunc(members, func(f member) bool { return !m.isHarmless(f, depth) })
}

// isHarmless reports whether f is consistent with a successful response that has no records. depth
// is the number of objects between f and the top-level object.
func (m *jsonReader) isHarmless(f member, depth int) bool {
	meaning := meaningOf(f)
	switch f.value[0] {
	case '[':
		return isEmptyArray(f.value)
	case '{':
		if meaning.objectCounts {
			return false
		}
		return depth < maxWrapperDepth && m.areHarmless(m.membersOf(f.value), depth+1)
	}

	// The value is a scalar. With any other role, only GeoJSON's "type" member is harmless.
	switch meaning.role {
	case failureRole, nextRole, totalRole:
		return slices.Contains([]string{"null", "false", "0", `""`}, string(f.value))
	case successRole:
		return isSuccess(f.value)
	case pageCountRole:
		return countIn(f.value) <= 1
	case cursorRole, neutralRole:
		return true
	}
	return isFeatureCollectionType(f)
}

func isHTTPError(status int64) bool { return status >= 400 && status <= 599 }

func isSuccess(value []byte) bool {
	return slices.Contains([]string{"true", `"ok"`, `"success"`}, strings.ToLower(string(value)))
}

// emptyLists returns the paths of the empty arrays that could hold records in another version of
// the input. It skips diagnostic members, such as "errors" and "warnings". path leads to the object
// that has the members.
func (m *jsonReader) emptyLists(members []member, path []string) (paths [][]string) {
	for _, f := range members {
		inner := append(slices.Clone(path), f.name)
		switch {
		case meaningOf(f).isDiagnostic:
		case f.value[0] == '{' && len(path) < maxWrapperDepth:
			paths = append(paths, m.emptyLists(m.membersOf(f.value), inner)...)
		case isEmptyArray(f.value):
			paths = append(paths, inner)
		}
	}
	return paths
}

// emptyArray matches a member, under any name and at any depth, whose value is an empty array or
// null. Go programs often write an empty list as null.
var emptyArray = codec.LazyRegexp(`:\s*(?:\[\s*\]|null)`)

// mayWrapEmptyList reports whether the current object may be a page of a feed that has no records.
// Errors must not suggest a key from such an object, because importing it would replace the records
// with their wrapper.
//
// The object may be a page if it is alone in the file (isOnly), or if it follows records at the top
// level. The first of several objects is assumed to be a record.
func (m *jsonReader) mayWrapEmptyList(isOnly bool) bool {
	isTopLevel := !m.isNested && !m.isArray
	mayBePage := isOnly || (isTopLevel && m.Out.HasRecords)
	return m.Opt.IsFeed && mayBePage && emptyArray().Match(m.object)
}

// simplePath matches a path that neither jq nor the shell needs quoted.
var simplePath = codec.LazyRegexp(`^(?:\.[A-Za-z_]\w*)+$`)

// suggestEmptyList adds to e a jq command that extracts the empty array of the current object. It
// lets the user import an empty response that isEmptyWrapper does not accept. It adds nothing if
// the object has a list of records, or if the path of the array would need quotes.
func (m *jsonReader) suggestEmptyList(e *codec.InputError) *codec.InputError {
	lists := m.emptyLists(m.members, nil)
	if len(lists) == 0 || len(m.recordLists(m.members, nil)) > 0 {
		return e
	}

	path := "." + strings.Join(lists[0], ".")
	if !simplePath().MatchString(path) {
		return e
	}
	return codec.Suggest(e, codec.Suggestion{Text: "if this is an empty list and not an error, extract it", Convert: "jq " + path + " %s"})
}

// isEmptyArray reports whether value, which must be valid JSON, is an array without elements.
func isEmptyArray(value []byte) bool { return value[0] == '[' && bytes.TrimSpace(value[1:])[0] == ']' }
