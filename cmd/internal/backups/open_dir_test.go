package backups

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/local"
)

// If somebody puts a link in the place of the directory while a job runs, the job neither saves nor prunes behind the link.
func TestJobStaysInItsDirectory(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux creates files relative to an open directory")
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	top := t.TempDir()
	path, dir, mirror := filepath.Join(top, "a.kv"), filepath.Join(top, "backups"), filepath.Join(top, "mirror")
	db, err := local.Open(path, local.Options{})
	must(errors.Join(err, os.Mkdir(dir, 0o700)))
	defer db.Close()
	job := Job{DB: db, Path: path, Dir: dir}
	for _, key := range []string{"a", "b"} {
		must(engine.Set(t.Context(), db, key, nil))
		_, _, err := job.Run(t.Context())
		must(err)
	}
	must(engine.Set(t.Context(), db, "c", nil))
	must(os.CopyFS(mirror, os.DirFS(dir)))
	before, _ := filepath.Glob(mirror + "/*")

	// The job first asks the database for the time after it has opened the directory.
	isArmed := false
	job.DB, err = local.Open(path, local.Options{Now: func() time.Time {
		if isArmed {
			isArmed = false
			must(errors.Join(os.Rename(dir, dir+".moved"), os.Symlink(mirror, dir)))
		}
		return time.Now()
	}})
	must(err)
	defer job.DB.(*local.DB).Close()
	job.Keep, err = ParseKeep("1")
	must(err)
	isArmed = true
	_, _, _ = job.Run(t.Context()) // it may fail
	if isArmed {
		t.Fatal("the directory was never replaced")
	}
	if after, _ := filepath.Glob(mirror + "/*"); !slices.Equal(after, before) {
		t.Errorf("the directory behind the link has %q, want %q", after, before)
	}
}
