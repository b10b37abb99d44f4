package jsonfile

import (
	"bytes"
	"slices"
	"strings"

	"kvsh/format/field"
	"kvsh/format/files/internal/codec"
)

// Some key-value stores export JSON that resembles a kvsh export, but has its values in base64.
// This file recognizes their records by their fields, so that the values are decoded. For example,
// convertToExport rewrites this record of Consul:
//
//	{"key":"a","flags":0,"value":"MQ=="}   becomes   {"value_b64":"MQ==","key":"a"}

// A jsonShape says which program has written a JSON object. It matters only if no option selects
// the key or the value.
//
// To support another program, add a shape, a function that recognizes it in detectShape, and a case
// in emitObject. If the program writes its values in base64, that case can call convertToExport.
type jsonShape int

const (
	// plainObject is a record with the fields of an export, or any object that is not recognized.
	plainObject jsonShape = iota

	// etcdResponse is the list of etcdRecords that etcdctl get -w json prints.
	etcdResponse

	// etcdRecord has its key and value in base64.
	etcdRecord

	// consulRecord comes from consul kv export or the Consul API. Its value is in base64.
	consulRecord

	// cloudflareRecord comes from a bulk file of Workers KV, and declares its value to be base64.
	cloudflareRecord
)

// detectShape returns the shape of the current object. It changes nothing.
func (m *jsonReader) detectShape() jsonShape {
	switch {
	case m.isEtcdResponse():
		return etcdResponse
	case m.isEtcdRecord():
		return etcdRecord
	case m.isConsulRecord():
		return consulRecord
	case m.isCloudflareRecord():
		return cloudflareRecord
	}
	return plainObject
}

// isEtcdResponse reports whether the current object is the output of etcdctl get -w json. It has no
// kvs if no key matched, or with --count-only.
func (m *jsonReader) isEtcdResponse() bool {
	headerHas := func(name string) bool { return bytes.Contains(m.member("header"), []byte(`"`+name+`"`)) }
	if m.member("kvs") == nil {
		return headerHas("cluster_id") && headerHas("raft_term") && m.hasOnlyFields("header", "count")
	}
	return headerHas("revision") && m.hasOnlyFields("header", "kvs", "more", "count")
}

func (m *jsonReader) isEtcdRecord() bool {
	return m.member("create_revision") != nil && !m.hasTypedValue() &&
		m.hasOnlyFields("key", "value", "create_revision", "mod_revision", "version", "lease")
}

func (m *jsonReader) isConsulRecord() bool {
	hasFlags := field.IsNumber(m.member("flags")) || field.IsNumber(m.member("Flags"))
	return hasFlags && !m.hasTypedValue() &&
		m.hasOnlyFields("key", "value", "flags", "lockindex", "createindex", "modifyindex",
			"session", "namespace", "partition")
}

func (m *jsonReader) isCloudflareRecord() bool { return string(m.member("base64")) == "true" }

// hasTypedValue reports whether the object's value is a number, boolean, array or object, and so
// cannot be base64.
func (m *jsonReader) hasTypedValue() bool {
	return slices.ContainsFunc(m.members, func(f member) bool {
		return strings.EqualFold(f.name, "value") && f.value[0] != '"' && !f.isNull()
	})
}

// hasOnlyFields reports whether every field of the current object is one of names, ignoring case.
// The names must be in lower case.
func (m *jsonReader) hasOnlyFields(names ...string) bool {
	for _, f := range m.members {
		if !slices.Contains(names, strings.ToLower(f.name)) {
			return false
		}
	}
	return true
}

// emitEtcdResponse imports the keys in the current object, which is a response from etcd.
func (m *jsonReader) emitEtcdResponse() error {
	if string(m.member("more")) == "true" {
		m.Report.Warn(codec.Warning{Kind: codec.IncompleteResponse, Text: `etcd left keys out of its response ("more" is true), as it does with --limit`})
	}
	if m.member("kvs") == nil {
		m.Report.Warn(codec.Warning{Text: "etcd's response has no keys"})
		return nil
	}
	return m.emitElements(m.member("kvs"))
}

// convertToExport rewrites the current object, a record from another program, so that it looks like
// a kvsh export. Members that mean something to the user stay, so that they are used as the expiry
// or reported as dropped.
func (m *jsonReader) convertToExport(from jsonShape) {
	// Another program could use the same fields as Consul or etcd, so decoding them is reported as
	// a guess. An etcd record inside an etcd response leaves no doubt.
	isLoneEtcdRecord := from == etcdRecord && !m.isNested
	if from == consulRecord || isLoneEtcdRecord {
		m.Report.Guess("records of Consul or etcd (--key key --value value keeps them as they are)")
	}

	// These programs may write an empty value as null, or omit it, so start with an empty value.
	converted := []member{{"value_b64", []byte(`""`)}}
	for _, f := range m.members {
		f.name = strings.ToLower(f.name)
		switch {
		case f.name == "value" && !f.isNull():
			converted[0].value = f.value
		case f.name == "key" && from == etcdRecord:
			converted = append(converted, member{"key_b64", f.value})
		case f.name == "key" || mattersToUser(f, from):
			converted = append(converted, f)
		}
	}
	m.members = converted
}

// mattersToUser reports whether a member, whose name is in lower case, is metadata that the user
// may miss after the import.
func mattersToUser(f member, from jsonShape) bool {
	if from == cloudflareRecord {
		return f.name != "value" && f.name != "base64"
	}
	switch f.name {
	case "lease", "namespace", "partition", "session":
		return true
	case "flags":
		return string(f.value) != "0"
	}
	return false
}
