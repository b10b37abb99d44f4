package snapshotfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"kvsh/engine"
	"kvsh/engine/vfs"
)

// A mountFS is the real file system without RenameExclusive, like FUSE, and with its own Rename.
type mountFS struct {
	vfs.FS
	rename func(from, to string) error
}

func (m mountFS) Rename(from, to string) error { return m.rename(from, to) }

// dirWithTemp returns a directory that has the file temp.
func dirWithTemp(t *testing.T) string {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "temp"), []byte("snapshot"), 0o600); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestMoveNewReplacesNothing(t *testing.T) {
	for kind, fsys := range map[string]vfs.FS{"local": vfs.OS, "mount": mountFS{vfs.OS, os.Rename}} {
		dir := dirWithTemp(t)
		err := errors.Join(os.WriteFile(filepath.Join(dir, "file"), nil, 0o600), os.Symlink("nowhere", filepath.Join(dir, "link")))
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{"file", "link"} {
			if err := moveNew(vfs.At(fsys, dir), "temp", name); !errors.Is(err, engine.ErrExists) {
				t.Errorf("%s: moveNew(%q) = %v, want %v", kind, name, err, engine.ErrExists)
			}
		}
		if err := moveNew(vfs.At(fsys, dir), "temp", "free"); err != nil {
			t.Errorf("%s: moveNew to a free name = %v", kind, err)
		}
		got, _ := fs.Glob(os.DirFS(dir), "*")
		if want := []string{"file", "free", "link"}; !slices.Equal(got, want) {
			t.Errorf("%s: the directory has %q, want %q", kind, got, want)
		}
	}
}

// At the moment of the rename, there is no placeholder, and another save has to wait.
func TestMoveNewOnMount(t *testing.T) {
	rename := func(from, to string) error {
		if _, err := os.Lstat(to); err == nil {
			t.Error("the final name exists before the rename")
		}
		lock, err := vfs.OS.Open(to + ".lock.tmp")
		if err != nil {
			return err
		}
		defer lock.Close()
		if isFree, err := lock.Lock(false); isFree || err != nil {
			t.Errorf("another save's Lock = %t, %v, want false", isFree, err)
		}
		return os.Rename(from, to)
	}
	if err := moveNew(vfs.At(mountFS{vfs.OS, rename}, dirWithTemp(t)), "temp", "a.kvs"); err != nil {
		t.Error(err)
	}
}

func TestMoveNewChecksTheResult(t *testing.T) {
	for _, c := range []struct {
		name     string
		rename   func(from, to string) error
		succeeds bool
	}{
		{"the rename is ignored", func(_, _ string) error { return nil }, false},
		{"the file arrives empty", func(from, to string) error { return errors.Join(os.Rename(from, to), os.Truncate(to, 0)) }, false},
		{"an uploader takes the file", func(from, to string) error { return errors.Join(os.Rename(from, to), os.Remove(to)) }, true},
	} {
		err := moveNew(vfs.At(mountFS{vfs.OS, c.rename}, dirWithTemp(t)), "temp", "a.kvs")
		if (err == nil) != c.succeeds {
			t.Errorf("%s: moveNew = %v, want success: %t", c.name, err, c.succeeds)
		}
	}
}
