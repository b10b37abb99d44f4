package repair_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"kvsh/engine/disk/manifest"
	"kvsh/engine/repair"
)

func TestFailedToKeepsUserFiles(t *testing.T) {
	w := newWorld(t)
	w.write("a")
	for _, folder := range []string{manifest.QuarantineDir, manifest.LocksDir} {
		target := t.TempDir()
		file := filepath.Join(target, folder, "notes.txt")
		w.must(os.Mkdir(filepath.Dir(file), 0o700))
		w.must(os.WriteFile(file, []byte("mine"), 0o600))

		_, err := repair.To(t.Context(), w.path, target, repair.Options{From: []string{w.newPath("missing")}})
		if !errors.Is(err, os.ErrNotExist) {
			t.Fatalf("To with a missing source = %v, want ErrNotExist", err)
		}
		_, err = repair.To(t.Context(), w.path, target, repair.Options{})
		w.must(err)
		if _, err := os.Stat(file); err != nil {
			t.Errorf("after a failed repair and another one: %v", err)
		}
	}
}
