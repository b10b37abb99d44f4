package session

import (
	"context"
	"io/fs"
	"os"
	"strings"

	"kvsh/cmd/internal/datafile"
	"kvsh/cmd/internal/dbconn"
)

// A Host gives a dbconn.Conn what it needs from the session.
type Host struct{ *Session }

func (h Host) Key() (key dbconn.OpenKey, anyTable bool) {
	set := &h.Settings
	return dbconn.OpenKey{
		Path:       h.Path(),
		ReadOnly:   set.ReadOnly,
		Wait:       set.EngineWait(),
		Author:     h.Author(),
		Background: h.Serving,
		Archive:    set.Archive,
		Table:      datafile.Options{Fields: strings.Join(set.QueriedFields, datafile.FieldSeparator), Use: set.TableUse},
	}, !h.dependsOnQuery
}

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
	store, err := h.OpenStore(key, want)
	if err == nil {
		h.openedFile = file
	}
	return store, err
}

// RereadChangedFile makes the next command open the database again if it is a data file or a
// snapshot that has changed. A transaction keeps the state in which it began.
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

func (h Host) Previewer(ctx context.Context) func(dbconn.Changes) error {
	p := h.previewIfWatched()
	if p == nil || ctx.Value(noPreviewKey{}) != nil {
		return nil
	}
	return func(each dbconn.Changes) error { return p.showChanges(ctx, each) }
}

func (h Host) HoldSignals() {
	if h.Signals != nil {
		h.Signals.Hold()
	}
}
