package files

import (
	"bytes"
	"fmt"
	"hash/maphash"
	"slices"
	"strconv"
	"strings"
	"sync"

	"kvsh/format"
	"kvsh/format/field"
)

// keyName returns the name of the key field.
func (m *Importer) keyName() string {
	if m.Key == "" {
		return "key"
	}
	return m.Key
}

// JoinKey appends to dst a composite key that consists of the cells separated by colons. Colons and backslashes within
// a cell are escaped with a backslash, so different cells never produce the same key.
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

// SplitKey is the inverse of JoinKey. It returns nil if JoinKey cannot produce key.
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
const maxRecordNumber = 999_999_999

// nextNumber returns the key of the next numbered record.
func (m *Importer) nextNumber() ([]byte, error) {
	if m.lastNumber == maxRecordNumber {
		return nil, m.lineError(fmt.Sprintf("--number supports at most %d records", maxRecordNumber))
	}
	m.lastNumber++
	// A leading 1, which is then cut off, pads the number with zeros. That is much faster than package fmt.
	m.keyBuffer = strconv.AppendInt(m.keyBuffer[:0], maxRecordNumber+1+m.lastNumber, 10)
	return m.keyBuffer[1:], nil
}

// A keyHash is a fixed-size hash of a key and its column family. At 128 bits, collisions do not occur in practice.
type keyHash [2]uint64

var hashSeeds = sync.OnceValue(func() [2]maphash.Seed { return [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()} })

func hashKey(family string, key []byte) (h keyHash) {
	for i, seed := range hashSeeds() {
		h[i] = maphash.Bytes(seed, key) + 3*maphash.String(seed, family)
	}
	return h
}

// A KeySet detects duplicate keys. It uses about 50 bytes per key, regardless of the size of the records. The zero value
// is an empty set.
type KeySet struct{ contents map[keyHash]uint64 }

// Add adds the key of a record. It reports whether the key is new, and if not, whether the previous record with that key
// had the same value and expiry.
func (s *KeySet) Add(family string, r *Record) (isNew, isSame bool) {
	if s.contents == nil {
		s.contents = map[keyHash]uint64{}
	}
	key := hashKey(family, r.Key)
	content := maphash.Bytes(hashSeeds()[0], r.Value) + uint64(r.Expires.UnixMilli())
	previous, found := s.contents[key]
	s.contents[key] = content
	return !found, found && previous == content
}

// maxNamesShown is the maximum number of field names in a message.
const maxNamesShown = 20

// noFieldError returns the error for a file or record that lacks the key or value field.
func (m *Importer) noFieldError(names []string, want string, suggestions []Suggestion) *InputError {
	if m.hasRecords { // earlier records had the field
		return m.lineError("this record has no field "+format.QuoteStart([]byte(want)), suggestions...)
	}
	if m.Secret {
		suggestions = slices.DeleteFunc(suggestions, func(s Suggestion) bool { return s.isColumn })
		return m.lineError("no field "+format.QuoteStart([]byte(want)), suggestions...)
	}
	shown := make([]string, min(len(names), maxNamesShown))
	for i := range shown {
		shown[i] = format.Word([]byte(names[i]))
		if len(shown[i]) > 64 {
			shown[i] = format.QuoteStart([]byte(names[i]))
		}
	}
	if len(names) > maxNamesShown {
		shown = append(shown, "…")
	}
	if len(names) == 0 {
		return m.lineError(fmt.Sprintf("no field %s; the record is empty", format.QuoteStart([]byte(want))), suggestions...)
	}
	return m.lineError(fmt.Sprintf("no field %s; the fields are %s", format.QuoteStart([]byte(want)), strings.Join(shown, ", ")), suggestions...)
}

// keySuggestions suggests the fields that may be the key, most likely first, and --number. A key field is not stored in the
// value, so only a correction of the option and fields with the name of an ID come before --number, and only the first field
// comes after it. want is the field that is missing or empty. It suggests --value only to correct a mistyped --value, because
// that flag drops all other fields.
func (m *Importer) keySuggestions(names []string, want string) (suggestions []Suggestion) {
	if want == m.Value {
		for _, name := range names {
			if isSimilarName(name, want) {
				suggestions = append(suggestions, Suggestion{Text: "name the field that is the value", Flags: []string{"--value", name}})
			}
		}
		return suggestions
	}
	const unsuitable = 3
	rank := func(name string) int {
		switch {
		case m.Key != "" && isSimilarName(name, want), strings.EqualFold(name, "key"):
			return 0
		case isIDName(name):
			return 1
		case field.NamesID(name):
			return 2
		}
		return unsuitable
	}
	ranked := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return rank(name) == unsuitable })
	slices.SortStableFunc(ranked, func(a, b string) int { return rank(a) - rank(b) })
	suggest := func(name string) {
		// A name that must be escaped for the terminal could not be pasted back.
		if name == "" || name == "value" || name == m.Key || name == m.Value || format.Safe(name) != name {
			return
		}
		suggestions = append(suggestions, Suggestion{Text: "name the field that is the key", Flags: []string{"--key", name}, isColumn: true})
	}
	for _, name := range ranked {
		suggest(name)
	}
	suggestions = append(suggestions, Suggestion{Text: "number the records", Flags: []string{"--number"}})
	mayBeErrorText := m.IsFeed && m.Key != "" // the feed has lost its key, so its first line may not be a header at all
	if len(names) > 0 && rank(names[0]) == unsuitable && !mayBeErrorText {
		suggest(names[0])
	}
	return suggestions
}

// isMeasurement reports whether a cell of the named column is a figure such as 1,200, -3.5e2, $5 or 12%, rather than a
// label. Whole numbers in a column without a name are row numbers, as R and pandas write them.
func isMeasurement(name string, cell []byte) bool {
	isRowNumber := name == numberedColumn(0) && len(bytes.Trim(cell, "0123456789")) == 0
	if isRowNumber || isIDName(name) || field.NamesID(name) {
		return false
	}
	digits := strings.ReplaceAll(strings.Trim(string(cell), " $€£¥%"), ",", "")
	_, err := strconv.ParseFloat(digits, 64)
	return err == nil
}

// isSimilarName reports whether want could be a typo for name, meaning that they share a prefix of more than half of
// want, ignoring case.
func isSimilarName(name, want string) bool {
	n := len(want)/2 + 1
	return len(name) >= n && strings.EqualFold(name[:n], want[:n])
}

// isIDName reports whether a field with this name is usually a unique identifier.
func isIDName(name string) bool {
	return slices.Contains([]string{"key", "id", "_id", "uuid", "guid"}, strings.ToLower(name))
}
