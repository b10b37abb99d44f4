package query

import (
	"strings"

	"kvsh/engine"
	"kvsh/format/field"
)

// Separators are the characters that can end a name within a key, as in user:1, img/a and app.port.
// They are in order of preference: if the tree command has to choose between two separators that
// occur in equally many keys, it takes the earlier one.
const Separators = ":/."

// A Kind is a group of keys that are the same up to their first separator, as user:1 and user:2
// are. The stats command summarizes each kind by itself, much like a table in SQL.
type Kind struct {
	Prefix  string           // includes the separator, unless this kind stands for a whole range
	Keys    int64            // the number of calls of Add
	Learner *field.Learner   // numbers and names the fields; nil before the first Add
	Fields  []*field.Summary // indexed by the Learner's numbers

	budget *field.Budget // bounds the memory of the summaries of all kinds together
}

// Add counts a key, and adds the fields of its value to their summaries.
func (k *Kind) Add(key string, value []byte) {
	k.Keys++
	if k.Learner == nil {
		k.Learner = field.NewLearner()
	}
	k.Learner.Each(value, func(i int, v field.Value) {
		for i >= len(k.Fields) {
			k.Fields = append(k.Fields, k.budget.NewSummary())
		}
		k.Fields[i].Add(key, v)
	})
}

// maxKinds is the largest number of kinds that are summarized separately.
const maxKinds = 12

// Kinds returns the kinds of the keys in r, in order and with empty summaries. It reads only the
// first key of each kind. In these cases, it returns a single kind for all of r:
//
//   - r has a Prefix, a Match function or a Limit, or has no keys.
//   - Some key has no separator, or begins with a digit, as times and numbers do.
//   - There are more than maxKinds kinds.
func Kinds(tx engine.Tx, r engine.Range) (kinds []*Kind, err error) {
	budget := new(field.Budget)
	one := []*Kind{{Prefix: r.Prefix, budget: budget}}
	if r.Prefix != "" || r.Match != nil || r.Limit > 0 {
		return one, nil
	}

	for next, found := r.From, true; found; {
		found = false
		for e, err := range tx.Scan(engine.Range{From: next, To: r.To, Limit: 1, KeysOnly: true}) {
			at := strings.IndexAny(e.Key, Separators)
			if err != nil || at < 0 || (e.Key[0] >= '0' && e.Key[0] <= '9') || len(kinds) == maxKinds {
				return one, err
			}
			kinds = append(kinds, &Kind{Prefix: e.Key[:at+1], budget: budget})

			// Skip the other keys of this kind: after "user:", go on at "user;".
			next, found = e.Key[:at]+string(e.Key[at]+1), true
		}
	}

	if len(kinds) == 0 {
		return one, nil
	}
	return kinds, nil
}
