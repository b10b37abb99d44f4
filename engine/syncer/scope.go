package syncer

import (
	"slices"
	"strings"
)

// A scope limits a sync to one column family. The empty scope is all families. Only the side that
// starts the sync applies it, so the other side learns neither the keys nor the names of the other
// families.
//
// A sync names a key by the id of its metadata, which is "=FAMILY\x00KEY", or "#HASH" for a very
// long key (see keyRef). A hashed id does not show its family. So idRanges and filterEntries let
// all hashed ids through, and filterItems drops the foreign ones once their keys have been read.
type scope string

// idRanges returns the ranges of metadata ids that the scope may contain.
func (s scope) idRanges() []idRange {
	if s == "" {
		// The zero idRange has no bounds.
		return []idRange{{}}
	}
	// Each range covers one prefix: "$" is the byte after "#", as "\x01" is after "\x00".
	return []idRange{{"#", "$"}, {"=" + string(s) + "\x00", "=" + string(s) + "\x01"}}
}

// filterEntries removes, in place, the metadata entries whose ids show that they are outside the
// scope.
func (s scope) filterEntries(entries []keyedMetadata) []keyedMetadata {
	if s == "" {
		return entries
	}
	prefix := "=" + string(s) + "\x00"
	return slices.DeleteFunc(entries, func(meta keyedMetadata) bool {
		return !strings.HasPrefix(meta.id, prefix) && !strings.HasPrefix(meta.id, "#")
	})
}

// filterItems removes, in place, the items outside the scope from the result of a read.
func (s scope) filterItems(items []item) []item {
	if s == "" {
		return items
	}
	return slices.DeleteFunc(items, func(x item) bool {
		family, _ := x.split()
		return family != string(s)
	})
}
