package jsonfile

import (
	"errors"
	"slices"

	"kvsh/format"
	"kvsh/format/files/internal/codec"
)

// A file with a single JSON object may be a record, a wrapper around records, the error response of an API, or a map from keys to
// values. The format JSONMap says that it is a map. The format JSON reads it as a map only if it resembles none of the others.

// handleIncomplete handles an object that lacks a key or a value.
func (m *jsonReader) handleIncomplete(r codec.Record, isOnly bool) error {
	switch {
	case r.Key != nil:
		return m.suggestMap(m.missingField("value", isOnly))
	case !isOnly, r.Value != nil, len(m.members) == 0, m.hasID():
		return m.suggestMap(m.missingField("key", isOnly))
	case m.hasOneRecordList():
		return codec.Suggest(m.missingField("key", isOnly), m.mapSuggestion())
	}
	// An error response such as {"data":null,"error":"busy"} must not empty a good value.
	if i := slices.IndexFunc(m.members, member.isNull); i >= 0 {
		if m.isLines && m.Opt.MayNumber { // A query can still read the line as a record.
			return m.missingField("key", isOnly)
		}
		return m.In.LineError("the field "+format.QuoteStart([]byte(m.members[i].name))+" is null", m.mapSuggestion())
	}

	if m.isLines {
		m.Report.PossibleColumns = namesOf(m.members)
	}
	return m.emitMap()
}

func (f member) isNull() bool { return string(f.value) == "null" }

// hasOneRecordList reports whether the current object has exactly one list of objects, and that list is one of its own fields.
func (m *jsonReader) hasOneRecordList() bool {
	lists := m.recordLists(m.members, nil)
	return len(lists) == 1 && len(lists[0].path) == 1
}

// emitMap imports each field of the current object as a key.
func (m *jsonReader) emitMap() error {
	m.Report.Assume("one object, key = field name")
	for _, f := range m.members {
		switch {
		case f.isNull() && m.Opt.KeepsNull:
			f.value = []byte(`"null"`)
		case f.isNull():
			m.Report.Assume("null as an empty value")
			f.value = []byte(`""`)
		}
		value, err := m.textOf(f.value)
		if err != nil {
			return err
		}
		if err := m.Out.Emit(0, codec.Record{Key: []byte(f.name), Value: value}); err != nil {
			return err
		}
	}
	return nil
}

func (m *jsonReader) mapSuggestion() codec.Suggestion {
	text := "if each field is a key"
	if slices.ContainsFunc(m.members, member.isNull) {
		text += ", and null is an empty value"
	}
	return codec.Suggestion{Text: text, Flags: []string{"--format", "jsonmap"}}
}

// suggestMap adds --format jsonmap to an error from reading the current object as a record, if the object may be a map.
func (m *jsonReader) suggestMap(err error) error {
	e, ok := errors.AsType[*codec.InputError](err)
	if !ok || !m.found.MayBeMap || m.mayWrapEmptyList(true) {
		return err
	}
	// In settings, a field named key often holds a password, which the other suggestions would turn into the name of a record.
	if m.member("key") != nil && m.member("value") == nil {
		e.Suggestions = slices.Insert(e.Suggestions, 0, m.mapSuggestion())
		return e
	}
	return codec.Suggest(e, m.mapSuggestion())
}
