package manifest

import (
	"errors"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/vfs"
)

func TestCreateNeverOverwrites(t *testing.T) {
	dir := vfs.At(vfs.OS, t.TempDir())
	fresh := func() *Manifest { return &Manifest{Ident: NewIdentity(time.Now()), Generation: 1, HistoryFrom: 1} }
	first := fresh()
	if err := Create(dir, first, vfs.BootID{}); err != nil {
		t.Fatal(err)
	}
	if err := Create(dir, fresh(), vfs.BootID{}); !errors.Is(err, engine.ErrExists) {
		t.Errorf("second Create: %v", err)
	}
	if now, err := Read(dir); err != nil || now.Ident.ID != first.Ident.ID {
		t.Errorf("the manifest has changed: %v", err)
	}
}
