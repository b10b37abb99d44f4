package userfile

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"kvsh/scripts/testenv"
)

func replaceWithNothing(t *testing.T, name string) {
	t.Helper()
	if err := Replace(t.Context(), name, func(io.Writer) error { return nil }); err != nil {
		t.Fatal(err)
	}
}

func TestReplaceKeepsGroup(t *testing.T) {
	t.Chdir(t.TempDir())
	replaceWithNothing(t, "out")
	groups, _ := os.Getgroups()
	groups = append(groups, 1) // root can choose any group
	i := slices.IndexFunc(groups, func(g int) bool { return g != os.Getegid() && os.Chown("out", -1, g) == nil })
	if i < 0 {
		t.Skip("needs a second group")
	}
	if err := os.Chmod("out", 0o640); err != nil {
		t.Fatal(err)
	}
	replaceWithNothing(t, "out")
	info, err := os.Stat("out")
	if err != nil {
		t.Fatal(err)
	}
	if group := int(info.Sys().(*syscall.Stat_t).Gid); group != groups[i] || info.Mode() != 0o640 {
		t.Errorf("the file has group %d and mode %o, want %d and 640", group, info.Mode(), groups[i])
	}
}

func TestReplaceKeepsACL(t *testing.T) {
	setfacl, getfacl := testenv.Need(t, "setfacl"), testenv.Need(t, "getfacl")
	for _, c := range []struct{ ofFile, ofDir, want string }{
		{"u:2:r,g::-", "", "user::rw- user:2:r-- group::--- mask::r-- other::---"},
		{"g::r", "u:1:r,g::r", "user::rw- group::r-- other::---"},
		{"u:2:-,u:300:r", "u:1:r,u:2:r,g:5:r", "user::rw- user:2:--- user:300:r-- group::--- mask::r-- other::---"},
	} {
		t.Chdir(t.TempDir())
		replaceWithNothing(t, "out")
		out, err := exec.Command(setfacl, "-m", c.ofFile, "out").CombinedOutput()
		if err == nil && c.ofDir != "" {
			out, err = exec.Command(setfacl, "-d", "-m", c.ofDir, ".").CombinedOutput()
		}
		if err != nil {
			t.Skipf("no ACLs on this file system: %s", out)
		}
		replaceWithNothing(t, "out")
		out, err = exec.Command(getfacl, "-cn", "out").Output()
		if got := strings.Join(strings.Fields(string(out)), " "); got != c.want || err != nil {
			t.Errorf("with %q on the file and %q on its directory, the ACL is %q, %v, want %q", c.ofFile, c.ofDir, got, err, c.want)
		}
	}
}

// writeThroughLink calls Replace on a new link in dir, and returns what file holds afterwards.
func writeThroughLink(t *testing.T, dir, target, file string) string {
	t.Helper()
	link := filepath.Join(dir, "link")
	if err := errors.Join(os.WriteFile(file, []byte("old "), 0o600), os.Symlink(target, link)); err != nil {
		t.Fatal(err)
	}
	err := Replace(t.Context(), link, func(w io.Writer) error {
		_, err := io.WriteString(w, "new")
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func TestReplaceAppendsThroughLinkToDescriptor(t *testing.T) {
	dir := t.TempDir()
	log, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	got := writeThroughLink(t, dir, fmt.Sprintf("/dev/fd/%d", log.Fd()), log.Name())
	if want := "old new"; got != want {
		t.Errorf("the open file has %q, want %q", got, want)
	}
}

func TestReplaceFollowsLinkInSharedMemory(t *testing.T) {
	dir, err := os.MkdirTemp("/dev/shm", "kvsh")
	if err != nil {
		t.Skip(err)
	}
	defer os.RemoveAll(dir)
	got := writeThroughLink(t, dir, "file", filepath.Join(dir, "file"))
	if want := "new"; got != want {
		t.Errorf("the file has %q, want %q", got, want)
	}
}
