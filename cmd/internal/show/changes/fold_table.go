package changes

import (
	"iter"
	"strings"

	"kvsh/cmd/internal/query"
	"kvsh/engine"
)

// A Table is a group of keys that are expected to have the same columns, such as user:1 and user:2.
// Its rows are the keys whose values are JSON objects. diff uses it to tell whether a change that
// many keys share affects all rows. It has nothing to do with the table files of the engine.
type Table struct {
	family        string
	namespace     string // such as "user:"; empty for the keys that have no separator
	isWholeFamily bool   // the table has all keys of the family, whatever their namespace
}

// tableOf returns the table of a key. Its namespace is the key up to and including the first
// separator.
func tableOf(family, key string) Table {
	return Table{family: family, namespace: key[:strings.IndexAny(key, query.Separators)+1]}
}

// CountCommonRows returns how many rows of the table both states have within r. It stops counting at limit, and also returns
// limit if a state cannot be read.
func (t Table) CountCommonRows(from, to engine.Tx, r engine.Range, limit int64) (count int64) {
	// Scan only the namespace, unless r is narrower already.
	if len(t.namespace) > len(r.Prefix) {
		r.Prefix = t.namespace
	}
	r.Limit, r.Reverse, r.Borrow = 0, false, true

	// Both scans are in key order, so advance them in step, as in a merge join.
	next, stop := iter.Pull2(to.In(t.family).Scan(r))
	defer stop()
	current, currentErr, hasCurrent := next()
	for old, err := range from.In(t.family).Scan(r) {
		for hasCurrent && currentErr == nil && current.Key < old.Key {
			current, currentErr, hasCurrent = next()
		}
		if count == limit || err != nil || currentErr != nil {
			return limit
		}
		isInTable := t.isWholeFamily || tableOf(t.family, old.Key) == t
		if isInTable && current.Key == old.Key && isObject(&old) {
			count++
		}
	}
	return count
}
