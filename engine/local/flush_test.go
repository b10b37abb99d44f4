package local

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/setting"
)

// openScript opens a database without fsync and commits n small transactions.
func openScript(t *testing.T, dir string, n int, background bool) *DB {
	t.Helper()
	db := openTest(t, dir, Options{Background: background, Settings: []Setting{{Name: setting.Fsync, Value: setting.Never}}})
	for i := range n {
		if err := engine.Set(t.Context(), db, fmt.Sprint("k", i), []byte("v")); err != nil {
			t.Fatal(err)
		}
	}
	return db
}

// Close flushes a long tail, but not a short one, and only if the DB has written.
func TestCloseFlushesLongTail(t *testing.T) {
	for _, c := range []struct {
		commits int
		flushed engine.Rev
	}{{longTailRecords, 0}, {longTailRecords + 1, longTailRecords + 1}} {
		dir := filepath.Join(t.TempDir(), "t.kv")
		writer := openScript(t, dir, c.commits, false)
		reader := openTest(t, dir, Options{})
		flushedRev(t, reader)
		if err := reader.Close(); err != nil {
			t.Fatal(err)
		}
		if got := flushedRev(t, writer); got != 0 {
			t.Errorf("%d commits: flushed up to revision %d before the writer's Close, want 0", c.commits, got)
		}
		if err := writer.Close(); err != nil {
			t.Fatal(err)
		}
		db := openTest(t, dir, Options{})
		if got := flushedRev(t, db); got != c.flushed {
			t.Errorf("%d commits: flushed up to revision %d after Close, want %d", c.commits, got, c.flushed)
		}
		if state, _, err := fixture.Dump(db, engine.Newest); err != nil || len(state) != c.commits {
			t.Errorf("%d commits: %d keys after Close, %v", c.commits, len(state), err)
		}
	}
}

// A flush that Close cannot do is no error, and it does not bring back a database that was deleted.
func TestCloseAfterRemoval(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "t.kv")
	db := openScript(t, dir, longTailRecords+1, false)
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	if err := db.Close(); err != nil {
		t.Errorf("Close = %v, want nil", err)
	}
	if _, err := os.Stat(dir); !os.IsNotExist(err) {
		t.Errorf("Stat after Close = %v, want no directory", err)
	}
}

// With Options.Background, a long tail is flushed without another call.
func TestDBFlushesInBackground(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "t.kv")
	db := openScript(t, dir, longTailRecords+1, true)
	poll := time.NewTicker(10 * time.Millisecond)
	defer poll.Stop()
	deadline := time.Now().Add(3 * time.Minute)
	for flushedRev(t, db) != longTailRecords+1 {
		if now := <-poll.C; now.After(deadline) {
			t.Fatal("the tail was not flushed")
		}
	}
}

// The manifest that Open has read must not hide what another process does before the first read.
func TestFirstReadAfterCompaction(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "t.kv")
	writer := openScript(t, dir, 3, false)
	reader := openTest(t, dir, Options{})
	fixture.MustUpdate(t, writer, set(10, 15, 10))
	keep := time.Duration(0)
	if err := writer.Compact(t.Context(), CompactOptions{Keep: &keep}); err != nil {
		t.Fatal(err)
	}
	if state, _, err := fixture.Dump(reader, engine.Newest); err != nil || len(state) != 8 {
		t.Errorf("the first read finds %d keys, %v, want 8", len(state), err)
	}
	if got := reader.base.Man.Flushed.Rev; got != 4 {
		t.Errorf("the first read uses the tables of revision %d, want 4", got)
	}
}
