package local

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kvsh/engine"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/log"
	"kvsh/engine/vfs"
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
