package local

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"kvsh/engine"
	"kvsh/engine/log"
	"kvsh/engine/manifest"
)

// Even if the path leads elsewhere by the time of the first write, no data is overwritten there.
func TestCreateInspectsTheDirectoryThatItHolds(t *testing.T) {
	for _, hasManifest := range []bool{true, false} {
		occupied := filepath.Join(t.TempDir(), "t.kv")
		if err := engine.Set(t.Context(), openTest(t, occupied, Options{}), "k", nil); err != nil {
			t.Fatal(err)
		}
		if !hasManifest {
			if err := errors.Join(os.Remove(occupied+"/"+manifest.File), os.Remove(occupied+"/"+manifest.CopyFile)); err != nil {
				t.Fatal(err)
			}
		}

		db := openTest(t, filepath.Join(t.TempDir(), "new.kv"), Options{})
		db.path = occupied // db.dir still finds no database.
		if err := db.create(t.Context()); err == nil {
			t.Error("create = nil, want an error")
		}
		if records, err := os.ReadFile(filepath.Join(occupied, log.Dir, log.SegmentName(1))); len(records) == 0 {
			t.Errorf("create has emptied the log (with a manifest: %v, error: %v)", hasManifest, err)
		}
	}
}
