package session

import (
	"context"
	"io/fs"
	"os"
	"strings"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/importer/datafile"
)

// A Host implements dbconn.Host. Through it, the connection asks the session which database the
// running command wants and how to open it, without knowing about flags or the terminal.
type Host struct{ *Session }

// Key describes the store that the running command wants. The connection reopens its store if the
// key has changed. anyTable lets it ignore a change of key.Table, which matters only for a data
// file whose rows are read differently for different queries.
func (h Host) Key() (key dbconn.OpenKey, anyTable bool) {
	set := &h.Settings
	return dbconn.OpenKey{
		Path:       h.Path(),
		ReadOnly:   set.ReadOnly,
		Wait:       set.EngineWait(),
		Author:     h.Author(),
		Background: h.Serving,
		Archive:    set.Archive,
		Table: datafile.Options{
			Fields: strings.Join(set.QueriedFields, datafile.FieldSeparator), Use: set.TableUse, Reading: set.Reading,
		},
		CreatesOnNetwork: set.MayCreate,
	}, !h.dependsOnQuery
}

// Inherited returns the flags with which parent processes protect the session's database.
func (h Host) Inherited() dbconn.Protection { return h.inheritedProtection("") }

// Open opens the store for key. At the prompt, it also records the state of the file for
// RereadChangedFile.
func (h Host) Open(key dbconn.OpenKey, want dbconn.Access) (dbconn.Store, error) {
	if want == dbconn.ToWrite {
		if err := h.MakeParents(); err != nil {
			return nil, err
		}
	}

	// Look at the file before it is read, so that a change during the read is noticed too.
	var file fs.FileInfo
	if h.Origin == FromShell {
		file, _ = os.Stat(key.Path)
	}
	store, header, err := h.OpenStore(key, want)
	if err == nil {
		h.openedFile, h.table = file, openedTable{store, header}
	}
	return store, err
}

// RereadChangedFile closes the store if it is a data file or a snapshot that has changed since it
// was opened, so that the next command opens it again. It does nothing inside a transaction, which
// keeps the state in which it began.
func (s *Session) RereadChangedFile() {
	opened := s.openedFile
	if opened == nil || !opened.Mode().IsRegular() || s.DB.InTx() {
		return
	}
	current, err := os.Stat(s.DB.OpenedAs().Path)
	if err != nil {
		return // A file that was deleted stays readable, as in any other program.
	}

	isModified := current.Size() != opened.Size() || !current.ModTime().Equal(opened.ModTime())
	if isModified || !os.SameFile(current, opened) {
		_ = s.DB.CloseStore() // It is read-only.
	}
}

// Previewer returns the function that shows the changes of a dry run. It returns nil if no person
// is watching, or if ctx comes from WithoutPreview.
func (h Host) Previewer(ctx context.Context) func(dbconn.Changes) error {
	p := h.previewIfWatched()
	if p == nil || ctx.Value(noPreviewKey{}) != nil {
		return nil
	}
	return func(each dbconn.Changes) error { return p.showChanges(ctx, each) }
}

// HoldSignals keeps a signal from ending the process during the commit that follows.
func (h Host) HoldSignals() {
	if h.Signals != nil {
		h.Signals.Hold()
	}
}
