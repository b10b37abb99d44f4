package keys

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"unicode/utf8"

	"kvsh/cmd/internal/edits"
	"kvsh/cmd/internal/message/exit"
	"kvsh/engine/ospath"
	"kvsh/format"
)

// This file has the part of the edit command that runs the user's editor. The text of the values
// goes into a draft, a file in a new temporary directory. What the user has typed cannot be
// produced again, so if the result cannot be stored, the directory stays and a message names the
// file.

// errUnchanged is the result, with exit status 1, of an edit that left the values as they were.
var errUnchanged = exit.AnswerNo("unchanged")

// editByHand opens the values in the user's editor, and writes them if nobody else has changed them
// meanwhile. If that fails, the user's text is kept in a file.
func (e *edit) editByHand(ctx context.Context, entries []edits.Entry) error {
	e.codec.Indent = "  "
	old, err := e.codec.Of(entries)
	if err != nil {
		return err
	}
	if !utf8.Valid(old) || bytes.IndexByte(old, 0) >= 0 {
		return exit.Refusedf("the value is binary").
			WithHint("get KEY > FILE and set --file FILE KEY work with binary data")
	}
	if err := edits.ExplainVi(e.s); err != nil {
		return err
	}

	dir, err := os.MkdirTemp("", "kvsh-")
	if err != nil {
		return err
	}
	d := e.newDraft(dir, old)
	editErr := e.editAndWrite(ctx, d, entries)

	// Remove the directory, unless it has work that could not be stored.
	hasFailed := editErr != nil && !errors.Is(editErr, errUnchanged)
	if hasFailed {
		if text, ok := d.editedText(); ok {
			d.layout.Keep(d.file, text)
			e.s.Alert("edit: your text is in " + d.file)
			return editErr
		}
		if file, ok := d.recoveryFile(); ok {
			e.s.Alert("edit: your unsaved text may be in " + file)
			return editErr
		}
	}
	return errors.Join(editErr, os.RemoveAll(dir))
}

// editAndWrite runs the editor, sets the new Value of each entry, and writes the entries.
func (e *edit) editAndWrite(ctx context.Context, d draft, entries []edits.Entry) error {
	edited, err := edits.RunEditor(ctx, e.s, d.file, d.layout.Shown)
	if err != nil {
		return err
	}
	text, err := d.layout.Stored(edited)
	if err != nil {
		return err
	}
	if e.refusesTypos() {
		if err := edits.CheckTypos(d.old, text); err != nil {
			return err
		}
	}

	// Take stores the new values in entries.
	if err := e.codec.Take(text, entries); err != nil {
		return err
	}
	// A final newline that the editor has added does not count as a change.
	if bytes.Equal(edits.WithoutNewline(text, d.old), d.old) {
		return errUnchanged
	}
	return e.write(ctx, entries)
}

// refusesTypos reports whether a typo that breaks a JSON object or array stops the write. It does
// for a single value, unless the line vouches for the text.
func (e *edit) refusesTypos() bool {
	isOverridden := e.force || e.s.Settings.IsLenient
	return e.isSingleValue() && !isOverridden
}

// A draft describes the temporary file that the editor opens.
type draft struct {
	file string

	// old is the text of the stored values. layout converts between that form and the form that the
	// editor shows, which may be indented.
	old    []byte
	layout edits.Layout
}

func (e *edit) newDraft(dir string, old []byte) draft {
	// Editors choose their syntax highlighting by the extension.
	name := "value.txt"
	if !e.isSingleValue() || format.IsJSON(old) {
		name = "value.json"
	}
	return draft{file: ospath.Join(dir, name), old: old, layout: edits.NewLayout(old, e.widthToIndent())}
}

// editedText returns the content of the file. ok is false if it is unchanged or cannot be read.
func (d draft) editedText() (text []byte, ok bool) {
	text, err := os.ReadFile(d.file)
	return text, err == nil && !bytes.Equal(text, d.layout.Shown)
}

// recoveryFile returns a file that the editor has left beside the draft. If they lose their
// terminal, vim and nano keep the unsaved text in such a file.
func (d draft) recoveryFile() (path string, ok bool) {
	dir := ospath.Dir(d.file)
	files, _ := os.ReadDir(dir)
	for _, f := range files {
		if f.Name() != filepath.Base(d.file) {
			return ospath.Join(dir, f.Name()), true
		}
	}
	return "", false
}

// widthToIndent returns the width above which a compact JSON value is indented for the editor.
// Outside the prompt nothing is indented, because $EDITOR may be a sed command that depends on the
// stored bytes.
func (e *edit) widthToIndent() int {
	const neverIndent = 0
	if e.s.IsTyped() && e.isSingleValue() {
		return e.s.Options().Width
	}
	return neverIndent
}
