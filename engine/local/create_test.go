package local

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
)

// onLockWait is a context that calls a function when a writer checks it before it takes a lock.
type onLockWait struct {
	context.Context
	call func()
}

func (c onLockWait) Err() error {
	c.call()
	return c.Context.Err()
}

// Even if the path leads elsewhere during the first write, no data is overwritten there.
func TestCreateInspectsTheDirectoryThatItHolds(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux can hold a directory")
	}
	for _, hasManifest := range []bool{true, false} {
		occupied := filepath.Join(t.TempDir(), "t.kv")
		if err := engine.Set(t.Context(), openTest(t, occupied, Options{}), "k", nil); err != nil {
			t.Fatal(err)
		}
		if !hasManifest {
			if err := errors.Join(os.Remove(occupied+"/"+manifest.File), os.Remove(occupied+"/"+manifest.CopyFile)); err != nil {
				t.Fatal(err)
			}
		}

		// The link leads to the occupied directory only until create has opened that.
		empty, link := t.TempDir(), filepath.Join(t.TempDir(), "new.kv")
		pointTo := func(dir string) {
			_ = os.Remove(link) // It does not exist at first.
			if err := os.Symlink(dir, link); err != nil {
				t.Fatal(err)
			}
		}
		pointTo(empty)
		db := openTest(t, link, Options{})
		pointTo(occupied)
		if err := db.create(onLockWait{t.Context(), func() { pointTo(empty) }}); err == nil {
			t.Error("create = nil, want an error")
		}
		if records, err := os.ReadFile(filepath.Join(occupied, log.Dir, log.SegmentName(1))); len(records) == 0 {
			t.Errorf("create has emptied the log (with a manifest: %v, error: %v)", hasManifest, err)
		}
	}
}
