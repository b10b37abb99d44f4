package local

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"kvsh/engine"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/table"
	"kvsh/engine/vfs"
)

// Maintenance removes temporary files left by dead writers, but keeps those that are still in use.
func TestOnlyAbandonedFilesAreRemoved(t *testing.T) {
	path := filepath.Join(fixture.Dir(t), "a.kv")
	db := mustOpen(t, path, Options{})
	defer db.Close()
	writeAndCompact := func() {
		t.Helper()
		if err := errors.Join(engine.Set(t.Context(), db, "a", nil), db.Compact(t.Context(), CompactOptions{})); err != nil {
			t.Fatal(err)
		}
	}
	writeAndCompact()

	inUse, abandoned := filepath.Join(path, table.Dir, "0000000000000001.tmp"), filepath.Join(path, table.Dir, "0000000000000002.tmp")
	w, err := table.NewWriter(vfs.OS, inUse, table.Options{Kind: table.KindFlush})
	if err != nil {
		t.Fatal(err)
	}
	defer w.Abort()
	if err := os.WriteFile(abandoned, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	writeAndCompact()

	if _, err := os.Stat(inUse); err != nil {
		t.Errorf("Stat of the file in use = %v, want nil", err)
	}
	if _, err := os.Stat(abandoned); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("Stat of the abandoned file = %v, want %v", err, fs.ErrNotExist)
	}
}
