package manifest

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"kvsh/engine/vfs"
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

// A fixedGroupFile is a file whose group cannot be changed.
type fixedGroupFile struct {
	vfs.File
	system *os.File
}

func (fixedGroupFile) Chown(_, _ int) error           { return fs.ErrPermission }
func (f fixedGroupFile) Chmod(mode fs.FileMode) error { return f.system.Chmod(mode) }
func (f fixedGroupFile) Fd() uintptr                  { return f.system.Fd() }

// If a new file cannot get the group of MANIFEST, its own group gets no access.
func TestShareWithoutGroup(t *testing.T) {
	for _, test := range []struct {
		model, want   fs.FileMode
		locksOutGroup bool
	}{
		{0o600, 0o600, false}, {0o640, 0o600, true}, {0o666, 0o604, false},
	} {
		dir := t.TempDir()
		_, model := createWithMode(t, filepath.Join(dir, File), test.model)
		f, _ := createWithMode(t, filepath.Join(dir, "new"), 0o600)
		stat := func(string) (fs.FileInfo, error) { return inForeignGroup{model}, nil }

		locksOutGroup := Share(fixedGroupFile{vfs.NewFile(f), f}, dir, stat)
		info, err := f.Stat()
		if err != nil {
			t.Fatal(err)
		}
		if locksOutGroup != test.locksOutGroup || info.Mode() != test.want {
			t.Errorf("Share(%v) = %t and gives %v, want %t and %v", test.model, locksOutGroup, info.Mode(), test.locksOutGroup, test.want)
		}
	}
}
