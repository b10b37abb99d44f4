package syncer

import (
	"slices"
	"strings"
)

// A scope limits a sync to one column family. The empty scope is all families. Only the calling side applies it, so it works
// with every release on the other side, which learns neither the keys nor the names of the other families.
type scope string

// idRanges returns the ranges of metadata ids that the scope may contain. The family of a hashed id
// is unknown until it is read.
func (s scope) idRanges() []idRange {
	if s == "" {
		return []idRange{{}}
	}
	return []idRange{{"#", "$"}, {"=" + string(s) + "\x00", "=" + string(s) + "\x01"}}
}

// filterEntries removes the metadata entries whose ids show that they are outside the scope.
func (s scope) filterEntries(entries []keyedMetadata) []keyedMetadata {
	if s == "" {
		return entries
	}
	prefix := "=" + string(s) + "\x00"
	return slices.DeleteFunc(entries, func(meta keyedMetadata) bool {
		return !strings.HasPrefix(meta.id, prefix) && !strings.HasPrefix(meta.id, "#")
	})
}

// filterItems removes the items outside the scope from the result of a read.
func (s scope) filterItems(items []item) []item {
	if s == "" {
		return items
	}
	return slices.DeleteFunc(items, func(x item) bool {
		family, _ := x.split()
		return family != string(s)
	})
}
