package repair_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/local"
	"kvsh/engine/repair"
	"kvsh/engine/vfs"
)

// Half a record is a torn tail only if no writer holds the lock: otherwise it is being appended.
func TestAppendOfLiveWriterIsNoTornTail(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "a.kv")
	db, err := local.Open(dir, local.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if err := engine.Set(t.Context(), db, "k", []byte("v")); err != nil {
		t.Fatal(err)
	}
	unlock, err := manifest.LockWriters(t.Context(), vfs.At(vfs.OS, dir), 0)
	if err != nil {
		t.Fatal(err)
	}
	segment := filepath.Join(dir, log.Dir, log.SegmentName(1))
	data, err := os.ReadFile(segment)
	if err == nil {
		err = os.WriteFile(segment, append(data, data[:len(data)/2]...), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	if found, err := repair.Remnants(t.Context(), nil, dir); err != nil || len(found) != 0 {
		t.Errorf("Remnants beside a writer = %+v, %v, want none", found, err)
	}
	if found, err := repair.AllRemnants(t.Context(), nil, dir, -1); !errors.Is(err, engine.ErrBusy) {
		t.Errorf("AllRemnants beside a writer = %+v, %v, want ErrBusy", found, err)
	}
	unlock()
	found, err := repair.Remnants(t.Context(), nil, dir)
	if err != nil || len(found) != 1 || found[0].Kind != repair.TornTail || found[0].Offset != int64(len(data)) {
		t.Errorf("Remnants after the writer has gone = %+v, %v, want a torn tail at %d", found, err, len(data))
	}
}
