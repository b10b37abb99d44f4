package jsonfile

import (
	"bytes"
	"slices"
	"strings"

	"kvsh/format/files/internal/codec"
)

// A feed is imported again and again, and each version replaces the one before. So a feed may be empty, and an empty
// response must be told from an error response.

// isEmptyWrapper reports whether the current object is plainly a response without records, such as {"items":[],"total":0}.
// Error responses often have an empty array too, so any member that is not known to be harmless rules the object out.
func (m *jsonReader) isEmptyWrapper() bool {
	members := m.members
	if slices.ContainsFunc(members, isFeatureCollectionType) && m.member("features") != nil {
		members = slices.DeleteFunc(slices.Clone(members), m.describesCollection)
	}
	return len(m.emptyLists(members, nil)) > 0 && m.areHarmless(members, 0)
}

func isFeatureCollectionType(f member) bool {
	return plainName(f) == "type" && strings.EqualFold(string(f.value), `"FeatureCollection"`)
}

// describesCollection reports whether a member of an empty GeoJSON FeatureCollection only describes it.
func (m *jsonReader) describesCollection(f member) bool {
	switch f.name {
	case "crs", "bbox", "name":
		return true
	case "metadata":
		return !m.deniesEmptiness(f.value, 0)
	}
	return false
}

// deniesEmptiness reports whether the metadata of a collection has a failure, a status other than 200, or a sign of records.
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

// emptyLists returns the paths of the empty arrays that could hold records in another version of the input.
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

// emptyArray matches an empty array under any name and at any depth. Programs in Go often write it as null.
var emptyArray = codec.LazyRegexp(`:\s*(?:\[\s*\]|null)`)

// mayWrapEmptyList reports whether the current object may be a page of a feed that has no records. A key taken from such an
// object would replace the records with their wrapper. The first of several objects counts as a record.
func (m *jsonReader) mayWrapEmptyList(isOnly bool) bool {
	isTopLevel := !m.isNested && !m.isArray
	mayBePage := isOnly || (isTopLevel && m.Out.HasRecords)
	return m.Opt.IsFeed && mayBePage && emptyArray().Match(m.object)
}

// simplePath matches a path that neither jq nor the shell needs quoted.
var simplePath = codec.LazyRegexp(`^(?:\.[A-Za-z_]\w*)+$`)

// suggestEmptyList adds a way to import an object that may be an empty list, but that isEmptyWrapper does not accept.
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

func isEmptyArray(value []byte) bool { return value[0] == '[' && bytes.TrimSpace(value[1:])[0] == ']' }
