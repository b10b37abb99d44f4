package jsonfile

import (
	"errors"
	"slices"

	"kvsh/format"
	"kvsh/format/field"
	"kvsh/format/files/internal/codec"
)

// A file with a single JSON object may be a record, a wrapper around records, the error response of
// an API, or a map from keys to values. --format jsonmap says that it is a map. Without that flag,
// it is read as a map unless it shows a sign of being something else. For example:
//
//	{"host":"db1","port":5432}     a map: the keys are host and port
//	{"id":7,"city":"Oslo"}         refused: an ID suggests a record, whose key the user must name
//	{"users":[{"id":1}]}           refused: a single list of objects suggests a wrapper
//	{"data":null,"error":"busy"}   refused: a null suggests an error response

// handleIncomplete handles an object that lacks the field "key" or "value". It imports the object
// as a map, or returns an error. r has whichever of the two fields was found. isOnly is true if the
// file contains nothing but this object.
func (m *jsonReader) handleIncomplete(r codec.Record, isOnly bool) error {
	switch {
	case r.Key != nil:
		return m.suggestMap(m.missingField("value", isOnly))
	case !isOnly, r.Value != nil, len(m.members) == 0, m.hasID():
		return m.suggestMap(m.missingField("key", isOnly))
	case m.hasOneRecordList():
		return codec.Suggest(m.missingField("key", isOnly), m.mapSuggestion())
	}

	// Refuse a null, so that an error response cannot replace a good value with an empty one.
	if i := slices.IndexFunc(m.members, member.isNull); i >= 0 {
		if m.isLines && m.Opt.MayNumber {
			// On this error, the caller reads the line again as a numbered record.
			return m.missingField("key", isOnly)
		}
		return m.In.LineError("the field "+format.QuoteStart([]byte(m.members[i].name))+" is null", m.mapSuggestion())
	}

	if m.isLines {
		// A single line of JSONL may also be a table with one row.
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

// emitMap imports each field of the current object as a key. A null becomes an empty value, or the
// text null with Options.KeepsNull.
func (m *jsonReader) emitMap() error {
	m.Report.Assume("one object, key = field name")
	m.Report.IsMap = true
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
		if err := m.Out.Emit(0, codec.Record{Key: []byte(f.name), Value: value, IsNumber: field.IsNumber(f.value)}); err != nil {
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

// suggestMap adds the suggestion --format jsonmap to err if the current object, which could not be
// read as a record, may be a map. It returns err, which may be nil.
func (m *jsonReader) suggestMap(err error) error {
	e, ok := errors.AsType[*codec.InputError](err)
	if !ok || !m.found.MayBeMap || m.mayWrapEmptyList(true) {
		return err
	}

	// In a file of settings, a field named key often holds a password. The other suggestions would
	// turn that password into the name of a record, so this suggestion goes first.
	if m.member("key") != nil && m.member("value") == nil {
		e.Suggestions = slices.Insert(e.Suggestions, 0, m.mapSuggestion())
		return e
	}
	return codec.Suggest(e, m.mapSuggestion())
}
