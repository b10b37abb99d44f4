package local

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"kvsh/engine"
	"kvsh/engine/disk/table"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/vfs"
)

// Maintenance and loads remove temporary files left by dead writers, but keep those that are still
// in use.
func TestOnlyAbandonedFilesAreRemoved(t *testing.T) {
	t.Run("compact", func(t *testing.T) { checkRemovalOfAbandoned(t, writeAndCompact) })
	t.Run("load that never commits", func(t *testing.T) {
		checkRemovalOfAbandoned(t, func(t *testing.T, db *DB) {
			failing := func(yield func(engine.Write, error) bool) { yield(engine.Write{}, fs.ErrClosed) }
			if _, err := db.Load(t.Context(), failing, engine.Replace); !errors.Is(err, fs.ErrClosed) {
				t.Fatalf("Load = %v, want %v", err, fs.ErrClosed)
			}
		})
	})
}

func writeAndCompact(t *testing.T, db *DB) {
	t.Helper()
	if err := errors.Join(engine.Set(t.Context(), db, "a", nil), db.Compact(t.Context(), CompactOptions{})); err != nil {
		t.Fatal(err)
	}
}

func checkRemovalOfAbandoned(t *testing.T, cleanUp func(*testing.T, *DB)) {
	path := filepath.Join(fixture.Dir(t), "a.kv")
	db := openTest(t, path, Options{})
	writeAndCompact(t, db)

	inUse, abandoned := filepath.Join(path, table.Dir, "0000000000000001.tmp"), filepath.Join(path, table.Dir, "0000000000000002.tmp")
	w, err := table.NewWriter(vfs.OS, inUse, table.Options{Kind: table.KindFlush})
	if err != nil {
		t.Fatal(err)
	}
	defer w.Abort()
	if err := os.WriteFile(abandoned, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	cleanUp(t, db)

	if _, err := os.Stat(inUse); err != nil {
		t.Errorf("Stat of the file in use = %v, want nil", err)
	}
	if _, err := os.Stat(abandoned); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("Stat of the abandoned file = %v, want %v", err, fs.ErrNotExist)
	}
}
