package importer

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/notice"
	"kvsh/cmd/internal/quote"
	"kvsh/engine"
	"kvsh/format/field"
)

// A table can come back with the column AGE for age, or the key 7.0 for 7. Its edits would then be stored beside the data that they
// are meant to correct. Such a column or key can also be new, so a merge refuses it instead of guessing.

// spellingSample is the number of records, or keys, that are examined. A respelling affects a whole column, so a sample finds it.
const spellingSample = 100

// spellings finds the columns that the stored records have only in another letter case.
type spellings struct {
	columns  []string
	isStored []bool            // by column: a record has a field with this very name
	names    map[string]string // the field names in the sample, by their lower-case form
	records  int
}

func newSpellings(columns []string) *spellings {
	return &spellings{columns: columns, isStored: make([]bool, len(columns)), names: map[string]string{}}
}

// learn takes a stored object, and its fields by column.
func (s *spellings) learn(doc []byte, fields []field.Value) {
	for i, v := range fields {
		s.isStored[i] = s.isStored[i] || v.Kind != field.Missing
	}
	s.records++
	if s.records > spellingSample {
		return
	}
	eachMember(doc, func(name string, _ field.Value) { s.names[strings.ToLower(name)] = name })
}

// check returns an error if a column is a respelled field.
func (s *spellings) check(column int) error {
	if s.isStored[column] {
		return nil
	}
	name := s.columns[column]
	stored, ok := s.names[strings.ToLower(name)]
	if !ok || slices.Contains(s.columns, stored) {
		return nil
	}
	return &exit.Error{
		Code: exit.BadInput,
		Msg:  fmt.Sprintf("the column %s differs only in case from the field %s", quote.Word(name), quote.Word(stored)),
		Hint: notice.Hint("rename the column; to have both fields, first add the new one to a record with set -F"),
	}
}

// decimalKeys finds integer keys that have become decimals, as pandas writes a column with a missing value.
type decimalKeys struct{ checked int }

// check returns an error if a new key is a stored integer key followed by ".0".
func (d *decimalKeys) check(tx engine.Tx, key []byte) error {
	if !bytes.HasSuffix(key, []byte(".0")) || d.checked == spellingSample {
		return nil
	}
	stored := strings.TrimSuffix(string(key), ".0")
	id := strings.TrimPrefix(stored, namespaceOf(stored))
	if id == "" || strings.Trim(id, "0123456789") != "" {
		return nil
	}
	d.checked++
	_, err := tx.Get(stored)
	if errors.Is(err, engine.ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	return &exit.Error{
		Code: exit.BadInput,
		Msg:  "the same number is stored as the key " + quote.Word(stored),
		Hint: notice.Hint("remove .0 from the key column; to have both keys, first set the new one to {}"),
	}
}
