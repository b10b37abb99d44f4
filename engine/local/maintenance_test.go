package local

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/vfs"
	"kvsh/scripts/search"
)

// The tail is flushed even if a segment of history/ is damaged.
func TestFlushBesideDamagedHistory(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "t.kv")
	o := Options{sizes: sizes{segment: 300, flush: 2000, mergeStep: 4000, loadMemory: 1 << 20, smallLoad: 1 << 10, minHistory: 1}}
	db := openTest(t, dir, o)
	write := func(n int) {
		t.Helper()
		for i := range n {
			fixture.Update(t, db, func(ctx context.Context, tx engine.Tx) error { return tx.Set(fmt.Sprint(i%3), make([]byte, 40)) })
		}
	}
	write(100)
	firsts, _, err := log.ListSegments(vfs.OS, filepath.Join(dir, log.HistoryDir))
	if err != nil || len(firsts) == 0 {
		t.Fatalf("history has %d segments, %v, want some", len(firsts), err)
	}
	path := filepath.Join(dir, log.HistoryDir, log.SegmentName(firsts[0]))
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for i := range data {
		data[i] ^= 0xff
	}
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	before := flushedRev(t, db)
	db.opts.Notice = func(s string) { t.Errorf("notice: %s", s) }
	write(100)
	if after := flushedRev(t, db); after <= before {
		t.Errorf("flushed up to revision %d after 100 more commits, was %d before, want more", after, before)
	}

	told := ""
	db.opts.Notice = func(s string) { told = s }
	if err := os.Rename(filepath.Join(dir, "tables"), dir+"-tables"); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "tables"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if write(100); !strings.HasPrefix(told, "written; ") {
		t.Errorf("a write that cannot be flushed tells %q, want that it is written", told)
	}
}

// The first commit of a DB flushes a shorter tail than later ones. Each command of a script opens a
// DB and reads the complete tail, so it must be short.
func TestFirstCommitFlushesEarlier(t *testing.T) {
	const flush, first, record = 64 << 10, 8 << 10, 1 << 10
	dir := filepath.Join(t.TempDir(), "t.kv")
	o := Options{sizes: sizes{segment: 2 << 10, flush: flush, longTail: first, mergeStep: 1 << 20, loadMemory: 1 << 20, smallLoad: 1 << 10, minHistory: 1 << 20}}
	set := func(db *DB) {
		fixture.Update(t, db, func(ctx context.Context, tx engine.Tx) error { return tx.Set("k", make([]byte, record)) })
	}
	longLived := openTest(t, dir, o)
	for range 2 * first / record {
		set(longLived)
	}
	if flushed := flushedRev(t, longLived); flushed != 0 {
		t.Fatalf("a DB with %d KiB in its tail flushed up to revision %d, want none before %d KiB", 2*first>>10, flushed, flush>>10)
	}
	for n := range 3 * first / record {
		db := openTest(t, dir, o)
		set(db)
		if flushed, last := flushedRev(t, db), db.writer.mark.Pos.Rev; last-flushed > first/record {
			t.Fatalf("%d records in the tail after %d handles with one commit each, want at most %d", last-flushed, n+1, first/record)
		}
		db.Close()
	}
}

// smallSteps makes a flush due after each call of commitAndCancel.
var smallSteps = sizes{segment: 2 << 10, flush: 1 << 10, mergeStep: 1 << 20, loadMemory: 1 << 20, smallLoad: 1 << 10, minHistory: 1 << 20}

// commitAndCancel writes a key with a context that ends between the commit and its maintenance.
func commitAndCancel(t *testing.T, db *DB, key string) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	err := db.Update(ctx, func(tx engine.Tx) error {
		tx.OnCommit(func(engine.Rev) { cancel() })
		return tx.Set(key, make([]byte, 2*smallSteps.flush))
	})
	if err != nil {
		t.Errorf("Update of %s = %v, want nil", key, err)
	}
}

// After one interruption, Close does not wait for the maintenance. After two, it does.
func TestSecondInterruptionIsHandedOver(t *testing.T) {
	for commits, want := range map[int]engine.Rev{1: 0, 2: 2} {
		dir := filepath.Join(t.TempDir(), "t.kv")
		db := openTest(t, dir, Options{sizes: smallSteps})
		for i := range commits {
			commitAndCancel(t, db, fmt.Sprint(i))
		}
		if err := db.Close(); err != nil {
			t.Fatal(err)
		}
		if got := flushedRev(t, openTest(t, dir, Options{})); got != want {
			t.Errorf("%d interruptions: flushed up to revision %d after Close, want %d", commits, got, want)
		}
	}
}

// Tables are written and merged, and no write is lost, even if no commit ever gets the time for maintenance.
func TestMaintenanceOutlivesDeadlines(t *testing.T) {
	const rounds, writers = 12, 4
	random := search.Rand(t)
	dir := filepath.Join(t.TempDir(), "t.kv")
	db := openTest(t, dir, Options{sizes: smallSteps, Settings: []Setting{{Name: "fsync", Value: "never"}}})
	commitAndCancel(t, db, "first")
	for range rounds {
		before := flushedRev(t, db)
		var writing sync.WaitGroup
		for range writers {
			first, second := fmt.Sprint(random.Uint64()), fmt.Sprint(random.Uint64())
			writing.Go(func() {
				commitAndCancel(t, db, first)
				commitAndCancel(t, db, second)
			})
		}
		writing.Wait()
		db.calls.Wait()
		if after := flushedRev(t, db); after <= before {
			t.Fatalf("flushed up to revision %d, and to %d before, want progress", after, before)
		}
	}
	base, _, err := db.reload()
	if err != nil {
		t.Fatal(err)
	}
	defer base.Release()
	if got := len(base.Man.Tables); got >= rounds {
		t.Errorf("%d tables after %d rounds, want them merged", got, rounds)
	}
	if state, _, err := fixture.Dump(db, engine.Newest); err != nil || len(state) != 1+2*rounds*writers {
		t.Errorf("%d keys, %v, want %d", len(state), err, 1+2*rounds*writers)
	}
}

// If maintenance fails in the background, the next commit says so.
func TestHandedOverFailureIsReported(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "t.kv")
	told := ""
	db := openTest(t, dir, Options{sizes: smallSteps, Notice: func(text string) { told = text }})
	commitAndCancel(t, db, "a")
	tables := filepath.Join(dir, "tables")
	if err := os.RemoveAll(tables); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(tables, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	commitAndCancel(t, db, "b")
	db.calls.Wait()
	commitAndCancel(t, db, "c")
	if !strings.HasPrefix(told, "written; ") {
		t.Errorf("the last notice is %q, want that the flush failed", told)
	}
}

func flushedRev(t *testing.T, db *DB) engine.Rev {
	t.Helper()
	b, _, err := db.reload()
	if err != nil {
		t.Fatal(err)
	}
	defer b.Release()
	return b.Man.Flushed.Rev
}

// mergeOneStep does one step of a merge. more is false if there was nothing to merge.
func (db *DB) mergeOneStep(ctx context.Context, size int64) (more bool, err error) {
	cost, err := db.mergeStep(ctx, size)
	return cost > 0, err
}
