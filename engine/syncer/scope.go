package syncer

import (
	"slices"
	"strings"
)

// A scope limits a sync to one column family. The empty scope is all families. Only the calling side applies it, so it works
// with every release on the other side, which learns neither the keys nor the names of the other families.
type scope string

// idRanges returns the ranges of note ids that the scope may contain. The family of a hashed id is unknown until it is read.
func (s scope) idRanges() [][2]string {
	if s == "" {
		return [][2]string{{"", ""}}
	}
	return [][2]string{{"#", "$"}, {"=" + string(s) + "\x00", "=" + string(s) + "\x01"}}
}

// filterNotes removes the notes whose ids show that they are outside the scope.
func (s scope) filterNotes(notes []item) []item {
	if s == "" {
		return notes
	}
	prefix := "=" + string(s) + "\x00"
	return slices.DeleteFunc(notes, func(x item) bool { return !strings.HasPrefix(x.id, prefix) && !strings.HasPrefix(x.id, "#") })
}

// filterItems removes the items outside the scope from the result of a read.
func (s scope) filterItems(items []item) []item {
	if s == "" {
		return items
	}
	return slices.DeleteFunc(items, func(x item) bool {
		keyFamily, _ := x.split()
		return keyFamily != string(s)
	})
}
