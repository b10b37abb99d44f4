package files

import (
	"bytes"
	"fmt"
	"hash/maphash"
	"slices"
	"strings"
	"sync"

	"kvsh/format"
)

// keyName is the name of the field that is the key.
func (m *Importer) keyName() string {
	if m.Key == "" {
		return "key"
	}
	return m.Key
}

// JoinKey appends the key that several cells make: the cells with colons between them. A colon or backslash within a
// cell is escaped with a backslash, so different cells never make the same key.
func JoinKey(dst []byte, cells [][]byte) []byte {
	for i, cell := range cells {
		if i > 0 {
			dst = append(dst, ':')
		}
		for _, c := range cell {
			if c == ':' || c == '\\' {
				dst = append(dst, '\\')
			}
			dst = append(dst, c)
		}
	}
	return dst
}

// SplitKey returns the cells that JoinKey makes key of, or nil if it makes no such key.
func SplitKey(key []byte) [][]byte {
	cells := [][]byte{{}}
	for i := 0; i < len(key); i++ {
		if key[i] == ':' {
			cells = append(cells, []byte{})
			continue
		}
		if key[i] == '\\' && i+1 < len(key) {
			i++
		}
		cells[len(cells)-1] = append(cells[len(cells)-1], key[i])
	}
	if !bytes.Equal(JoinKey(nil, cells), key) {
		return nil
	}
	return cells
}

// A numbered key is padded to nine digits, so that the keys sort in file order.
const lastNumber = 999_999_999

// nextNumber returns the key of the next numbered record.
func (m *Importer) nextNumber() ([]byte, error) {
	if m.numbered == lastNumber {
		return nil, m.failLine(fmt.Sprintf("--number supports at most %d records", lastNumber))
	}
	m.numbered++
	m.keyBuffer = fmt.Appendf(m.keyBuffer[:0], "%09d", m.numbered)
	return m.keyBuffer, nil
}

// A keyHash stands for a key and its column family in a fixed size. With 128 bits, no two keys share one in practice.
type keyHash [2]uint64

var hashSeeds = sync.OnceValue(func() [2]maphash.Seed { return [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()} })

func hashKey(family string, key []byte) (h keyHash) {
	for i, seed := range hashSeeds() {
		h[i] = maphash.Bytes(seed, key) + 3*maphash.String(seed, family)
	}
	return h
}

// A KeySet finds duplicate keys. It takes about 40 bytes for each key, however long. The zero value is an empty set.
type KeySet struct{ hashes map[keyHash]struct{} }

// Add adds a key and reports whether it is new.
func (s *KeySet) Add(family string, key []byte) bool {
	if s.hashes == nil {
		s.hashes = map[keyHash]struct{}{}
	}
	before := len(s.hashes)
	s.hashes[hashKey(family, key)] = struct{}{}
	return len(s.hashes) > before
}

// maxNamesShown is the most names of fields that a message lists.
const maxNamesShown = 20

// noField is the error of a file, or of one record, without the field that is to be the key or the value.
func (m *Importer) noField(names []string, want string, ways []Suggestion) *InputError {
	if m.began { // the others have it
		return m.failLine("this record has no field "+format.QuoteStart([]byte(want)), ways...)
	}
	shown := make([]string, min(len(names), maxNamesShown))
	for i := range shown {
		if shown[i] = format.Word([]byte(names[i])); len(shown[i]) > 64 {
			shown[i] = format.QuoteStart([]byte(names[i]))
		}
	}
	if len(names) > maxNamesShown {
		shown = append(shown, "…")
	}
	return m.failLine(fmt.Sprintf("no field %s; the fields are %s", format.QuoteStart([]byte(want)), strings.Join(shown, ", ")), ways...)
}

// keySuggestions proposes each field as the key, the most likely first, and then the number of the record. want is the field
// that is missing or empty. No way adds --value, which would leave out the other fields and the name of this one.
func (m *Importer) keySuggestions(names []string, want string) (ways []Suggestion) {
	if want == m.Value {
		for _, name := range names {
			if isLike(name, want) {
				ways = append(ways, Suggestion{Text: "name the field that is the value", Flags: []string{"--value", name}})
			}
		}
		return ways
	}
	rank := func(name string) int {
		switch {
		case isLike(name, want) && want != "value":
			return 0
		case isLikelyKey(name):
			return 1
		}
		return 2
	}
	ranked := slices.Clone(names)
	slices.SortStableFunc(ranked, func(a, b string) int { return rank(a) - rank(b) })
	for _, name := range ranked {
		// A name that a terminal would not show as it is cannot be pasted.
		if name == "" || name == "value" || name == m.Key || name == m.Value || format.Safe(name) != name {
			continue
		}
		ways = append(ways, Suggestion{Text: "name the field that is the key", Flags: []string{"--key", name}, isColumn: true})
	}
	return append(ways, Suggestion{Text: "number the records", Flags: []string{"--number"}})
}

// isLike reports whether want could be name mistyped: more than half of it is the same, from
// the start, but for upper and lower case.
func isLike(name, want string) bool {
	n := len(want)/2 + 1
	return len(name) >= n && strings.EqualFold(name[:n], want[:n])
}

// isLikelyKey reports whether a field of this name tells records apart.
func isLikelyKey(name string) bool {
	return slices.Contains([]string{"key", "id", "_id", "uuid", "guid"}, strings.ToLower(name))
}
