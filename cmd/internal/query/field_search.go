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
// has rejected the values with the field. So before kvsh blames the name of a field, it looks at the
// stored values again. This file does those reads for package advice.

// storedValues reads the range of keys of a Selector, and ignores its --where and --limit. It is an
// advice.Range. A read that fails also fails the command; see viewRange.
type storedValues struct {
	sel *Selector
	ctx context.Context
	s   *session.Session
}

func (sel *Selector) stored(ctx context.Context, s *session.Session) storedValues {
	return storedValues{sel: sel, ctx: ctx, s: s}
}

// maxSearchedValues keeps a typo in "list -n 5" from reading all of a large database.
const maxSearchedValues = 100_000

// HasField reports whether one of the first maxSearchedValues values has a field, even an empty one.
func (v storedValues) HasField(name string) bool {
	return v.hasFieldWithin(name, maxSearchedValues, math.MaxInt)
}

// DatabaseHasField is like HasField, but is not confined to the range.
func (v storedValues) DatabaseHasField(name string) bool {
	allKeys := Selector{At: v.sel.At}
	return allKeys.stored(v.ctx, v.s).HasField(name)
}

// hasFieldBeyondScan reports whether --limit or the pager has ended the scan before the first value
// with a field. A script may poll a large database, so it searches less, and not at all if -q would
// hide the note.
func (v storedValues) hasFieldBeyondScan(name string) bool {
	const maxScriptBytes, maxDownloadedValues = 4 << 20, 1000
	switch {
	case v.s.PagerLeft:
		return v.HasField(name)
	case v.sel.Limit == 0:
		return false
	case v.s.IsTyped():
		return v.HasField(name)
	case v.s.Settings.Quiet:
		return false
	case dbpath.IsURL(v.s.Path()):
		return v.hasFieldWithin(name, maxDownloadedValues, maxScriptBytes)
	}
	return v.hasFieldWithin(name, maxSearchedValues, maxScriptBytes)
}

// hasFieldWithin is like HasField, but gives up after a number of values or of their bytes.
func (v storedValues) hasFieldWithin(name string, maxValues, maxBytes int) bool {
	set, size := field.NewSet(name), 0
	for e := range v.sel.firstEntries(v.ctx, v.s, maxValues) {
		if set.Find(e.Key, e.Value)[0].Kind != field.Missing {
			return true
		}
		size += len(e.Value)
		if size >= maxBytes {
			break
		}
	}
	return false
}

// KeyOfOperand returns the first key in the range that is an operand of a test, or that ends in a
// separator and an operand. It returns "" if there is none.
func (v storedValues) KeyOfOperand(test *syntax.Test) (found string) {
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

	v.sel.viewRange(v.ctx, v.s, func(tx engine.Tx, r engine.Range) error {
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

// SampleFields returns the paths, down to a depth, of the fields that are typical for the range. It
// takes them from the first values, and from the first value of each later kind of key.
func (v storedValues) SampleFields(depth int) (paths []string) {
	add := func(e engine.Entry) {
		paths = advice.AppendPaths(paths, field.Parse(e.Value), "", depth)
	}

	n := 0
	for e := range v.sel.firstEntries(v.ctx, v.s, sampleSize) {
		add(e)
		n++
	}
	if n == sampleSize {
		v.sampleKinds(add)
	}
	return Unique(paths)
}

// sampleKinds calls add with the first and the last entry of the range, and with the first entry of
// each kind of key between them. Each of these entries costs one lookup.
func (v storedValues) sampleKinds(add func(engine.Entry)) {
	maxLookups := 200
	if dbpath.IsURL(v.s.Path()) {
		// Each lookup is a round trip.
		maxLookups = maxKinds
	}

	v.sel.viewRange(v.ctx, v.s, func(tx engine.Tx, r engine.Range) error {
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
