package jsonfile

import (
	"maps"
	"slices"

	"kvsh/format/files/internal/codec"
)

// Findings are the facts that only the JSON reader adds to a report.
type Findings struct {
	HasOwnRecords bool // a record has the revision and time that kvsh exports
	MayBeMap      bool // the input is a single object, which was read as a record
	HasEmptyArray bool // beside the array of the records, a wrapper has an empty one

	wrapperFields map[string]int64    // the part of Report.DroppedFields that is outside the records
	parentKeys    map[string][]string // for each object around the records, the paths of its own key fields
	pages         pages
}

// Warning returns a warning if a response has further pages or reports a failure.
func (f *Findings) Warning() (w codec.Warning, ok bool) {
	w = codec.Warning{Kind: codec.IncompleteResponse, Text: f.pages.warning(), IsAmbiguous: !f.pages.isClearlyIncomplete()}
	return w, w.Text != ""
}

// HasFailure reports whether a response says that it has failed.
func (f *Findings) HasFailure() bool { return f.pages.failure != "" }

// AreWrapperFields reports whether the dropped fields are exactly the fields outside the records.
func (f *Findings) AreWrapperFields(dropped map[string]int64) bool {
	return maps.Equal(f.wrapperFields, dropped)
}

// MayLoseParent reports whether an object around the records has the key field too. It may be the
// record that the user wants.
func (f *Findings) MayLoseParent() bool { return len(f.parentKeys) > 0 }

// HasWrapperField reports whether path names a field outside the records.
func (f *Findings) HasWrapperField(path string) bool {
	_, isParentKey := f.parentWithKey(path)
	return isParentKey || f.wrapperFields[path] > 0
}

// AcceptLossOfParent makes MayLoseParent ignore the object whose key field is at keyPath, if any.
func (f *Findings) AcceptLossOfParent(keyPath string) {
	if parent, ok := f.parentWithKey(keyPath); ok {
		delete(f.parentKeys, parent)
	}
}

// parentWithKey returns the object around the records whose key field is at keyPath.
func (f *Findings) parentWithKey(keyPath string) (parent string, ok bool) {
	for parent, keys := range f.parentKeys {
		if slices.Contains(keys, keyPath) {
			return parent, true
		}
	}
	return "", false
}
