package files

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"kvsh/format"
	"kvsh/format/field"
)

// object takes the record of the object just parsed. A value that is no string is kept as its compact JSON text.
// isOnly means that the file has nothing else.
func (m *jsonReader) object(isOnly bool) (err error) {
	switch {
	case m.namesFields():
		return m.anyObject(isOnly)
	case m.member("kvs") != nil && m.member("header") != nil: // of etcdctl -w json
		return m.elements(m.member("kvs"))
	}
	m.asOurs()
	var r Record
	if r.Key, err = m.bytes("key"); err != nil {
		return err
	}
	if r.Value, err = m.bytes("value"); err != nil {
		return err
	}
	if rev, op, ok := m.change(); ok {
		r.Rev, r.Delete = rev, op == `"del"`
		if op == "" {
			m.Skipped[emptyCommit]++
			return nil
		}
	}
	if r.Key == nil || r.Value == nil && !r.Delete {
		return m.noRecord(r, isOnly)
	}
	return m.putObject(r)
}

// change returns the revision and the quoted operation if the object is a change that log or watch has printed. A
// transaction without changes has no operation.
func (m *jsonReader) change() (rev uint64, op string, ok bool) {
	op = string(m.member("op"))
	if op != `"set"` && op != `"del"` && (op != "" || m.member("author") == nil || m.member("key") != nil) {
		return 0, "", false
	}
	rev, err := strconv.ParseUint(string(m.member("rev")), 10, 64)
	return rev, op, err == nil && rev > 0
}

// putObject hands over a record, with the family and the expiry of the object. Only a change from a log has r.Rev.
func (m *jsonReader) putObject(r Record) error {
	hasRev := m.member("rev") != nil // then time is ours, too
	for i := range m.members {
		name, value := m.members[i].name, m.members[i].value
		switch {
		case name == "key", name == "value", name == "rev", r.Rev > 0 && slices.Contains(logFields, name):
		case name == "cf":
			family, err := m.textOf(value)
			if err != nil {
				return err
			}
			r.Family = m.familyOf(family)
		case slices.Contains(expiryFields, name) && string(value) != "null":
			var fault string
			if r.Expires, fault = parseExpiry(name, bytes.Trim(value, `"`)); fault != "" {
				return m.fail(0, fault)
			}
		case !slices.Contains(ourFields, name) || name == "time" && !hasRev:
			m.others[name]++
		}
	}
	if r.Rev > 0 {
		return m.putChange(0, r, r.Rev)
	}
	return m.put(0, r)
}

// elements takes the objects in an array.
func (m *jsonReader) elements(array []byte) error {
	if array[0] != '[' {
		return m.fail(0, "expected an array of keys")
	}
	wasNested := m.isNested
	m.isNested = true
	defer func() { m.isNested = wasNested }()
	for element := range (field.Value{Kind: field.List, Raw: array}).Elements() {
		if err := m.parse(element.Raw, false); err != nil {
			return err
		}
		if err := m.object(false); err != nil {
			return err
		}
	}
	return nil
}

// asOurs gives an object of etcdctl -w json, consul kv export, the API of Consul or the bulk files of Cloudflare the fields
// of an export. Its value is base64, and an empty one may be null or missing.
func (m *jsonReader) asOurs() {
	isEtcd := m.member("create_revision") != nil && m.hasOnly("key", "value", "create_revision", "mod_revision", "version", "lease")
	isBulk := string(m.member("base64")) == "true"
	isConsul := (field.IsNumber(m.member("flags")) || field.IsNumber(m.member("Flags"))) &&
		m.hasOnly("key", "value", "flags", "lockindex", "createindex", "modifyindex", "session", "namespace", "partition")
	if m.isCoded = isEtcd || isBulk || isConsul; !m.isCoded {
		return
	}
	if isConsul && !m.began {
		m.note("values are decoded from base64, as Consul writes them; --key key --value value leaves them encoded")
	}
	fields := []member{{"value_b64", []byte(`""`)}}
	for _, f := range m.members {
		switch name := strings.ToLower(f.name); {
		case name == "value" && string(f.value) != "null":
			fields[0].value = f.value
		case name == "key" && isEtcd:
			fields = append(fields, member{"key_b64", f.value})
		case name == "key", name == "lease", name == "flags" && string(f.value) != "0", isBulk && name != "value" && name != "base64":
			fields = append(fields, member{name, f.value})
		}
	}
	m.members = fields
}

// hasOnly reports whether the object has no other fields than these, in any case.
func (m *jsonReader) hasOnly(names ...string) bool {
	return !slices.ContainsFunc(m.members, func(f member) bool { return !slices.Contains(names, strings.ToLower(f.name)) })
}

// entriesOfObject converts each field of an object to a record.
const entriesOfObject = `jq 'to_entries[] | if .value == null then .value = "" else . end' %s`

// noRecord decides what an object without a key or a value is. If nothing else is in the file, its fields are the keys.
func (m *jsonReader) noRecord(r Record, isOnly bool) error {
	names := namesOf(m.members)
	lists := m.recordLists(m.members, nil)
	switch {
	case r.Key != nil:
		return m.missingField("value", isOnly)
	case !isOnly || r.Value != nil || len(names) == 0:
		return m.missingField("key", isOnly)
	case len(lists) == 1 && len(lists[0].path) == 1, m.hasID():
		return m.missingField("key", isOnly).or(Suggestion{Text: "if each field is a key", Convert: entriesOfObject})
	}
	m.note("the file is one object, so each of its fields is treated as a key")
	for _, member := range m.members {
		if string(member.value) == "null" {
			return m.failLine("the field "+format.QuoteStart([]byte(member.name))+" is null",
				Suggestion{Text: "store null as an empty value", Convert: entriesOfObject})
		}
		value, err := m.textOf(member.value)
		if err != nil {
			return err
		}
		if err := m.put(0, Record{Key: []byte(member.name), Value: value}); err != nil {
			return err
		}
	}
	return nil
}

// textOf returns the text of a string, and the compact JSON text of any other value.
func (m *jsonReader) textOf(value []byte) ([]byte, error) {
	if value[0] == '"' {
		return m.unquote(value)
	}
	return field.Compact(value), nil
}

// bytes returns the bytes of a field of an export, or nil if there is none.
func (m *jsonReader) bytes(name string) ([]byte, error) {
	value, coded := m.member(name), m.member(name+"_b64")
	switch {
	case coded != nil && value != nil:
		return nil, m.fail(0, "both "+name+" and "+name+"_b64")
	case coded != nil:
		text, err := m.textOf(coded)
		if err != nil {
			return nil, err
		}
		b, err := base64.StdEncoding.AppendDecode([]byte{}, text)
		switch {
		case err != nil && m.isCoded:
			return nil, m.fail(0, "the "+name+" is not valid base64, which this kind of file requires").or(
				Suggestion{Text: "to import it without decoding", Flags: []string{"--key", "key"}})
		case err != nil:
			return nil, m.fail(0, "bad base64 in "+name+"_b64")
		}
		return b, nil
	case value == nil:
		return nil, nil
	case name == "value" && value[0] != '"' && field.IsNumber(m.member("rev")) && m.member("time") != nil:
		if !m.isParsed {
			m.warn("the input was printed with --parse, so JSON values have lost their spacing, and JSON strings their quotes")
		}
		m.isParsed = true
		return m.textOf(value)
	}
	return m.notNull(name, value)
}

// notNull returns the text of a field that a record must have.
func (m *jsonReader) notNull(name string, value []byte) ([]byte, error) {
	if string(value) != "null" {
		return m.textOf(value)
	}
	ways := m.otherKeys()
	if name == "value" && !m.namesFields() {
		for i := range ways {
			ways[i].Text = "to store every value inside a JSON object, " + ways[i].Text
		}
	}
	return nil, m.failLine("the field "+format.QuoteStart([]byte(name))+" is null", ways...)
}

// keyFields returns the names of the fields that make the key, or nil if members lacks one of them.
func (m *jsonReader) keyFields(members []member) []string {
	has := func(name string) bool {
		return slices.ContainsFunc(members, func(f member) bool { return f.name == name })
	}
	if m.singleKey == nil {
		m.singleKey = []string{m.keyName()}
	}
	if has(m.keyName()) || has(m.keyName()+"_b64") {
		return m.singleKey
	}
	names := strings.Split(m.keyName(), ",")
	if slices.ContainsFunc(names, func(name string) bool { return !has(name) }) {
		return nil
	}
	return names
}

// key returns the key that the named fields make.
func (m *jsonReader) key(names []string) (key []byte, err error) {
	switch {
	case m.Number:
		return m.nextNumber()
	case len(names) == 1 && m.member(names[0]) == nil:
		return m.bytes(names[0]) // as base64
	case len(names) == 1:
		return m.notNull(names[0], m.plain(m.member(names[0])))
	}
	parts := make([][]byte, len(names))
	for i, name := range names {
		if parts[i], err = m.notNull(name, m.plain(m.member(name))); err != nil {
			return nil, err
		}
	}
	return JoinKey(nil, parts), nil
}

// anyObject takes an object whose fields are named by the options. An object without the key, or the only object of a
// file whose records are numbered, may be a wrapper around the records.
func (m *jsonReader) anyObject(isOnly bool) (err error) {
	var names []string
	if !m.Number {
		names = m.keyFields(m.members)
	}
	if names == nil && !m.isNested && (isOnly && m.Format != JSONL || !m.Number) {
		lists := slices.DeleteFunc(m.recordLists(m.members, nil), func(l recordList) bool { return !m.Number && m.keyFields(l.first) == nil })
		if len(lists) == 1 {
			return m.unwrap(lists[0])
		}
		if len(lists) > 1 && !m.Number {
			return m.failLine(fmt.Sprintf("the fields %s and %s both have records; choose one with jq",
				format.QuoteStart([]byte(strings.Join(lists[0].path, "."))), format.QuoteStart([]byte(strings.Join(lists[1].path, ".")))))
		}
	}
	if names == nil && !m.Number {
		return m.missingField(m.keyName(), isOnly)
	}
	var r Record
	if r.Key, err = m.key(names); err != nil {
		return err
	}
	if len(r.Key) == 0 {
		return m.failLine("empty key", m.otherKeys()...)
	}
	if m.Value != "" && m.member(m.Value) == nil {
		if r.Value, err = m.bytes(m.Value); err != nil { // as base64
			return err
		}
		if r.Value == nil {
			return m.missingField(m.Value, isOnly)
		}
	} else if m.Value != "" {
		if r.Value, err = m.notNull(m.Value, m.plain(m.member(m.Value))); err != nil {
			return err
		}
	}
	if m.Value != "" {
		for _, f := range m.members {
			if !m.supplies(f, m.Value) && !slices.ContainsFunc(names, func(name string) bool { return m.supplies(f, name) }) {
				m.others[f.name]++
			}
		}
		return m.put(0, r)
	}
	m.text = append(m.text[:0], '{')
	for _, f := range m.members {
		if len(names) == 1 && m.supplies(f, names[0]) {
			continue
		}
		m.text = append(appendName(m.text, f.name), field.Compact(f.value)...)
	}
	m.text = append(m.text, '}')
	r.Value = m.text
	return m.put(0, r)
}

// supplies reports whether f is the field of this name, or stands in for it as base64.
func (m *jsonReader) supplies(f member, name string) bool {
	return f.name == name || f.name == name+"_b64" && m.member(name) == nil
}

// plain returns what MongoDB wraps in an object for its type, such as {"$oid":"5f…"}, or value as it is.
func (m *jsonReader) plain(value []byte) []byte {
	var wrapped map[string]json.RawMessage
	if bytes.HasPrefix(value, []byte{'{'}) && json.Unmarshal(value, &wrapped) == nil && len(wrapped) == 1 {
		for _, name := range []string{"$oid", "$numberLong", "$numberInt", "$uuid"} {
			if inner := wrapped[name]; inner != nil {
				return inner
			}
		}
	}
	return value
}
