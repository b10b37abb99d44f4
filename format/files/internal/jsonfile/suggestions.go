package jsonfile

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"kvsh/format"
	"kvsh/format/field"
	"kvsh/format/files/internal/codec"
)

// This file explains why an object cannot be imported, and suggests flags with which it can, such
// as --key id or --number. Two kinds of objects need care:
//
//   - A wrapper, such as {"total":2,"users":[…]}, holds the records in a list. The error should
//     describe the fields of those records, not the fields of the wrapper.
//   - An object that may be an empty page of an import with --delete gets no suggestion for its
//     key; see mayWrapEmptyList in feed.go.
//
// For the objects {"user_id":1,"order_id":7} and {"user_id":1,"order_id":8}, keySuggestions lists
// --key user_id, --key order_id and --number. withoutRepeatingKeys then removes the first.

// missingField returns the error for the current object, which lacks the key or value field want.
// isOnly is true if the file contains nothing but this object.
func (m *jsonReader) missingField(want string, isOnly bool) *codec.InputError {
	lists := m.recordLists(m.members, nil)
	if len(lists) == 1 && m.mayBeFirstWrapper() {
		return m.missingFieldOfWrapper(lists[0], want, isOnly)
	}

	names := namesOf(m.members)
	if want != m.Opt.Value && m.mayWrapEmptyList(isOnly) {
		return m.NoFieldError(names, want, nil)
	}
	return m.NoFieldError(names, want, m.fieldSuggestions(m.members, want))
}

// mayBeFirstWrapper reports whether the current object stands at the top level, before any record,
// and has no ID that would make it a record itself.
func (m *jsonReader) mayBeFirstWrapper() bool {
	isTopLevel := !m.isNested && !m.isArray
	return isTopLevel && !m.Out.HasRecords && !m.hasID()
}

// missingFieldOfWrapper is like missingField, but describes the records that the object wraps.
func (m *jsonReader) missingFieldOfWrapper(list recordList, want string, isOnly bool) *codec.InputError {
	wrapperFields, recordFields := namesOf(m.members), namesOf(list.first)

	suggestions := withoutRepeatingKeys(m.keySuggestions(list.first, want), list.array)

	// Do not suggest a key field that the wrapper has too, because the wrapper would then be
	// imported as the only record.
	suggestions = withoutKeys(suggestions, wrapperFields)
	e := m.NoFieldError(recordFields, want, suggestions)

	where := "the records are in the field " + list.quotedPath()
	if slices.Contains(recordFields, want) {
		e.Reason = where
	} else {
		e.Reason = where + ": " + e.Reason
	}

	// In a file with several objects, --number would number the wrappers, not the records. So keep
	// only the keys for the records, and add the ways to import the wrappers themselves.
	if !isOnly {
		e.Suggestions = slices.DeleteFunc(e.Suggestions, func(s codec.Suggestion) bool { return !selectsKey(s) })
		codec.Suggest(e, m.fieldSuggestions(m.members, want)...)
	}
	return e
}

// nullFieldError returns the error for a required field that is null.
func (m *jsonReader) nullFieldError(name string) error {
	suggestions := m.Report.SuggestKeys()
	if name == "value" && !m.Opt.SelectsFields() {
		for i := range suggestions {
			suggestions[i].Text = "to store every value inside a JSON object, " + suggestions[i].Text
		}
	}
	return m.In.LineError("the field "+format.QuoteStart([]byte(name))+" is null", suggestions...)
}

// ambiguousListsError returns the error for a wrapper in which two lists could hold the records.
func (m *jsonReader) ambiguousListsError(a, b recordList) error {
	tool := "jq"
	if m.isConverted {
		tool = "kvsh FILE get FIELD"
	}
	return m.In.LineError(fmt.Sprintf("the fields %s and %s both have records; choose one with %s",
		a.quotedPath(), b.quotedPath(), tool))
}

func selectsKey(s codec.Suggestion) bool { return slices.Contains(s.Flags, "--key") }

// suggestedKey returns FIELD, given a suggestion whose flags begin with --key FIELD.
func suggestedKey(s codec.Suggestion) string { return s.Flags[1] }

// isScalar reports whether a member holds neither an object nor a list.
func (f member) isScalar() bool {
	first := unwrapMongo(f.value)[0]
	return first != '{' && first != '['
}

// wrappedPath returns the path to the scalar in a field such as DynamoDB's "id":{"S":"u1"}, which
// is an object with no other member. It returns "" for any other field, and for a path that could
// not be pasted as a key.
func (m *jsonReader) wrappedPath(f member) string {
	inner := m.membersOf(unwrapMongo(f.value))
	if len(inner) != 1 || !inner[0].isScalar() {
		return ""
	}

	path := f.name + "." + inner[0].name
	needsQuotes := inner[0].name == "" || strings.ContainsAny(inner[0].name, `.,"`)
	if needsQuotes || format.Safe(path) != path {
		return ""
	}
	return path
}

// noteWrappedKey tells the user if a key field wraps a scalar, as in "id":{"S":"u1"}, and names the
// --key that selects the scalar. The scalar is not selected automatically, because the keys would
// then differ from the keys of earlier imports.
func (m *jsonReader) noteWrappedKey(names []string) {
	var paths []string
	for _, name := range names {
		paths = append(paths, cmp.Or(m.wrappedPath(member{name, m.fieldValue(name)}), name))
	}
	if !slices.Equal(paths, names) {
		m.Report.Assume("keys stored as JSON objects (see --key " + format.Safe(strings.Join(paths, ",")) + ")")
	}
}

// hasID reports whether the object has a scalar field with a name such as id.
func (m *jsonReader) hasID() bool {
	return slices.ContainsFunc(m.members, func(f member) bool { return codec.IsIDName(f.name) && f.isScalar() })
}

// fieldSuggestions returns the ways to import an object at the start of the buffered input, which
// has these members and lacks the field want.
func (m *jsonReader) fieldSuggestions(members []member, want string) []codec.Suggestion {
	return withoutRepeatingKeys(m.keySuggestions(members, want), m.In.Window())
}

// maxSampledKeys limits the time that a very wide object takes. Only one key is shown in the end.
const maxSampledKeys = 16

// withoutRepeatingKeys removes the suggestions whose key has the same value in two objects of a
// sample. With such a key, one record would replace the other. It also removes the keys beyond
// maxSampledKeys, which it does not check.
func withoutRepeatingKeys(suggestions []codec.Suggestion, sample []byte) []codec.Suggestion {
	var kept []codec.Suggestion
	var paths []string
	for _, s := range suggestions {
		switch {
		case !selectsKey(s):
			kept = append(kept, s)
		case len(paths) < maxSampledKeys:
			kept = append(kept, s)
			paths = append(paths, suggestedKey(s))
		}
	}

	slices.Sort(paths)
	return withoutKeys(kept, repeatingFields(sample, slices.Compact(paths)))
}

// withoutKeys removes the suggestions that would make one of the given fields the key.
func withoutKeys(suggestions []codec.Suggestion, fields []string) []codec.Suggestion {
	return slices.DeleteFunc(suggestions, func(s codec.Suggestion) bool {
		return selectsKey(s) && slices.Contains(fields, suggestedKey(s))
	})
}

// repeatingFields returns the paths that have the same value in two objects of a sample. The
// objects may be elements of arrays. Only the start of a large sample is read.
func repeatingFields(sample []byte, paths []string) []string {
	// To a field.Set, "key" means the key of an entry, and ".key" a member of that name.
	dotted := make([]string, len(paths))
	for i, path := range paths {
		dotted[i] = "." + path
	}
	fields := field.NewSet(dotted...)

	type cell struct{ path, text string }
	isSeen, repeats := map[cell]bool{}, map[string]bool{}
	sample = sample[:min(len(sample), codec.ReadSize)]
	for {
		sample = bytes.TrimLeft(sample, "[], \t\r\n")
		n := valueEnd(sample)
		if n == 0 {
			return slices.Collect(maps.Keys(repeats))
		}

		for i, v := range fields.Find("", sample[:n]) {
			if v.Kind == field.Missing {
				continue
			}
			c := cell{paths[i], string(v.Text())}
			if isSeen[c] {
				repeats[c.path] = true
			}
			isSeen[c] = true
		}
		sample = sample[n:]
	}
}

// keySuggestions is like Options.KeySuggestions, for the members of an object. It suggests neither
// a null as the key, nor an object or a list, whose JSON text would become the key. If an object
// only wraps a scalar, it suggests the path to the scalar instead.
func (m *jsonReader) keySuggestions(members []member, want string) []codec.Suggestion {
	// keyPaths has the argument of --key for each member that could be the key.
	keyPaths := map[string]string{}
	for _, f := range members {
		switch {
		case !f.isScalar():
			keyPaths[f.name] = m.wrappedPath(f)
		case !f.isNull():
			keyPaths[f.name] = f.name
		}
	}

	var suggestions []codec.Suggestion
	for _, s := range m.Opt.KeySuggestions(namesOf(members), want) {
		if !codec.IsKeyColumn(s) {
			suggestions = append(suggestions, s)
		} else if path := keyPaths[suggestedKey(s)]; path != "" {
			suggestions = append(suggestions, codec.KeyColumnSuggestion(path))
		}
	}

	// A pair such as --key Name --value Value comes last, because it drops the other fields.
	key, value, isPair := pairFields(namesOf(members))
	if isPair && keyPaths[key] == key && !m.Opt.SelectsFields() {
		suggestions = append(suggestions, codec.Suggestion{
			Text:  "to store only the field " + value + " as the value",
			Flags: []string{"--key", key, "--value", value},
		})
	}

	// Offer nested fields as keys, ahead of --number. They do not help if the value is missing, and
	// --secret keeps field names out of messages.
	if want == m.Opt.Value || m.Opt.Secret {
		return suggestions
	}
	beforeNumber := slices.IndexFunc(suggestions, codec.NumbersRecords) // It is offered for any missing key.
	return slices.Insert(suggestions, beforeNumber, m.nestedKeySuggestions(members)...)
}

// nestedKeySuggestions suggests the paths of likely key fields one level down, such as
// metadata.name.
func (m *jsonReader) nestedKeySuggestions(members []member) (suggestions []codec.Suggestion) {
	for _, outer := range members {
		for _, inner := range m.membersOf(outer.value) {
			if !m.isLikelyKey(outer.name, inner.name) || !inner.isScalar() {
				continue
			}
			path := outer.name + "." + inner.name
			if path != m.Opt.Key && format.Safe(path) == path {
				suggestions = append(suggestions, codec.KeyColumnSuggestion(path))
			}
		}
	}
	return suggestions
}

// isLikelyKey reports whether the field parent.name has the name that the user gave to --key, or is
// a name or ID in the place where Kubernetes or GeoJSON keeps one.
func (m *jsonReader) isLikelyKey(parent, name string) bool {
	if m.Opt.Key != "" && name == m.Opt.Key {
		return true
	}
	describesRecord := parent == "metadata" || parent == "properties"
	identifies := strings.EqualFold(name, "name") || codec.IsIDName(name) || field.NamesID(name)
	return describesRecord && identifies
}

// valueName matches the name of a field such as Value or ParameterValue, and captures its stem.
var valueName = codec.LazyRegexp(`(?i)^(\w*)value$`)

// pairFields looks for two names that stand for a key and its value, such as Name and Value, or
// OutputKey and OutputValue. It ignores the fields of an export, which need no flags.
func pairFields(names []string) (key, value string, ok bool) {
	byLowerCase := map[string]string{}
	for _, name := range names {
		byLowerCase[strings.ToLower(name)] = name
	}

	for _, value := range names {
		match := valueName().FindStringSubmatch(value)
		if match == nil {
			continue
		}
		stem := strings.ToLower(match[1])
		key := cmp.Or(byLowerCase[stem+"key"], byLowerCase[stem+"name"])
		isExport := key == "key" && value == "value"
		if key != "" && !isExport {
			return key, value, true
		}
	}
	return "", "", false
}
