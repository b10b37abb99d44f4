package backups

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/local"
)

// An uploadedDB is a DB whose snapshots are taken away as soon as they have their name.
type uploadedDB struct{ *local.DB }

func (db uploadedDB) Snapshot(ctx context.Context, path string) (backup.Info, error) {
	saved, err := db.DB.Snapshot(ctx, path)
	if err != nil {
		return saved, err
	}
	return saved, os.Remove(path)
}

func TestJobReportsUploadedSnapshot(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a.kv")
	db, err := local.Open(path, local.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if err := engine.Set(t.Context(), db, "k", nil); err != nil {
		t.Fatal(err)
	}
	saved, _, err := Job{DB: uploadedDB{db}, Path: path, Dir: t.TempDir()}.Run(t.Context())
	if err != nil || saved.Rev != 1 || saved.Size == 0 {
		t.Errorf("Run = revision %d, %d bytes, %v, want revision 1 and its size", saved.Rev, saved.Size, err)
	}
}
