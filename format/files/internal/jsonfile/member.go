package jsonfile

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"unicode/utf8"

	"kvsh/format"
	"kvsh/format/field"
	"kvsh/format/files/internal/codec"
)

// The reader does not decode an object into Go values. It splits the object into members, whose
// values stay raw JSON text, and decodes only the values that it needs. The values point into the
// input buffer, so they are valid only until more input is read.
//
// Parsing is stricter than encoding/json, which would silently change the user's data. It refuses
// invalid UTF-8 and two members with the same name, and unquote refuses unpaired surrogates. The
// names inside a member's value are not checked.

// A member is one name and value of a JSON object. The value is raw JSON text.
type member struct {
	name  string
	value []byte
}

// split splits an object into m.members. It returns false, leaving m.members undefined, if text is not an object.
func (m *jsonReader) split(text []byte) bool {
	m.members, m.nameError = m.members[:0], nil
	clear(m.seen)
	return field.Members(text, m.addMember)
}

// maxKnownNames is how many names of an object are remembered. It limits the memory for a file that
// is one huge object.
const maxKnownNames = 1024

// A knownName is a member name that has been decoded, and that differs from all names before it in
// its object.
//
// Most objects of a file have the same names in the same order. As long as an object repeats the
// names in jsonReader.knownNames, they need no decoding and no check for duplicates:
//
//	known names:  id  name  city
//	next object:  id  name  zip  city
//
// Here id and name are reused. From zip on, each name is checked, and replaces the known names.
type knownName struct {
	quoted string // as written in the file
	name   string
}

// addMember appends a member. An error in its name is saved in m.nameError, and is reported only if
// the object is otherwise valid JSON.
func (m *jsonReader) addMember(quoted, value []byte) {
	if m.nameError != nil {
		return
	}
	position := len(m.members)
	if position < len(m.knownNames) && m.knownNames[position].quoted == string(quoted) {
		m.members = append(m.members, member{m.knownNames[position].name, value})
		return
	}

	// The later known names have not been compared with this name, so one of them may repeat it.
	m.knownNames = m.knownNames[:min(position, len(m.knownNames))]

	name, err := m.decodeNewName(quoted)
	if err != nil {
		m.nameError = err
		return
	}
	m.members = append(m.members, member{name, value})
	if position < maxKnownNames {
		m.knownNames = append(m.knownNames, knownName{string(quoted), name})
	}
}

// decodeNewName decodes the name of the next member, which must differ from all names before it.
func (m *jsonReader) decodeNewName(quoted []byte) (string, error) {
	name, err := m.unquote(quoted)
	if err != nil {
		return "", err
	}
	if m.isDuplicate(name) {
		return "", m.In.ErrorAt(0, "two fields are named "+format.QuoteStart(name))
	}
	return internName(name), nil
}

// parse makes object the current object: it validates the text and splits it into m.members.
// isSplit means that split has already succeeded for this text.
func (m *jsonReader) parse(object []byte, isSplit bool) error {
	m.object = object
	isObject := isSplit || m.split(object)
	if !isObject && !json.Valid(object) {
		// Let encoding/json describe the syntax error. Its Offset is just past the offending byte.
		err := json.Unmarshal(object, new(json.RawMessage))
		at := 0
		if bad, ok := errors.AsType[*json.SyntaxError](err); ok {
			at = max(int(bad.Offset)-1, 0)
		}

		e := m.In.ErrorAt(at, "bad JSON: "+format.JSONProblem(err))
		if m.whyStrict != "" && isCommentOrTrailingComma(object, at) {
			e.Reason += "; " + m.whyStrict
		}
		isFromPython := bytes.HasPrefix(object[at:], []byte("NaN")) || bytes.HasPrefix(object[at:], []byte("Infinity"))
		if isFromPython {
			codec.Suggest(e, codec.Suggestion{Text: "to store NaN and Infinity, which are not JSON, as null", Convert: m.constantsToNull()})
		}
		return e
	}

	if !utf8.Valid(object) {
		return m.In.EncodingError()
	}
	if !isObject {
		e := m.In.ErrorAt(0, "expected an object")
		if m.isArray {
			codec.Suggest(e, codec.Suggestion{Text: "number the elements", Flags: []string{"--number"}})
		}
		if bytes.TrimSpace(object)[0] == '"' && m.isArray {
			codec.Suggest(e, codec.Suggestion{Text: "if each string is a key", Convert: `jq '.[] | {key: ., value: ""}' %s`})
		}
		return e
	}
	return m.nameError
}

// constantsToNull returns a shell command that replaces NaN and Infinity by null. Python keeps long integers exact, unlike jq.
func (m *jsonReader) constantsToNull() string {
	documents := "[sys.stdin.read()]"
	line, _, _ := bytes.Cut(m.In.Window(), codec.LineFeed)
	isOnePerLine := !m.isArray && valueEnd(line) > 0
	if isOnePerLine {
		documents = "filter(str.strip, sys.stdin)"
	}
	return `python3 -c 'import json,sys; [print(json.dumps(json.loads(d, parse_constant=lambda c: None))) for d in ` + documents + `]' < %s`
}

// namesOf returns the names of members.
func namesOf(members []member) []string {
	names := make([]string, len(members))
	for i := range names {
		names[i] = members[i].name
	}
	return names
}

// isDuplicate reports whether the current object already has a member with this name. It switches
// to a map for large objects, so that parsing stays linear.
func (m *jsonReader) isDuplicate(name []byte) bool {
	const few = 32
	if len(m.members) < few {
		return m.member(string(name)) != nil
	}

	// m.seen has the names of the first len(m.seen) members. Add the rest.
	for _, earlier := range m.members[len(m.seen):] {
		m.seen[earlier.name] = true
	}
	return m.seen[string(name)]
}

// internName converts a field name to a string. It does not allocate for the field names of an export.
func internName(name []byte) string {
	for _, ours := range codec.ExportFields {
		if string(name) == ours {
			return ours
		}
	}
	return string(name)
}

// member returns the raw JSON value of the named member, or nil.
func (m *jsonReader) member(name string) []byte {
	for i := range m.members {
		if m.members[i].name == name {
			return m.members[i].value
		}
	}
	return nil
}

// has reports whether the named member exists and is not null. jq and DuckDB write null for each
// field that a record lacks.
func (m *jsonReader) has(name string) bool {
	value := m.member(name)
	return value != nil && string(value) != "null"
}

// unquote decodes a JSON string. If the string has no escapes, the result points into quoted.
func (m *jsonReader) unquote(quoted []byte) ([]byte, error) {
	if bytes.IndexByte(quoted, '\\') < 0 {
		return quoted[1 : len(quoted)-1], nil
	}

	text, err := jsontext.AppendUnquote(nil, quoted)
	if err == nil {
		return text, nil
	}

	// Package json would accept an unpaired surrogate, and change the user's data to U+FFFD.
	if err := json.Unmarshal(quoted, new(string)); err != nil {
		return nil, m.In.ErrorAt(0, "bad JSON: "+format.JSONProblem(err))
	}
	return nil, m.In.ErrorAt(0, `an unpaired surrogate (\ud800 to \udfff) is not a valid character`)
}

// valueEnd returns the length of the JSON value at the start of text, or 0 if the value is incomplete. It only matches
// quotes and brackets, so the caller must validate the value.
func valueEnd(text []byte) int {
	depth := 0
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '"':
			// Advance to the closing quote.
			for {
				distance := bytes.IndexByte(text[i+1:], '"')
				if distance < 0 {
					return 0
				}
				i += 1 + distance
				if !isEscapedQuote(text, i) {
					break
				}
			}
			if depth == 0 {
				return i + 1
			}
		case '{', '[':
			depth++
		case '}', ']':
			depth--
			if depth == 0 {
				return i + 1
			}
			if depth < 0 {
				return i // an unmatched bracket is not part of the value
			}
		case ',', ' ', '\t', '\r', '\n', ':':
			if depth == 0 {
				return i
			}
		}
	}
	return 0
}

// isEscapedQuote reports whether an odd number of backslashes precedes the quote at text[i]. The
// opening quote of the string must be in text too.
func isEscapedQuote(text []byte, i int) bool {
	isEscaped := false
	for before := i - 1; text[before] == '\\'; before-- {
		isEscaped = !isEscaped
	}
	return isEscaped
}
