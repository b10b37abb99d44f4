package backups

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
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

// A blockingDB puts a full directory in the place of a snapshot that the job has already listed.
// Not even root can delete that like a file.
type blockingDB struct {
	*local.DB
	snapshot string
}

func (db blockingDB) Follows(ctx context.Context, rev engine.Rev, stamp engine.Stamp) error {
	_ = os.Remove(db.snapshot) // fails from the second call on
	return errors.Join(os.MkdirAll(filepath.Join(db.snapshot, "inner"), 0o700), db.DB.Follows(ctx, rev, stamp))
}

func TestJobSavesDespiteUndeletableSnapshot(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a.kv")
	db, err := local.Open(path, local.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	job := Job{DB: db, Path: path, Dir: t.TempDir()}
	writeAndSave := func() (backup.Info, error) {
		if err := engine.Set(t.Context(), db, "k", nil); err != nil {
			t.Fatal(err)
		}
		saved, _, err := job.Run(t.Context())
		return saved, err
	}
	var old []string
	for range 4 {
		saved, err := writeAndSave()
		if err != nil {
			t.Fatal(err)
		}
		old = append(old, saved.Path)
	}
	job.DB = blockingDB{db, old[1]}
	job.Keep, _ = ParseKeep("1")
	saved, err := writeAndSave()
	if err == nil || !strings.Contains(err.Error(), "was saved") || !strings.Contains(err.Error(), old[1]) {
		t.Errorf("Run = %v, want an error that names %s and says that the backup was saved", err, old[1])
	}
	left, _ := filepath.Glob(filepath.Join(job.Dir, "*"+Suffix))
	if want := []string{old[1], saved.Path}; !slices.Equal(left, want) || saved.Rev != 5 {
		t.Errorf("Run saves revision %d and leaves %q, want 5 and %q", saved.Rev, left, want)
	}
}
