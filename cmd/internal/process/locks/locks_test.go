package locks

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/local"
	"kvsh/engine/lockfile"
	"kvsh/engine/remote"
)

func newSet(t *testing.T) Set {
	t.Helper()
	path := filepath.Join(t.TempDir(), "t.kv")
	if err := local.Create(t.Context(), path, local.Options{}); err != nil {
		t.Fatal(err)
	}
	return Set{Path: path, Note: func(string) {}}
}

func mustHold(t *testing.T, s Set, name string) *Held {
	t.Helper()
	lock, err := s.Hold(t.Context(), name, 0)
	if err != nil {
		t.Fatalf("Hold(%q): %v", name, err)
	}
	t.Cleanup(lock.Release)
	return lock
}

func TestHoldExcludesUntilRelease(t *testing.T) {
	s := newSet(t)
	lock := mustHold(t, s, "a")
	mustHold(t, s, "b")
	if _, err := s.Hold(t.Context(), "a", 0); !errors.Is(err, engine.ErrBusy) {
		t.Errorf("Hold of a held lock = %v, want %v", err, engine.ErrBusy)
	}
	if holder, err := s.Holder(t.Context(), "a"); holder == "" || err != nil {
		t.Errorf("Holder of a held lock = %q, %v, want a holder", holder, err)
	}
	lock.Release()
	if holder, err := s.Holder(t.Context(), "a"); holder != "" || err != nil {
		t.Errorf("Holder of a released lock = %q, %v, want none", holder, err)
	}
	mustHold(t, s, "a")
}

func TestRemoveFreeSparesHeldAndOtherLocks(t *testing.T) {
	s := newSet(t)
	mustHold(t, s, ".job-held")
	mustHold(t, s, ".job-free").Release()
	mustHold(t, s, "other").Release()
	s.RemoveFree(".job-")
	files, err := os.ReadDir(filepath.Join(s.Path, manifest.LocksDir))
	var names []string
	for _, f := range files {
		names = append(names, f.Name())
	}
	if want := []string{".job-held", "other"}; err != nil || !slices.Equal(names, want) {
		t.Errorf("lock files = %q, %v, want %q", names, err, want)
	}
}

// A leaseServer grants every lock, after it has called waiting.
type leaseServer struct {
	remote.Locker // for the methods that Hold does not call
	engine.Store
	waiting  func()
	released bool
}

func (s *leaseServer) Lock(ctx context.Context, _ string, _ time.Duration) (context.Context, func(), error) {
	s.waiting()
	return ctx, func() { s.released = true }, nil
}

func (s *leaseServer) LockHolder(context.Context, string) (string, error) { return "", nil }

// A program may take long to stop after Ctrl-C, and its lease must be renewed in the meantime.
func TestLeaseOutlivesTheContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	lock, err := Set{Server: &leaseServer{waiting: func() {}}}.Hold(ctx, "a", 0)
	if err != nil {
		t.Fatal(err)
	}
	cancel()
	if err := lock.Lost(); err != nil {
		t.Errorf("Lost() = %v, want nil", err)
	}
}

func TestLeaseGrantedTooLateIsReleased(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	server := &leaseServer{waiting: cancel}
	_, err := Set{Server: server}.Hold(ctx, "a", 0)
	if !errors.Is(err, context.Canceled) || !server.released {
		t.Errorf("Hold = %v, released = %v, want %v and true", err, server.released, context.Canceled)
	}
}

// Workers of different releases must agree on the lock of a job. The digest is from printf 'a\0b' | sha256sum.
func TestDigestIsStable(t *testing.T) {
	if got, want := Digest("a", "b"), "59b271ae1bbcb1d31d41929817f4b16f"; got != want {
		t.Errorf("Digest(a, b) = %s, want %s", got, want)
	}
}

func TestHolderNamesTheProgram(t *testing.T) {
	s := newSet(t)
	lockfile.SetHolder(mustHold(t, s, "a").File, os.Getpid(), "backup")
	want := fmt.Sprintf("process %d (backup) for ", os.Getpid())
	if holder, err := s.Holder(t.Context(), "a"); !strings.HasPrefix(holder, want) || err != nil {
		t.Errorf("Holder() = %q, %v, want %q and a duration", holder, err, want)
	}
}
