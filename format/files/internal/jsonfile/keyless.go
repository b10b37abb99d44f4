package jsonfile

import (
	"slices"

	"kvsh/format/files/internal/codec"
)

// An object that lacks the key field, but has a list of objects with that field, is usually a page:
// an API response that wraps records. It may also be a record whose key is missing, such as an
// order with its items. Importing its items would then be wrong.
//
// Only a record outside any page can tell the two apart. With --key id:
//
//	{"id":1,"city":"Oslo"}                          a record
//	{"next":"p2","items":[{"id":7,"city":"Rome"}]}  a page: its items resemble the record
//	{"city":"Rome","items":[{"id":7,"sku":"x"}]}    refused: the object itself resembles the record
//
// The record may come before or after the doubtful object. So the reader remembers the field names
// of the first such record (firstKeyed), and of the first page that precedes it (firstKeyless).

// A keylessObject has the field names of an object that looks like a page.
type keylessObject struct {
	fields     []string
	itemFields []string          // the fields of the first object in its list
	missingKey *codec.InputError // the error to report if it turns out to be a record
}

// A keyedObject has the field names of a record outside any page.
type keyedObject struct {
	hasField map[string]bool // false for the key fields
}

// countShared returns how many of the fields the record has too.
func (r *keyedObject) countShared(fields []string) (n int) {
	for _, name := range fields {
		if r.hasField[name] {
			n++
		}
	}
	return n
}

// admitPage returns an error if the current object, which wraps list, resembles the first record
// outside a page. If there is no such record yet, it remembers the first page for admitRecord.
func (m *jsonReader) admitPage(list recordList) error {
	if m.firstKeyed == nil && m.firstKeyless != nil {
		return nil
	}

	key, fields := m.Opt.KeyName(), namesOf(m.members)
	object := &keylessObject{
		fields:     fields,
		itemFields: namesOf(list.first),
		missingKey: m.NoFieldError(fields, key, nil),
	}
	if m.firstKeyed == nil {
		m.firstKeyless = object
		return nil
	}
	return m.admitBesideRecord(object)
}

// admitRecord is called for each record whose fields the user has selected. If the current object
// is the first record outside a page, admitRecord remembers its fields, and returns an error if the
// first page resembles it.
func (m *jsonReader) admitRecord(keyFields []string) error {
	if m.isNested || m.firstKeyed != nil {
		return nil
	}

	m.firstKeyed = &keyedObject{hasField: map[string]bool{}}
	for _, f := range m.members {
		m.firstKeyed.hasField[f.name] = !slices.Contains(keyFields, f.name)
	}
	if m.firstKeyless == nil {
		return nil
	}
	return m.admitBesideRecord(m.firstKeyless)
}

// isLike reports whether an object seems to be a record of the same kind as r, and not a page. The
// test is whether the object shares more fields with r than the first item of its list does.
func (r *keyedObject) isLike(object *keylessObject) bool {
	shared, sharedByItems := r.countShared(object.fields), r.countShared(object.itemFields)
	if shared != sharedByItems {
		return shared > sharedByItems
	}

	// A tie is typical of a tree, whose nodes have the same fields as their children. So an object
	// that shares any field is a record, unless it has a paging field such as has_more that r
	// lacks.
	pagingRoles := []role{nextRole, cursorRole, totalRole, pageCountRole}
	describesResponse := func(name string) bool {
		return !r.hasField[name] && slices.Contains(pagingRoles, meaningOf(member{name: name}).role)
	}
	return shared > 0 && !slices.ContainsFunc(object.fields, describesResponse)
}

// admitBesideRecord returns an error if object resembles the first record. Otherwise the input may
// really mix pages and records, so it only reports that this is a guess.
func (m *jsonReader) admitBesideRecord(object *keylessObject) error {
	if m.firstKeyed.isLike(object) {
		return codec.Suggest(object.missingKey, codec.NumberSuggestion())
	}
	m.Report.Guess("objects without the key taken for pages of records")
	return nil
}
