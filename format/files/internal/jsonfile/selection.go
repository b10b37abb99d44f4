package jsonfile

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"

	"kvsh/format/field"
	"kvsh/format/files/internal/codec"
)

// With --key, --value or --number, the user selects the fields of a record. The key is made of one
// or more key fields, or is the number of the record. The value is one field, or else an object.
// For {"id":7,"city":"Oslo"}:
//
//	flags                   key        value
//	--key id                7          {"city":"Oslo"}
//	--key id --value city   7          Oslo
//	--key city,id           Oslo:7     {"id":7,"city":"Oslo"}
//	--number                000000001  {"id":7,"city":"Oslo"}
//
// A field may be given as a path, such as metadata.name. It may also be stored in base64 under its
// name with the suffix _b64, as an export does for bytes that are not UTF-8.

// emitSelected imports an object using the key and value fields that the options select. isOnly is
// true if the file contains nothing but this object.
func (m *jsonReader) emitSelected(isOnly bool) error {
	if m.Opt.Number {
		return m.emitNumbered(isOnly)
	}
	keyFields := m.keyFields(m.object, m.members)
	if keyFields == nil {
		return m.handleKeyless(isOnly)
	}
	return m.emitRecord(keyFields, isOnly)
}

// emitNumbered imports an object with --number. If a JSON file is a single object that wraps one
// list of records, those records are numbered instead.
func (m *jsonReader) emitNumbered(isOnly bool) error {
	isWholeDocument := isOnly && !m.isLines
	if isWholeDocument && !m.isNested {
		lists := m.recordLists(m.members, nil)
		if len(lists) == 1 {
			return m.unwrap(lists[0])
		}
	}
	return m.emitRecord(nil, isOnly)
}

// handleKeyless handles an object that lacks a key field. The object is accepted if it wraps
// exactly one list of records that have the key, or if it is an empty response in an import with
// --delete (see feed.go).
func (m *jsonReader) handleKeyless(isOnly bool) error {
	if !m.isNested {
		lists := m.listsWithKey()
		if len(lists) == 1 {
			return m.unwrap(lists[0])
		}
		if len(lists) > 1 {
			return m.ambiguousListsError(lists[0], lists[1])
		}
	}

	mayBeEmptyFeed := isOnly && m.Opt.IsFeed
	if mayBeEmptyFeed && m.isEmptyWrapper() {
		m.Report.MayBeEmpty = true
		return nil
	}

	missingKey := m.missingField(m.Opt.KeyName(), isOnly)
	if mayBeEmptyFeed {
		return m.suggestEmptyList(missingKey)
	}
	return missingKey
}

// emitRecord imports the current object as one record. keyFields is nil with --number.
func (m *jsonReader) emitRecord(keyFields []string, isOnly bool) error {
	if err := m.admitRecord(keyFields); err != nil {
		return err
	}

	key, err := m.buildKey(keyFields)
	if err != nil {
		return err
	}
	if len(key) == 0 {
		return m.In.LineError("empty key", m.Report.SuggestKeys()...)
	}
	if !m.Out.HasRecords {
		m.noteWrappedKey(keyFields)
	}

	if m.Opt.Value == "" {
		return m.Out.Emit(0, codec.Record{Key: key, Value: m.encodeObject(keyFields)})
	}

	value, err := m.selectedBytes(m.Opt.Value)
	if err != nil {
		return err
	}
	if value == nil {
		return m.missingField(m.Opt.Value, isOnly)
	}
	m.countUnselectedFields(keyFields)
	isNumber := m.Opt.Notations != nil && field.IsNumber(m.fieldValue(m.Opt.Value))
	return m.Out.Emit(0, codec.Record{Key: key, Value: value, IsNumber: isNumber})
}

// encodeObject returns the current object as compact JSON, which is valid until the next call. It
// leaves out a single key field, but keeps a nested key field and the fields of a compound key.
func (m *jsonReader) encodeObject(keyFields []string) []byte {
	m.text = append(m.text[:0], '{')
	for i, f := range m.members {
		if len(keyFields) == 1 && m.isFieldOrBase64(f, keyFields[0]) {
			continue
		}

		// Only objects and arrays can contain white space to remove.
		value := f.value
		if value[0] == '{' || value[0] == '[' {
			value = field.Compact(value)
		}
		m.text = append(m.encoder.Append(m.text, i, f.name), value...)
	}
	m.text = append(m.text, '}')
	return m.text
}

// countUnselectedFields counts the fields that are in neither the key nor --value as dropped.
func (m *jsonReader) countUnselectedFields(keyFields []string) {
	for _, f := range m.members {
		isNamed := func(name string) bool { return m.isFieldOrBase64(f, name) }
		isSelected := isNamed(m.Opt.Value) || slices.ContainsFunc(keyFields, isNamed)
		if !isSelected {
			m.Report.DroppedFields[f.name]++
		}
	}
}

// isFieldOrBase64 reports whether f is the named field, or its _b64 variant in an object where the
// named field is missing or null.
func (m *jsonReader) isFieldOrBase64(f member, name string) bool {
	base, isBase64 := strings.CutSuffix(f.name, "_b64")
	return f.name == name || (isBase64 && base == name && !m.has(name))
}

// keyFields returns the names of the fields that make the key, or nil if the object lacks one of
// them.
func (m *jsonReader) keyFields(object []byte, members []member) []string {
	has := func(name string) bool {
		isMember := slices.ContainsFunc(members, func(f member) bool { return f.name == name })
		return isMember || nestedField(object, name) != nil
	}

	// A field name may contain a comma, so try --key as one name before splitting it.
	if m.singleKey == nil {
		m.singleKey = []string{m.Opt.KeyName()}
	}
	if has(m.Opt.KeyName()) || has(m.Opt.KeyName()+"_b64") {
		return m.singleKey
	}

	names := strings.Split(m.Opt.KeyName(), ",")
	for _, name := range names {
		if !has(name) {
			return nil
		}
	}
	return names
}

// buildKey returns the key that the named fields make, or the next number with --number.
func (m *jsonReader) buildKey(names []string) (key []byte, err error) {
	switch {
	case m.Opt.Number:
		return m.Out.NextNumber()
	case len(names) == 1:
		return m.selectedBytes(names[0])
	}

	m.Report.KeyFields = names
	parts := make([][]byte, len(names))
	for i, name := range names {
		parts[i], err = m.selectedBytes(name)
		if err != nil {
			return nil, err
		}
	}
	return codec.JoinKey(nil, parts), nil
}

// selectedBytes returns the contents of a field that an option names, or of its _b64 variant. It
// returns nil if the object has neither, and an error if the field is null.
func (m *jsonReader) selectedBytes(name string) ([]byte, error) {
	value := m.fieldValue(name)
	isInBase64 := string(value) == "null" && m.has(name+"_b64")
	if value == nil || isInBase64 {
		return m.fieldBytes(name, plainObject)
	}
	return m.requiredText(name, value)
}

// fieldValue returns the JSON text of a member or nested field of the current object, or nil. It
// removes a MongoDB wrapper from the value.
func (m *jsonReader) fieldValue(name string) []byte {
	value := m.member(name)
	if value == nil {
		value = nestedField(m.object, name)
	}
	return unwrapMongo(value)
}

// nestedField returns the JSON text that a path such as metadata.name reaches in an object, or nil.
// It ignores paths that lead into an array of records, so that a wrapper is not mistaken for a
// record.
func nestedField(object []byte, path string) []byte {
	// A name without a dot or quotes is not a path.
	if !strings.ContainsAny(path, `."`) {
		return nil
	}
	return field.GetOne(object, path).Raw
}

// unwrapMongo returns the value inside a MongoDB Extended JSON wrapper for an ID or an integer,
// such as {"$oid":"5f…"}. It returns any other value unchanged.
func unwrapMongo(value []byte) []byte {
	if !bytes.HasPrefix(value, []byte{'{'}) {
		return value
	}

	// Do not decode a large object in vain. A wrapper's only name begins with $, which may be
	// escaped.
	inside := bytes.TrimSpace(value[1:])
	if !bytes.HasPrefix(inside, []byte(`"$`)) && !bytes.HasPrefix(inside, []byte(`"\u0024`)) {
		return value
	}

	var wrapped map[string]json.RawMessage
	if err := json.Unmarshal(value, &wrapped); err != nil || len(wrapped) != 1 {
		return value
	}

	for _, name := range []string{"$oid", "$numberLong", "$numberInt", "$uuid"} {
		if inner, ok := wrapped[name]; ok {
			return inner
		}
	}
	return value
}
