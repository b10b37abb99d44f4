package jsonfile

import (
	"maps"
	"slices"

	"kvsh/format/files/internal/codec"
)

// Findings are the facts that only the JSON reader adds to a codec.Report. Package files uses them
// to word its warnings, and to decide whether a warning is expected.
//
// Most of them concern wrappers. A wrapper is an object around the list of records, and its other
// fields are not imported. With --key id, this input has the wrapper fields order.id and
// order.total:
//
//	{"order":{"id":"o1","total":2,"items":[{"id":1},{"id":2}]}}
//
// A wrapper that has the key field, as order does, is called a parent. The user may have meant to
// import the parent, and not its items.
type Findings struct {
	HasOwnRecords bool // a record has the revision and time that kvsh exports
	MayBeMap      bool // the input is a single object, whose fields could be keys (--format jsonmap)
	HasEmptyArray bool // a wrapper has an empty array at the same depth as its records

	wrapperFields map[string]int64    // the part of Report.DroppedFields that counts wrapper fields
	parentKeys    map[string][]string // the paths of each parent's key fields, by the parent's path prefix
	pages         pages               // the signs that the response is incomplete
}

// Warning returns a warning if a response has further pages or reports a failure.
func (f *Findings) Warning() (w codec.Warning, ok bool) {
	w = codec.Warning{Kind: codec.IncompleteResponse, Text: f.pages.warning(), IsAmbiguous: !f.pages.isClearlyIncomplete()}
	return w, w.Text != ""
}

// HasFailure reports whether a response says that it has failed.
func (f *Findings) HasFailure() bool { return f.pages.failure != "" }

// AreWrapperFields reports whether dropped, which counts dropped fields by their paths, consists of
// exactly the wrapper fields.
func (f *Findings) AreWrapperFields(dropped map[string]int64) bool {
	return maps.Equal(f.wrapperFields, dropped)
}

// MayLoseParent reports whether the input has a parent whose loss has not been accepted.
func (f *Findings) MayLoseParent() bool { return len(f.parentKeys) > 0 }

// HasWrapperField reports whether path names a wrapper field, or a key field of a parent.
func (f *Findings) HasWrapperField(path string) bool {
	_, isParentKey := f.parentWithKey(path)
	return isParentKey || f.wrapperFields[path] > 0
}

// AcceptLossOfParent makes MayLoseParent ignore the parent whose key field is at keyPath, if any.
func (f *Findings) AcceptLossOfParent(keyPath string) {
	if parent, ok := f.parentWithKey(keyPath); ok {
		delete(f.parentKeys, parent)
	}
}

// parentWithKey returns the path prefix of the parent whose key field is at keyPath.
func (f *Findings) parentWithKey(keyPath string) (parent string, ok bool) {
	for parent, keys := range f.parentKeys {
		if slices.Contains(keys, keyPath) {
			return parent, true
		}
	}
	return "", false
}
