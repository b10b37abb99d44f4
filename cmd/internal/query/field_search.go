package query

import (
	"context"
	"math"

	"kvsh/cmd/internal/session"
	"kvsh/format/field"
)

// A scan may miss a field that exists, because --limit or the pager has ended it early, or --where
// has rejected the values with the field. So before a warning blames the name of a field, it looks
// for that field in the database. The functions in this file read the range of keys of a Selector,
// and ignore its --where and --limit.

// A presence says whether any value has a field.
type presence uint8

const (
	absent presence = iota
	present
	undecided // The search has used up its budget.
)

// maxSearchedValues keeps a typo in "list -n 5" from reading all of a large database.
const maxSearchedValues = 100_000

// A searchBudget limits the number and the total size of the values that a search reads.
type searchBudget struct{ values, bytes int }

// searchField looks for a value in the range that has a field, even an empty one.
func (sel *Selector) searchField(ctx context.Context, s *session.Session, name string) presence {
	return sel.searchFirstValues(ctx, s, name, searchBudget{values: maxSearchedValues, bytes: math.MaxInt})
}

// searchFirstValues is like searchField, with a budget of the caller's choice.
func (sel *Selector) searchFirstValues(ctx context.Context, s *session.Session, name string, left searchBudget) presence {
	set := field.NewSet(name)
	for e := range sel.firstEntries(ctx, s, left.values) {
		if set.Find(e.Key, e.Value)[0].Kind != field.Missing {
			return present
		}
		left.values--
		left.bytes -= len(e.Value)
		if left.values == 0 || left.bytes <= 0 {
			return undecided
		}
	}
	return absent
}

// sampleFields returns the top-level fields of the first values in the range.
func (sel *Selector) sampleFields(ctx context.Context, s *session.Session) (names []string) {
	for e := range sel.firstEntries(ctx, s, sampleSize) {
		field.Members(e.Value, func(quotedName, _ []byte) {
			names = append(names, string(field.Value{Kind: field.String, Raw: quotedName}.Text()))
		})
	}
	return Unique(names)
}
