package userfile

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
)

// An export goes to the directory that was there when it began, also if its owner puts
// a link to another one in its place.
func TestExportStaysInItsDirectory(t *testing.T) {
	top := t.TempDir()
	dir, moved, other := filepath.Join(top, "dir"), filepath.Join(top, "moved"), filepath.Join(top, "other")
	if err := errors.Join(os.Mkdir(dir, 0o700), os.Mkdir(other, 0o700)); err != nil {
		t.Fatal(err)
	}
	err := Replace(t.Context(), filepath.Join(dir, "out"), func(w io.Writer) error {
		_, err := io.WriteString(w, "data")
		return errors.Join(err, os.Rename(dir, moved), os.Symlink(other, dir))
	})
	if err != nil {
		t.Fatal(err)
	}
	if data, err := os.ReadFile(filepath.Join(moved, "out")); string(data) != "data" {
		t.Errorf("the file has %q, %v, want the data", data, err)
	}
	if entries, err := os.ReadDir(other); err != nil || len(entries) > 0 {
		t.Errorf("the directory that the link names has %v, %v, want nothing", entries, err)
	}
}
