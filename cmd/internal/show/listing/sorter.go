package listing

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"kvsh/engine"
	"kvsh/format/field"
)

// This file sorts entries in memory by one or more fields. The entries do not move. Their parsed
// sort keys are stored by field (keyColumn), and only small items that hold an entry's index are
// rearranged.
//
// The algorithm is a radix sort, most significant digit first, because a comparison sort would
// spend its time waiting for keys that are not in the cache. A "digit" is a 64-bit piece of a sort
// key, such as eight bytes of a text; see field.SortKey.Digit. For a group of items, sortItems does
// this:
//
//	1. Skip the leading fields in which all items of the group are equal.
//	2. Copy the next digit of the first remaining field into the items, and sort by it.
//	3. Recurse into each run of items that have the same digit.
//
// It falls back on comparing the keys if the group is small, or if the digits run out.

// A sorter holds entries and their sort keys. The entries are borrowed from a transaction, and are
// valid only until it ends. Entries that tie stay in the order in which they were added.
type sorter struct {
	entries chunkedList[compactEntry]
	columns []keyColumn // one for each field of the order
}

// A compactEntry is the part of an engine.Entry that list can show. It takes little more than half
// the memory.
type compactEntry struct {
	key     string
	value   []byte
	rev     engine.Rev
	stamp   engine.Stamp
	expires int64 // Unix milliseconds; 0: never
}

func compact(e *engine.Entry) compactEntry {
	held := compactEntry{key: e.Key, value: e.Value, rev: e.Rev, stamp: e.Stamp}
	if !e.Expires.IsZero() {
		held.expires = e.Expires.UnixMilli()
	}
	return held
}

func (c *compactEntry) entry() engine.Entry {
	e := engine.Entry{Key: c.key, Value: c.value, Size: len(c.value), Rev: c.rev, Stamp: c.stamp}
	if c.expires != 0 {
		e.Expires = time.UnixMilli(c.expires)
	}
	return e
}

// A keyColumn holds the sort keys of one field, by the index of their entry. Empty keys at the
// start are counted instead of stored, so a field that no value has takes no memory.
type keyColumn struct {
	direction    field.Direction
	leadingEmpty int // how many entries at the start have an empty field
	keys         chunkedList[field.SortKey]
}

var emptyKey = field.SortKey{Class: field.EmptyClass}

func (c *keyColumn) add(key *field.SortKey) {
	if c.keys.len == 0 && key.Class == field.EmptyClass {
		c.leadingEmpty++
	} else {
		c.keys.add(*key)
	}
}

func (c *keyColumn) at(index int) *field.SortKey {
	if index < c.leadingEmpty {
		return &emptyKey
	}
	return c.keys.at(index - c.leadingEmpty)
}

func (c *keyColumn) compare(a, b int) int { return c.at(a).Compare(c.at(b), c.direction) }

// add adds an entry with a key for each column.
func (s *sorter) add(e *engine.Entry, fields []sortValue) {
	s.entries.add(compact(e))
	for i := range s.columns {
		s.columns[i].add(&fields[i].key)
	}
}

func (s *sorter) setDirections(directions []field.Direction) {
	for i, d := range directions {
		s.columns[i].direction = d
	}
}

// precedesEntry reports whether a new entry with these fields would come before the entry at index.
func (s *sorter) precedesEntry(fields []sortValue, index int) bool {
	for i := range s.columns {
		c := &s.columns[i]
		if order := fields[i].key.Compare(c.at(index), c.direction); order != 0 {
			return order < 0
		}
	}
	return false
}

// keepFirst sorts the entries and drops all but the first n. s must have at least n entries.
func (s *sorter) keepFirst(n int) {
	kept := sorter{columns: make([]keyColumn, len(s.columns))}
	for i := range s.columns {
		kept.columns[i].direction = s.columns[i].direction
	}
	for _, it := range s.sort()[:n] {
		kept.entries.add(*s.entries.at(it.index))
		for i := range s.columns {
			kept.columns[i].add(s.columns[i].at(it.index))
		}
	}
	*s = kept
}

// firstEntries yields the first n entries in order, or all if n is 0.
func (s *sorter) firstEntries(n int) iter.Seq2[engine.Entry, error] {
	items := s.sort()
	if n > 0 {
		items = items[:min(n, len(items))]
	}
	return func(yield func(engine.Entry, error) bool) {
		// The entries are scattered over memory. Copying 64 of them in a tight loop lets their
		// cache misses overlap.
		var next [64]compactEntry
		for part := range slices.Chunk(items, len(next)) {
			for i, it := range part {
				next[i] = *s.entries.at(it.index)
			}
			for i := range part {
				if !yield(next[i].entry(), nil) {
					return
				}
			}
		}
	}
}

// A sortItem stands for an entry while it is sorted.
type sortItem struct {
	digit uint64 // the digit of the entry's sort key by which it is being sorted
	index int    // the entry's position in sorter.entries
}

// sort returns the indexes of the entries in order.
func (s *sorter) sort() []sortItem {
	items := make([]sortItem, s.entries.len)
	for i := range items {
		items[i].index = i
	}
	sortItems(items, make([]sortItem, len(items)), s.columns, 0)
	return items
}

const (
	minRadixItems = 48 // Fewer items are sorted by comparing their keys.
	maxDigits     = 32 // Texts with this many digits in common are also compared.
)

// sortItems sorts items by the given columns. The items must be in the order of their indexes, and
// their keys in the first column must agree in all digits before the given one. spare is scratch
// space of the same length as items.
func sortItems(items, spare []sortItem, columns []keyColumn, digit int) {
	for len(columns) > 0 && allEqual(items, &columns[0]) {
		columns, digit = columns[1:], 0
	}
	if len(columns) == 0 {
		return
	}

	suitsRadix := len(items) >= minRadixItems && digit < maxDigits
	if !suitsRadix || !setDigits(items, &columns[0], digit) {
		slices.SortFunc(items, func(a, b sortItem) int {
			for i := range columns {
				if order := columns[i].compare(a.index, b.index); order != 0 {
					return order
				}
			}
			return cmp.Compare(a.index, b.index)
		})
		return
	}

	sortByDigit(items, spare)
	for start, end := 0, 1; start < len(items); start, end = end, end+1 {
		for end < len(items) && items[end].digit == items[start].digit {
			end++
		}
		if end-start > 1 {
			sortItems(items[start:end], spare[start:end], columns, digit+1)
		}
	}
}

// allEqual reports whether all items tie in the column c.
func allEqual(items []sortItem, c *keyColumn) bool {
	if c.keys.len == 0 {
		return true
	}
	for i := 1; i < len(items); i++ {
		if c.compare(items[0].index, items[i].index) != 0 {
			return false
		}
	}
	return true
}

// setDigits loads the given digit of its key in c into each item. It returns false if one of the
// keys has no such digit.
func setDigits(items []sortItem, c *keyColumn, digit int) bool {
	for i := range items {
		value, ok := c.at(items[i].index).Digit(digit, c.direction)
		if !ok {
			return false
		}
		items[i].digit = value
	}
	return true
}

// sortByDigit sorts items by their digit, and keeps ties in order. It runs a counting sort on each
// byte of the digit, from the lowest to the highest, but skips the bytes in which all items agree.
func sortByDigit(items, spare []sortItem) {
	var differs uint64
	for _, it := range items {
		differs |= it.digit ^ items[0].digit
	}

	from, to := items, spare
	for shift := 0; shift < 64; shift += 8 {
		if byte(differs>>shift) == 0 {
			continue
		}

		// Count the items for each byte value b. Then turn next[b] into the position at which the
		// next such item belongs.
		var next [256]int
		for _, it := range from {
			next[byte(it.digit>>shift)]++
		}
		start := 0
		for b, count := range next {
			next[b], start = start, start+count
		}

		for _, it := range from {
			b := byte(it.digit >> shift)
			to[next[b]] = it
			next[b]++
		}
		from, to = to, from
	}
	copy(items, from)
}

// A chunkedList is a list that grows by adding chunks. Unlike a large slice, it never needs memory
// for two copies of its elements.
type chunkedList[T any] struct {
	chunks [][]T
	len    int
}

const chunkLen = 1 << 12

func (c *chunkedList[T]) add(v T) {
	if c.len%chunkLen == 0 {
		// The first chunk starts empty and grows on demand, so that a short list stays small.
		c.chunks = append(c.chunks, make([]T, 0, min(c.len, chunkLen)))
	}
	last := &c.chunks[len(c.chunks)-1]
	*last = append(*last, v)
	c.len++
}

func (c *chunkedList[T]) at(i int) *T { return &c.chunks[uint(i)/chunkLen][uint(i)%chunkLen] }
