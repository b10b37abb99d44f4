package vfs

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"testing"
)

func TestUnlinkedIsReadableButInNoDirectory(t *testing.T) {
	dir := t.TempDir()
	u, err := WriteUnlinked(dir, "notes.kvs", func(w io.Writer) error {
		if entries, err := os.ReadDir(dir); err != nil || len(entries) > 0 {
			t.Errorf("ReadDir() before the first write = %v, %v, want no entries", entries, err)
		}
		_, err := io.WriteString(w, "content")
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if got, err := ReadFrom(OS, u.Path, 0); string(got) != "content" || err != nil {
		t.Errorf("ReadFrom() = %q, %v, want content", got, err)
	}
	if info, err := OS.Stat(u.Path); err != nil || info.Size() != 7 {
		t.Errorf("Stat() = %v, %v, want 7 bytes", info, err)
	}
	if err := u.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := OS.Open(u.Path); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("Open() after Close = %v, want ErrNotExist", err)
	}
}
