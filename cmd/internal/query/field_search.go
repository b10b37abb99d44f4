package query

import (
	"cmp"
	"context"
	"math"
	"strings"

	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/query/advice"
	"kvsh/cmd/internal/query/syntax"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/format/field"
)

// A scan may miss a field that exists, because --limit or the pager has ended it early, or --where
// has rejected the values with the field. So before kvsh blames the name of a field, it looks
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

// findKeyOfOperand returns the first key in the range that is an operand of a test, or that ends in a
// separator and an operand. It returns "" if there is none.
func (sel *Selector) findKeyOfOperand(ctx context.Context, s *session.Session, test *syntax.Test) (found string) {
	isOperand := map[string]bool{}
	for _, term := range test.Terms {
		isOperand[term.Text] = true
	}
	endsInOperand := func(key string) bool {
		for i := range len(key) {
			startsPart := i == 0 || strings.IndexByte(Separators+"_-", key[i-1]) >= 0
			if startsPart && isOperand[key[i:]] {
				return true
			}
		}
		return false
	}

	sel.viewRange(ctx, s, func(tx engine.Tx, r engine.Range) error {
		r.Limit, r.KeysOnly = 0, true
		for e, err := range tx.Scan(r) {
			if err != nil {
				return err
			}
			if endsInOperand(e.Key) {
				found = strings.Clone(e.Key)
				break
			}
		}
		return nil
	})
	return found
}

// sampleFields returns the paths, down to a depth, of the fields that are typical for the range. It
// takes them from the first values, and from the first value of each later kind of key.
func (sel *Selector) sampleFields(ctx context.Context, s *session.Session, depth int) (paths []string) {
	add := func(e engine.Entry) {
		paths = advice.AppendPaths(paths, field.Parse(e.Value), "", depth)
	}

	n := 0
	for e := range sel.firstEntries(ctx, s, sampleSize) {
		add(e)
		n++
	}
	if n == sampleSize {
		sel.sampleKinds(ctx, s, add)
	}
	return Unique(paths)
}

// sampleKinds calls add with the first and the last entry of the range, and with the first entry of
// each kind of key between them. Each of these entries costs one lookup.
func (sel *Selector) sampleKinds(ctx context.Context, s *session.Session, add func(engine.Entry)) {
	maxLookups := 200
	if dbpath.IsURL(s.Path()) {
		// Each lookup is a round trip.
		maxLookups = maxKinds
	}

	sel.viewRange(ctx, s, func(tx engine.Tx, r engine.Range) error {
		r.Limit = 1
		var failure error
		lookUp := func() (key string) {
			for e, err := range tx.Scan(r) {
				failure = cmp.Or(failure, err)
				if err == nil {
					add(e)
					key = strings.Clone(e.Key)
				}
			}
			return key
		}

		r.Reverse = true
		last := lookUp()
		r.Reverse = false
		key := lookUp()

		// What all keys have in common, such as app: in app:order:1 and app:user:1, names no kind.
		shared := 0
		for shared < min(len(key), len(last)) && key[shared] == last[shared] {
			shared++
		}
		for n := 0; n < maxLookups && key != "" && key < last; n++ {
			r.From = startOfNextKind(key, shared)
			key = lookUp()
		}
		return failure
	})
}

// startOfNextKind returns a lower bound for the keys that follow key and are of another kind. The
// name of a kind ends at the first separator or digit after the first skip bytes. So the bound for
// user:1 is "user;", and for order17 it is "order:".
func startOfNextKind(key string, skip int) string {
	i := strings.IndexAny(key[skip:], Separators+"0123456789")
	if i < 0 {
		return key + "\x00"
	}
	name, end := key[:skip+i], key[skip+i]
	if !strings.ContainsRune(Separators, rune(end)) {
		end = '9'
	}
	return name + string(end+1)
}
