package session

import (
	"context"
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
	return h.OpenStore(key, want)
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
