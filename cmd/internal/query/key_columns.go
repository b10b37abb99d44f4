package query

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"

	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/query/advice"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/format/field"
)

// import --key ticket moves that column out of the records, so ticket>10 would match nothing. The
// import therefore leaves a note in keyColumnsFamily, and a query fails if it names such a column:
//
//	key    the column family and the name in lower case, both in quotes, and then random text, so
//	       that two imports do not write the same key
//	value  the namespace of the imported keys
//
// Other kinds of records may have an optional field of the same name, so a note applies only to a
// query whose range has a key in that namespace.
const keyColumnsFamily = ".keycolumns"

// namespaceOf returns a key up to and including its first separator, such as user: for user:7. It
// returns "" if there is none, or if that part has a digit and so belongs to a single record.
func namespaceOf(key string) string {
	namespace := key[:strings.IndexAny(key, Separators)+1]
	if strings.ContainsAny(namespace, "0123456789") {
		return ""
	}
	return namespace
}

// notesOn returns the range of the notes on a column of the session's column family.
func notesOn(s *session.Session, column string) engine.Range {
	return engine.Range{Prefix: fmt.Sprintf("%q %q ", s.Settings.Family, strings.ToLower(column))}
}

// NoteKeyColumn returns the write that notes from which column an import has made a key. It returns
// nil if no note is needed, or if the notes cannot be read.
func NoteKeyColumn(ctx context.Context, s *session.Session, column, key string) *engine.Write {
	notes, namespace := notesOn(s, column), namespaceOf(key)
	isKnown := column == field.Key
	err := s.DB.ViewCommitted(ctx, func(tx engine.Tx) error {
		for e, err := range tx.In(keyColumnsFamily).Scan(notes) {
			if err != nil {
				return err
			}
			isKnown = isKnown || string(e.Value) == namespace
		}
		return nil
	})
	if isKnown || err != nil {
		return nil
	}
	return &engine.Write{Family: keyColumnsFamily, Key: notes.Prefix + rand.Text(), Value: []byte(namespace)}
}

// doubtKeyColumn fails the command if an import has made the keys in its range from the unseen field
// name. It reports whether it has raised the doubt.
func (sel *Selector) doubtKeyColumn(ctx context.Context, s *session.Session, name string) (isKeyColumn bool) {
	sel.viewRange(ctx, s, func(tx engine.Tx, r engine.Range) {
		from := r.From
		r.Limit, r.KeysOnly, r.Reverse = sampleSize, true, false
		for note, err := range tx.In(keyColumnsFamily).Scan(notesOn(s, name)) {
			if err != nil {
				return
			}
			namespace := string(note.Value)
			r.From = max(from, namespace)
			for e, err := range tx.Scan(r) {
				isKeyColumn = isKeyColumn || (err == nil && namespaceOf(e.Key) == namespace)
			}
		}
	})
	if !isKeyColumn || (sel.Limit != 0 && sel.searchField(ctx, s, name) == present) {
		return false
	}
	raise(s, advice.Problem{
		Text: advice.UnseenName(name).Text + ", because import --key has made it the key",
		Hint: "call it " + quote.Word(field.Key) + "; " + advice.RareFieldHint(name),
	})
	return true
}
