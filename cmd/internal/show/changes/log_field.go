package changes

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"kvsh/cmd/internal/dbconn"
	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/format/change"
	"kvsh/format/field"
	"kvsh/format/secret"
)

// log --field PATH shows only the writes that changed one field of a JSON value:
//
//	rev 3  2026-12-25 03:00:02  ada@laptop
//	~ grace team -> free
//
// A write holds the whole new value, and does not say which fields differ. So viewBefore finds the
// value that each write replaced, and CompareField compares the field in both. Encrypted values
// cannot be compared, and are only counted for a warning.

// CompareField returns the field at path in two values, and reports whether it differs. If a value
// lacks the field, its result has the kind field.Missing.
func CompareField(before, after []byte, path string) (old, current field.Value, isChanged bool) {
	old, _ = field.Get(before, path) // an error means that there is no such field
	current, _ = field.Get(after, path)
	switch {
	case old.Kind != current.Kind:
		isChanged = true
	case change.HasParts(current.Raw):
		// Compare the content, so that a mere change of formatting does not count.
		isChanged = len(change.Parts(old.Raw, current.Raw)) > 0
	default:
		isChanged = !bytes.Equal(old.Text(), current.Text())
	}
	return old, current, isChanged
}

// writeFieldChanges is writeChanges for --field.
func (w *CommitWriter) writeFieldChanges(ctx context.Context, r record, headingMatches bool) error {
	selected := 0
	err := w.eachFieldChange(ctx, r, headingMatches, func(e *engine.Write, before, after field.Value) error {
		selected++
		d := history.Difference{Key: e.Key, Old: entryOfField(before), New: entryOfField(after)}
		if w.writesRows() {
			var old any
			if d.Old != nil {
				old = d.Old.Value
			}
			return w.rows.Row(append(w.cells(r, e), old)...)
		}

		if selected == 1 {
			w.writeHeading(r)
		}
		looksUnchanged := d.Old != nil && d.New != nil && bytes.Equal(d.Old.Value, d.New.Value)
		// Only the type has changed, as from 5 to "5". Show the field as JSON, which keeps the
		// quotes.
		if looksUnchanged {
			d.Old, d.New = entryWithField(w.request.Field, before), entryWithField(w.request.Field, after)
		}
		if selected <= w.maxChanges {
			fmt.Fprintln(w.s.Data, ChangeText(&w.output, e.Family, d))
		}
		return nil // If the text cannot be written, the next flush returns the error.
	})
	switch {
	case errors.Is(err, engine.ErrDamaged):
		w.reportDamage(err)
	case errors.Is(err, engine.ErrHistoryGone):
		w.s.Warn(fmt.Sprintf("rev %d is left out, because the values before it are no longer kept", r.Rev))
	case err != nil:
		return err
	}

	if selected == 0 {
		return nil
	}
	if selected > w.maxChanges && w.writesText() {
		fmt.Fprintf(w.s.Data, "… %d more%s\n", selected-w.maxChanges, w.showAllHint(r.Rev))
	}
	return w.countShown()
}

// eachFieldChange calls f with each selected write of a transaction that changed the field, and
// with the field's two values. In the write that f gets, Value is only the field, and Delete means
// that the field is missing.
func (w *CommitWriter) eachFieldChange(
	ctx context.Context, r record, headingMatches bool, f func(e *engine.Write, before, after field.Value) error,
) error {
	compare := func(e *engine.Write, previous []byte) error {
		if secret.Is(e.Value) || secret.Is(previous) {
			w.secrets++
			return nil
		}
		old, current, isChanged := CompareField(previous, e.Value, w.request.Field)
		if !isChanged {
			return ctx.Err()
		}
		narrowed := *e
		narrowed.Value, narrowed.Delete = current.Text(), current.Kind == field.Missing
		return f(&narrowed, old, current)
	}
	return w.viewBefore(ctx, r, func(getPrevious lookup) error {
		return w.eachReplacement(ctx, r, headingMatches, getPrevious, compare)
	})
}

// eachReplacement calls f with each selected write of a transaction, and with the value that the
// write has replaced. That value is nil if the key was missing or had expired.
func (w *CommitWriter) eachReplacement(
	ctx context.Context, r record, headingMatches bool, getPrevious lookup, f func(e *engine.Write, previous []byte) error,
) error {
	return w.eachWrite(ctx, r, func(e *engine.Write) error {
		if !w.filter.selects(e, headingMatches) {
			return nil
		}
		previous, err := getPrevious(e.Family, e.Key)
		if err != nil && !errors.Is(err, engine.ErrNotFound) {
			return err
		}
		if Replaced(&previous, r.Stamp.Time()) == nil {
			return f(e, nil)
		}
		return f(e, previous.Value)
	})
}

// A lookup is Get for a key of any column family. It may also return a delete or an expired entry.
type lookup func(family, key string) (engine.Entry, error)

// viewBefore lets fn look up the keys that a transaction has written, in the state of the previous
// revision. It returns engine.ErrHistoryGone if that state is no longer kept.
//
// A server sends the replaced versions with each transaction, so they can be read without a view.
// But the previous revision may have been trimmed, unless it was read along with r. viewBefore then
// opens a view only to find that out, so that log leaves out the same transactions as for a
// directory.
func (w *CommitWriter) viewBefore(ctx context.Context, r record, fn func(lookup) error) error {
	isOnServer := r.onServer != nil
	fromRecord := func(family, key string) (engine.Entry, error) { return r.onServer.Replaced(family, key), nil }
	hasReadPreviousRev := isOnServer && r.onServer.Previous != 0
	if hasReadPreviousRev {
		return fn(fromRecord)
	}

	store, err := w.s.DB.Open(dbconn.ToRead)
	if err != nil {
		return err
	}
	return store.ViewAt(ctx, r.Rev-1, func(before engine.Tx) error {
		if isOnServer {
			return fn(fromRecord)
		}
		return fn(func(family, key string) (engine.Entry, error) { return before.In(family).Get(key) })
	})
}

// entryOfField returns an entry whose value is the text of a field, or nil if the field is missing.
func entryOfField(v field.Value) *engine.Entry {
	if v.Kind == field.Missing {
		return nil
	}
	return &engine.Entry{Value: v.Text()}
}

// entryWithField returns a JSON object that has only the given field.
func entryWithField(name string, v field.Value) *engine.Entry {
	return &engine.Entry{Value: fmt.Appendf(nil, "{%s:%s}", field.Quote(name), v.Raw)}
}
