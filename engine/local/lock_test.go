package local

import (
	"context"
	"errors"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/setting"
	"kvsh/engine/vfs"
)

// If something that is not a transaction uses the lock between two transactions of a commit group, such as
// the sync of fsync=interval, the commit group keeps the lock.
func TestLockStaysWithTheGroup(t *testing.T) {
	ctx, dir := t.Context(), filepath.Join(fixture.Dir(t), "a.kv")
	db := openTest(t, dir, Options{})
	if err := errors.Join(fixture.Set(ctx, db, "a"), db.SetSetting(ctx, setting.Fsync, setting.Interval)); err != nil {
		t.Fatal(err)
	}
	other := openTest(t, dir, Options{MustExist: true, Wait: -1})
	begun, done := make(chan struct{}), make(chan error)
	go func() {
		err := db.Update(ctx, func(tx engine.Tx) error {
			close(begun)
			for db.waiting.Load() < 2 {
				time.Sleep(time.Millisecond)
			}
			return tx.Set("b", nil)
		})
		done <- err
	}()
	<-begun
	go func() { done <- db.withWriteLock(ctx, db.fsyncDeferredCommits) }()
	for db.waiting.Load() < 1 {
		time.Sleep(time.Millisecond)
	}
	err := db.Update(ctx, func(tx engine.Tx) error {
		if err := fixture.Set(ctx, other, "c"); !errors.Is(err, engine.ErrBusy) {
			t.Errorf("another DB writes in the middle of a commit group: %v", err)
		}
		return tx.Set("d", nil)
	})
	if err := errors.Join(err, <-done, <-done); err != nil {
		t.Fatal(err)
	}
	if err := fixture.Set(ctx, other, "c"); err != nil {
		t.Error(err)
	}
}

// A writer stops waiting for the lock when its context ends, or after Options.Wait. It does not
// block later writers.
func TestLockWaitEnds(t *testing.T) {
	ctx, dir := t.Context(), filepath.Join(fixture.Dir(t), "a.kv")
	o := Options{Wait: time.Hour}
	db, other := openTest(t, dir, o), openTest(t, dir, o)
	if err := fixture.Set(ctx, db, "a"); err != nil {
		t.Fatal(err)
	}
	err := db.Update(ctx, func(tx engine.Tx) error {
		short, cancel := context.WithTimeout(ctx, 10*time.Millisecond)
		defer cancel()
		for _, db := range []*DB{db, other} {
			if err := fixture.Set(short, db, "b"); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("Update with a context that ends = %v", err)
			}
		}
		var busy *engine.BusyError
		db.opts.Wait, other.opts.Wait = time.Millisecond, time.Millisecond
		if err := fixture.Set(ctx, other, "c"); !errors.As(err, &busy) {
			t.Errorf("Update with a Wait that ends = %v", err)
		} else if pid, _ := manifest.CurrentWriter(dir); busy.Pid != pid {
			t.Errorf("the lock belongs to process %d, want %d", busy.Pid, pid)
		}
		if err := fixture.Set(ctx, db, "c"); !errors.Is(err, engine.ErrBusy) {
			t.Errorf("Update within Update = %v, want ErrBusy", err)
		}
		return tx.Set("d", nil)
	})
	db.opts.Wait, other.opts.Wait = time.Hour, time.Hour
	if err = errors.Join(err, fixture.Set(ctx, db, "e"), fixture.Set(ctx, other, "f")); err != nil {
		t.Fatal(err)
	}
	if state, _, err := fixture.Dump(db, engine.Newest); err != nil || len(state) != 4 {
		t.Errorf("keys = %v, %v, want a, d, e and f", state, err)
	}
}

// However many writers stop waiting, only one goroutine still waits for the lock, and it takes the
// lock from nobody.
func TestLockOneWaiter(t *testing.T) {
	dir := fixture.Dir(t)
	var holder, waiter manifest.DirLock
	defer holder.Close()
	defer waiter.Close()
	if err := holder.Take(t.Context(), vfs.OS, dir, time.Now()); err != nil {
		t.Fatal(err)
	}
	before := runtime.NumGoroutine()
	for range 50 {
		if err := waiter.Take(t.Context(), vfs.OS, dir, time.Now().Add(time.Microsecond)); err != engine.ErrBusy {
			t.Fatalf("take of a lock that another one has = %v, want ErrBusy", err)
		}
	}
	if n := runtime.NumGoroutine() - before; n > 10 {
		t.Errorf("%d goroutines wait for the lock, want 1", n)
	}
	holder.Release()
	for _, l := range []*manifest.DirLock{&holder, &waiter} {
		if err := l.Take(t.Context(), vfs.OS, dir, time.Now().Add(time.Minute)); err != nil {
			t.Fatalf("take of a free lock = %v", err)
		}
		l.Release()
	}
}

// The sync of fsync=interval is tried again if another process has the lock.
func TestSyncDueWhileLocked(t *testing.T) {
	ctx, dir := t.Context(), filepath.Join(fixture.Dir(t), "a.kv")
	db := openTest(t, dir, Options{Wait: -1})
	if err := errors.Join(fixture.Set(ctx, db, "a"), db.SetSetting(ctx, setting.Fsync, setting.Interval), fixture.Set(ctx, db, "b")); err != nil {
		t.Fatal(err)
	}
	db.writer.fsyncTimer.Stop()
	unlock, err := manifest.LockWriters(ctx, vfs.At(vfs.OS, dir), 0)
	if err != nil {
		t.Fatal(err)
	}
	db.onFsyncTimer()
	unlock()
	if db.writer.fsyncTimer == nil || !db.writer.fsyncTimer.Stop() {
		t.Error("the sync is not tried again")
	}
	if db.onFsyncTimer(); db.writer.hasDeferredFsync {
		t.Error("the log is not synced")
	}
}

// SetLockWait holds for a commit and for the creation of the database, and only until it is undone.
func TestSetLockWait(t *testing.T) {
	ctx, dir := t.Context(), t.TempDir()
	db := openTest(t, dir, Options{Wait: time.Hour})
	for _, write := range []string{"the first write", "a later write"} {
		unlock, err := manifest.LockWriters(ctx, vfs.At(vfs.OS, dir), time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		hang := time.AfterFunc(time.Minute, unlock)

		restore := db.SetLockWait(0)
		if err := fixture.Set(ctx, db, "a"); !errors.Is(err, engine.ErrBusy) || !hang.Stop() {
			t.Fatalf("%s beside a writer = %v, want ErrBusy at once", write, err)
		}
		restore()
		if got := db.lockWait(); got != time.Hour {
			t.Errorf("lockWait() = %v after restore, want an hour", got)
		}

		unlock()
		if err := fixture.Set(ctx, db, "a"); err != nil {
			t.Fatal(err)
		}
	}
}
