package jsonfile

import (
	"slices"

	"kvsh/format/files/internal/codec"
)

// An object that lacks the key field, but has a list of objects with that field, is usually a page
// of records. It may also be a record whose key is missing, such as an order with its items. Only a
// record beside it can tell the two apart, and that record may come before or after it.

// A keylessObject is an object that looks like a page.
type keylessObject struct {
	fields     []string
	itemFields []string          // the fields of the first object in its list
	missingKey *codec.InputError // the error to report if it turns out to be a record
}

// A keyedObject is a record outside any page.
type keyedObject struct {
	hasField map[string]bool // leaves out the key fields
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

// admitPage compares the current object, which wraps list, with the first record outside a page. If
// there is none yet, it keeps the first page for admitRecord.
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

// admitRecord keeps the fields of the current object if it is the first record outside a page, and
// compares the first page with it.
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

// isLike reports whether an object seems to be a record of the same kind as r, and not a page.
func (r *keyedObject) isLike(object *keylessObject) bool {
	shared, sharedByItems := r.countShared(object.fields), r.countShared(object.itemFields)
	if shared != sharedByItems {
		return shared > sharedByItems
	}

	// The nodes of a tree look like their items. Only a field such as has_more then shows a page.
	pagingRoles := []role{nextRole, cursorRole, totalRole, pageCountRole}
	describesResponse := func(name string) bool {
		return !r.hasField[name] && slices.Contains(pagingRoles, meaningOf(member{name: name}).role)
	}
	return shared > 0 && !slices.ContainsFunc(object.fields, describesResponse)
}

// admitBesideRecord refuses an object that is like the first record. Otherwise the input may really
// mix pages and records, so it only reports the guess.
func (m *jsonReader) admitBesideRecord(object *keylessObject) error {
	if m.firstKeyed.isLike(object) {
		// The text of an earlier object is gone, but any other key must be in the current one too.
		isUnshared := func(f member) bool { return !slices.Contains(object.fields, f.name) }
		shared := slices.DeleteFunc(slices.Clone(m.members), isUnshared)
		return codec.Suggest(object.missingKey, m.fieldSuggestions(shared, m.Opt.KeyName())...)
	}
	m.Report.Guess("objects without the key taken for pages of records")
	return nil
}
