package query

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/format/field"
)

// import --key ticket moves that column out of the records, so ticket>10 would match nothing. The
// import therefore leaves a note in keyColumnsFamily, and a query fails if it names such a column:
//
//	key    the column family and the name in lower case, both in quotes, and then random text, so
//	       that two imports do not write the same key
//	value  a keyColumnNote, as JSON
//
// Other records may have an optional field of the same name, and the import may have been undone. So
// a note applies only if the range of the query has a record like the imported ones.
const keyColumnsFamily = ".keycolumns"

// A keyColumnNote describes the records of an import by its first one.
type keyColumnNote struct {
	Prefix []byte   `json:"prefix"` // the text of --add-prefix
	Fields []uint16 `json:"fields"` // see fieldsOf
}

// fieldsOf returns the low bits of the CRC-32 (IEEE) of each name in a JSON object. No erasure
// reaches a note, and the names in a map are data, so the checksums are too short to reveal them.
func fieldsOf(value []byte) (sums []uint16) {
	field.Members(value, func(quoted, _ []byte) {
		sums = append(sums, uint16(crc32.ChecksumIEEE(field.Value{Kind: field.String, Raw: quoted}.Text())))
	})
	return sums
}

// describes reports whether a record has the prefix and all the fields of the note.
func (n *keyColumnNote) describes(key string, value []byte) bool {
	sums := fieldsOf(value)
	isMissing := func(sum uint16) bool { return !slices.Contains(sums, sum) }
	return strings.HasPrefix(key, string(n.Prefix)) && !slices.ContainsFunc(n.Fields, isMissing)
}

// keyColumnNotes returns the notes on a column. A read that fails also fails the command.
func keyColumnNotes(s *session.Session, tx engine.Tx, column string) (notes []keyColumnNote) {
	for e, err := range tx.In(keyColumnsFamily).Scan(notesOn(s, column)) {
		s.DB.FailCheck(err)
		var note keyColumnNote
		if err == nil && json.Unmarshal(e.Value, &note) == nil {
			notes = append(notes, note)
		}
	}
	return notes
}

// notesOn returns the range of the notes on a column of the session's column family.
func notesOn(s *session.Session, column string) engine.Range {
	return engine.Range{Prefix: fmt.Sprintf("%q %q ", s.Settings.Family, strings.ToLower(column))}
}

// NoteKeyColumn returns the write that notes the key column of an import, given its --add-prefix and
// its first write. It returns nil if no note is needed.
func NoteKeyColumn(ctx context.Context, s *session.Session, column, prefix string, first engine.Write) *engine.Write {
	const maxFields = 20
	fields := fieldsOf(first.Value)
	if column == field.Key || len(fields) == 0 {
		return nil
	}

	isKnown := false
	err := s.DB.ViewCommitted(ctx, func(tx engine.Tx) error {
		isKnown = slices.ContainsFunc(keyColumnNotes(s, tx, column), func(n keyColumnNote) bool { return n.describes(first.Key, first.Value) })
		return nil
	})
	note, encodingErr := json.Marshal(keyColumnNote{Prefix: []byte(prefix), Fields: fields[:min(len(fields), maxFields)]})
	if isKnown || err != nil || encodingErr != nil {
		return nil
	}
	return &engine.Write{Family: keyColumnsFamily, Key: notesOn(s, column).Prefix + rand.Text(), Value: note}
}

// IsKeyColumn reports whether an import has made keys in the range from the unseen field name.
func (v storedValues) IsKeyColumn(name string) (isKeyColumn bool) {
	v.sel.viewRange(v.ctx, v.s, func(tx engine.Tx, r engine.Range) error {
		from := r.From
		r.Limit, r.KeysOnly, r.Reverse = sampleSize, false, false
		for _, note := range keyColumnNotes(v.s, tx, name) {
			r.From = max(from, string(note.Prefix))
			for e, err := range tx.Scan(r) {
				if err != nil {
					return err
				}
				isKeyColumn = isKeyColumn || note.describes(e.Key, e.Value)
			}
		}
		return nil
	})

	// A value beyond --limit may have the field after all.
	return isKeyColumn && (v.sel.Limit == 0 || !v.HasField(name))
}
