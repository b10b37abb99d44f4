package manifest

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// createWithMode creates a file that is closed at the end of the test.
func createWithMode(t *testing.T, path string, mode fs.FileMode) (*os.File, fs.FileInfo) {
	t.Helper()
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	if err := f.Chmod(mode); err != nil {
		t.Fatal(err)
	}
	info, err := f.Stat()
	if err != nil {
		t.Fatal(err)
	}
	return f, info
}

// inForeignGroup describes a file as belonging to a group of which the process is no member.
type inForeignGroup struct{ fs.FileInfo }

func (inForeignGroup) Sys() any { return &syscall.Stat_t{Gid: 54321} }

// If the group of the old file cannot be kept, the new group gets no more than all other users.
func TestKeepAccess(t *testing.T) {
	for _, test := range []struct{ old, withoutGroup fs.FileMode }{
		{0o600, 0o600}, {0o640, 0o600}, {0o664, 0o644}, {0o666, 0o666}, {0o604, 0o604}, {0o753, 0o713},
	} {
		dir := t.TempDir()
		oldPath := filepath.Join(dir, "old")
		_, old := createWithMode(t, oldPath, test.old)
		check := func(name string, old fs.FileInfo, want fs.FileMode) {
			f, _ := createWithMode(t, filepath.Join(dir, name), 0o600)
			if err := KeepAccess(f, old, oldPath); err != nil {
				t.Fatal(err)
			}
			info, err := f.Stat()
			if err != nil {
				t.Fatal(err)
			}
			if info.Mode() != want {
				t.Errorf("%s: KeepAccess(%v) gives %v, want %v", name, test.old, info.Mode(), want)
			}
		}

		check("same group", old, test.old)
		if os.Geteuid() != 0 { // Root can set any group.
			check("foreign group", inForeignGroup{old}, test.withoutGroup)
		}
	}
}
