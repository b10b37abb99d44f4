package manifest

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/vfs"
)

// If a directory is replaced while somebody waits for its lock, the lock of the old one is not enough.
func TestLockOfReplacedDirectory(t *testing.T) {
	name := filepath.Join(t.TempDir(), "log")
	var first, waiting, second DirLock
	take := func(l *DirLock, wait time.Duration) error {
		return l.Take(t.Context(), vfs.OS, name, time.Now().Add(wait))
	}
	if err := errors.Join(os.Mkdir(name, 0o700), take(&first, 0)); err != nil {
		t.Fatal(err)
	}
	if err := take(&waiting, 0); !errors.Is(err, engine.ErrBusy) { // it keeps the old directory open
		t.Fatalf("the second lock = %v, want ErrBusy", err)
	}
	if err := errors.Join(os.Rename(name, name+".old"), os.Mkdir(name, 0o700), take(&second, 0)); err != nil {
		t.Fatal(err)
	}
	first.Close()
	if err := take(&waiting, 0); !errors.Is(err, engine.ErrBusy) {
		t.Errorf("a lock of the old directory = %v, want ErrBusy, because the new one is locked", err)
	}
	second.Close()
	if err := take(&waiting, 0); err != nil {
		t.Error(err)
	}
	waiting.Close()
}
