package keys

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"unicode/utf8"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/remote/prefetch"
	"kvsh/format/field"
	"kvsh/format/secret"

	"github.com/spf13/cobra"
)

// This file has edit's flags --set, --unset and --remove, and applies them to named keys.
// edit_bulk.go applies them to a selection. A "record" is a value that is a JSON object.

// A fieldAction is the name of one of the flags.
type fieldAction string

const (
	setField      fieldAction = "set"
	unsetField    fieldAction = "unset"
	removeElement fieldAction = "remove"
)

// A fieldChange is one use of a flag.
type fieldChange struct {
	action fieldAction
	path   fieldFlag
	value  fieldValue // has only its text until parseValues has run, because --parse may follow
}

// fieldChanges are the changes of a command line, in the order in which they were written.
type fieldChanges []fieldChange

func (changes *fieldChanges) bind(c *cobra.Command) {
	bind := func(action fieldAction, usage string) {
		c.Flags().Func(string(action), usage, session.FlagParser(changes, func(text string) (fieldChanges, error) {
			change, err := parseFieldChange(action, text)
			return append(*changes, change), err
		}))
	}
	bind(setField, "set a field, given as `FIELD=VALUE`; repeatable")
	bind(unsetField, "delete `FIELD` if it exists; repeatable")
	bind(removeElement, "remove all equal elements from an array, given as `FIELD=VALUE`; repeatable")
}

// operatorEndings are the characters that precede the = in n+=1, n:=1 or n = 1. Such a character
// must not silently become a part of the field's name.
const operatorEndings = " \t+-*/%|:!<>~"

func parseFieldChange(action fieldAction, text string) (fieldChange, error) {
	const quotedName = `a name with punctuation goes in double quotes, as in '"a=b"'`
	path, value, hasValue := field.CutPath(text)
	switch {
	case action == unsetField && hasValue:
		return fieldChange{}, exit.Usagef("expected FIELD without a value").
			WithHint("--remove FIELD=VALUE removes an element from an array; " + quotedName)
	case action == removeElement && !hasValue:
		return fieldChange{}, exit.Usagef("expected FIELD=VALUE").WithHint("--unset FIELD deletes a whole field")
	case action == setField && !hasValue, path == "":
		return fieldChange{}, exit.Usagef("expected FIELD=VALUE")
	case !utf8.ValidString(path):
		return fieldChange{}, exit.Usagef("the name is not valid UTF-8")
	case action == unsetField && strings.Contains(path, ",") && !strings.Contains(path, `"`):
		return fieldChange{}, exit.Usagef("expected one FIELD").WithHint("repeat --unset for each field; " + quotedName)
	case hasValue && strings.TrimRight(path, operatorEndings) != path:
		return fieldChange{}, exit.Usagef("the field would be named %q", path).
			WithHint("write FIELD=VALUE with a plain = and no spaces; " + quotedName)
	}

	// A path in another language's syntax would only seem to be missing, and nothing would change.
	if action != setField {
		if err := field.CheckPath(path); err != nil {
			return fieldChange{}, exit.Usagef("%v", err)
		}
	}
	return fieldChange{action, fieldFlag(path), fieldValue{text: []byte(value)}}, nil
}

// parseValues completes the values, which are JSON if isJSON is set.
func (changes fieldChanges) parseValues(isJSON bool) (err error) {
	for i, c := range changes {
		if c.action == unsetField {
			continue
		}
		changes[i].value, err = parseFieldValue(c.value.text, isJSON)
		if err != nil {
			return err
		}
	}
	return nil
}

// apply returns a record with the changes. It may run on any goroutine.
func (changes fieldChanges) apply(record []byte) (changed []byte, err error) {
	if err := secret.Refuse(record); err != nil {
		return nil, err
	}
	// Each change validates the JSON, but would accept an array.
	if !field.BeginsObject(record) {
		return nil, exit.Usagef("%v", field.ErrNotJSON)
	}

	changed = record
	for i := range changes {
		changed, err = changes[i].apply(changed)
		if err != nil {
			return nil, err
		}
	}
	return changed, nil
}

func (c *fieldChange) apply(record []byte) (changed []byte, err error) {
	switch c.action {
	case setField:
		replace := func(current field.Value) ([]byte, error) { return c.path.replacement(current, c.value) }
		return c.path.put(engine.Entry{Value: record}, true, replace)
	case unsetField:
		changed, err = field.Delete(record, string(c.path))
	case removeElement:
		changed, err = field.Remove(record, string(c.path), c.value.equals)
	}
	if errors.Is(err, field.ErrMissing) {
		return record, nil
	}
	return changed, c.path.refusal(err)
}

// equals reports whether --remove with this value removes an element. Without --parse, 5 removes
// both the number and the string, as --where finds both. But a string must have exactly that text,
// so that 1.1 does not remove the version "1.10".
func (v *fieldValue) equals(element field.Value) bool {
	if v.isJSON || element.Kind == field.String {
		return field.Same(element.Raw, v.json)
	}
	asJSON := field.Parse(v.text)
	return asJSON.Kind != field.Text && field.Same(element.Raw, asJSON.Raw)
}

// checkLosses applies the strict checks of set --field. For example, strict mode refuses an empty
// VALUE that replaces another value.
func (changes fieldChanges) checkLosses(s *session.Session, e *engine.Entry) error {
	if !s.Settings.Strict || s.Settings.InScript {
		return nil
	}
	for _, c := range changes {
		if c.action == setField {
			old, _ := c.path.read(e.Value, false) // A field that cannot be read has no value to lose.
			doubtLoss(s, "field "+quote.Word(string(c.path))+" of "+quote.Word(e.Key), old, c.value.text)
		}
	}
	return s.DB.Refusal()
}

// editFields applies the changes to the named keys or, if there are none, to the selection.
func editFields(ctx context.Context, s *session.Session, keys []string, sel *query.Selector, changes fieldChanges) error {
	if err := changes.parseValues(s.Settings.Parse); err != nil {
		return err
	}
	if len(keys) > 0 {
		return editKeys(ctx, s, keys, changes)
	}
	return editSelected(ctx, s, sel, changes)
}

// editKeys applies the changes to each of the keys, in one transaction.
func editKeys(ctx context.Context, s *session.Session, keys []string, changes fieldChanges) error {
	var changed int64
	w, err := s.DB.Update(ctx, func(tx engine.Tx) error {
		changed = 0
		for _, key := range prefetch.All(tx, keys) {
			isWritten, err := editKey(s, tx, key, changes)
			if err != nil {
				return exit.WithCommandAndKey("edit", key, err)
			}
			if isWritten {
				changed++
			}
		}
		return nil
	})

	if missing, ok := errors.AsType[*exit.MissingKeyError](err); ok && !exit.DiscardsTx(err) {
		hint := "edit --set changes only existing records; set -F FIELD KEY VALUE creates one"
		if prefix, hasStar := strings.CutSuffix(missing.Key, "*"); hasStar && !strings.ContainsAny(prefix, "*?[") {
			hint = "for all keys that match, use " + selectionForGlob(missing.Key)
		}
		// The next command of a script may count on the change.
		return exit.Failure(&exit.Error{Err: err, Hint: notice.Hint(hint)})
	}
	if err != nil {
		return err
	}

	if s.WritesRecords() {
		if err := s.Number("changed", changed); err != nil {
			return err
		}
	}
	if changed == 0 && !w.Dry {
		// The current revision is not the work of this command, so do not print it.
		s.Tell(notice.Tip("unchanged"))
		return nil
	}
	return s.Acknowledge(w)
}

func editKey(s *session.Session, tx engine.Tx, key string, changes fieldChanges) (isWritten bool, err error) {
	e, err := tx.Get(key)
	if err != nil {
		return false, err
	}
	changed, err := changes.apply(e.Value)
	if err != nil || bytes.Equal(changed, e.Value) {
		return false, err
	}
	if err := changes.checkLosses(s, &e); err != nil {
		return false, err
	}
	return true, (&engine.Write{Key: key, Value: changed, Expires: e.Expires}).Apply(tx)
}
