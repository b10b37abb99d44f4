package vfs

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"kvsh/scripts/testenv"

	"golang.org/x/sys/unix"
)

// The holder is found even while other locks come and go, which moves its line in /proc/locks.
func TestLockHolderBesideOtherLocks(t *testing.T) {
	t.Run("one page", func(t *testing.T) { findHolderAmong(t, 30) })
	t.Run("several pages", func(t *testing.T) { findHolderAmong(t, 120) })
}

// needListedLock skips the test unless the kernel lists the lock of f under the device and inode that stat reports.
// Btrfs, for example, does not.
func needListedLock(t *testing.T, f *os.File) {
	t.Helper()
	var st unix.Stat_t
	if err := unix.Fstat(int(f.Fd()), &st); err != nil {
		t.Fatal(err)
	}
	listing, _ := os.ReadFile(fmt.Sprint("/proc/self/fdinfo/", f.Fd()))
	lock := fmt.Sprintf(" %d %02x:%02x:%d ", os.Getpid(), unix.Major(st.Dev), unix.Minor(st.Dev), st.Ino)
	if !strings.Contains(string(listing), lock) {
		t.Skip("/proc does not name the holders of locks in TMPDIR")
	}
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
	needListedLock(t, held)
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
	for range testenv.SizeFor(t, 3, 100) {
		if pid, _ := LockHolder(info); pid != os.Getpid() {
			t.Fatalf("LockHolder() = %d, want %d", pid, os.Getpid())
		}
	}
}
