package vfs

import (
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"

	"kvsh/scripts/testenv"
)

// The holder is found even while other locks come and go, which moves its line in /proc/locks.
func TestLockHolderBesideOtherLocks(t *testing.T) {
	testenv.Slow(t)
	t.Run("one page", func(t *testing.T) { findHolderAmong(t, 30) })
	t.Run("several pages", func(t *testing.T) { findHolderAmong(t, 120) })
}

func findHolderAmong(t *testing.T, locks int) {
	dir := t.TempDir()
	files := make([]*os.File, locks)
	for i := range files {
		f, err := os.Create(filepath.Join(dir, fmt.Sprint(i)))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { f.Close() })
		files[i] = f
	}
	held, others := files[0], files[1:]
	if err := syscall.Flock(int(held.Fd()), syscall.LOCK_EX); err != nil {
		t.Fatal(err)
	}
	info, err := held.Stat()
	if err != nil {
		t.Fatal(err)
	}
	if pid, _ := LockHolder(info); pid == 0 {
		t.Skip("/proc/locks does not name the holders of locks in TMPDIR")
	}
	var churn sync.WaitGroup
	t.Cleanup(churn.Wait)
	churn.Go(func() {
		for t.Context().Err() == nil {
			for _, how := range []int{syscall.LOCK_EX, syscall.LOCK_UN} {
				for _, f := range others {
					_ = syscall.Flock(int(f.Fd()), how) // A failure only makes the test easier.
				}
			}
		}
	})
	for range 100 {
		if pid, _ := LockHolder(info); pid != os.Getpid() {
			t.Fatalf("LockHolder() = %d, want %d", pid, os.Getpid())
		}
	}
}
