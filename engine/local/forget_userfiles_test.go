package local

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

func TestValuesGoIfAUserFileCannotMove(t *testing.T) {
	old := filepath.Join(t.TempDir(), "old.kv")
	if err := engine.Set(t.Context(), openTest(t, old, Options{}), "k", nil); err != nil {
		t.Fatal(err)
	}
	mine := filepath.Join(old, "log", "app.log")
	if err := os.WriteFile(mine, nil, 0o600); err != nil {
		t.Fatal(err)
	}

	withoutLog := vfs.At(vfs.OS, t.TempDir())
	err := moveUserFilesInFolders(vfs.OS, vfs.At(vfs.OS, old), withoutLog)
	if !errors.Is(err, errUserFilesLeft) || !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("moveUserFilesInFolders = %v, want %v with its cause", err, errUserFilesLeft)
	}
	if left, _ := filepath.Glob(old + "/log/*"); !slices.Equal(left, []string{mine}) {
		t.Errorf("log/ has %v, want only %s", left, mine)
	}
}

func TestForgetKeepsFilesNamedLikeOwnerProbes(t *testing.T) {
	path := t.TempDir()
	if err := engine.Set(t.Context(), openTest(t, path, Options{}), "k", nil); err != nil {
		t.Fatal(err)
	}
	names := []string{".owner-ada", ".owner-contacts"}
	for _, name := range names {
		if err := os.WriteFile(filepath.Join(path, name), []byte("mine"), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	if err := Forget(t.Context(), path, "", []string{"k"}, Options{}); err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if _, err := os.Stat(filepath.Join(path, name)); err != nil {
			t.Errorf("after Forget: %v", err)
		}
	}
}
