package local

import (
	"context"
	"errors"
	"path/filepath"
	"testing"
	"testing/synctest"

	"kvsh/engine"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/setting"
	"kvsh/engine/vfs"
)

// longScript is the number of commits that make the shortest long tail.
const longScript = longTailRecords + 1

// wantIdleFlush lets db be idle, and checks up to which revision the log is flushed afterwards.
func wantIdleFlush(t *testing.T, db *DB, want engine.Rev, when string) {
	t.Helper()
	if err := db.Idle(t.Context()); err != nil {
		t.Errorf("%s: Idle = %v", when, err)
	}
	if got := flushedRev(t, db); got != want {
		t.Errorf("%s: flushed up to revision %d, want %d", when, got, want)
	}
}

func TestIdleFlushNeedsOwnLongTail(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "t.kv")
	writer := openScript(t, dir, longScript-1, false)
	wantIdleFlush(t, writer, 0, "with a short tail")
	fixture.MustUpdate(t, writer, set(0, 1, 1))
	wantIdleFlush(t, openTest(t, dir, Options{}), 0, "in a reader")
	wantIdleFlush(t, writer, longScript, "with a long tail")
}

func TestIdleFlushDoesNoHarm(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "t.kv")
	writer, other := openScript(t, dir, longScript, false), openTest(t, dir, Options{})
	keep := func(value string) {
		if err := other.SetSetting(t.Context(), setting.Keep, value); err != nil {
			t.Fatal(err)
		}
	}
	keep("0s")
	wantIdleFlush(t, writer, 0, "without history")
	keep("1d")
	if volume := vfs.VolumeOf(dir); volume.FreeKnown {
		writer.opts.sizes.mergeStep = 4 * volume.Free
		wantIdleFlush(t, writer, 0, "on a nearly full disk")
		writer.opts.sizes = defaultSizes
	}
	wantIdleFlush(t, writer, longScript, "with history and room")
}

func TestIdleFlushLeavesShortTailOfOthers(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "t.kv")
	writer, other := openScript(t, dir, longScript, false), openTest(t, dir, Options{})
	fixture.MustUpdate(t, other, set(0, 1, 1)) // A first commit flushes a long tail.
	fixture.MustUpdate(t, other, set(0, 1, 2))
	wantIdleFlush(t, writer, longScript+1, "after the flush of another process")
}

func TestCloseMakesUpForIdleFlush(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "t.kv")
	writer, other := openScript(t, dir, longScript, false), openTest(t, dir, Options{})
	unlock, err := other.lockTables(t.Context(), 0)
	if err != nil {
		t.Fatal(err)
	}
	wantIdleFlush(t, writer, 0, "beside a merge")
	unlock()
	if err := writer.Close(); err != nil {
		t.Fatal(err)
	}
	if got := flushedRev(t, other); got != longScript {
		t.Errorf("flushed up to revision %d after Close, want %d", got, longScript)
	}
}

// A deferred fsync holds commitMu while it waits for the write lock of another process.
func TestIdleFlushStopsWaitingForCommitMu(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := openTest(t, filepath.Join(t.TempDir(), "t.kv"), Options{})
		db.commitMu.Lock()
		defer db.commitMu.Unlock()
		ctx, interrupt := context.WithCancel(t.Context())
		result := make(chan error)
		go func() { result <- db.Idle(ctx) }()
		synctest.Wait()
		interrupt()
		if err := <-result; !errors.Is(err, context.Canceled) {
			t.Errorf("Idle = %v, want %v", err, context.Canceled)
		}
	})
}
