package local

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/internal/fixture"
)

// goldenDir is a database of format 1 with every kind of file: flushed, merged and ingested tables,
// segments in log/ and history/, and a file in quarantine/. Every later version must open it.
// golden.txt beside it has its contents.
const goldenDir = "testdata/golden-v1"

func openTest(t testing.TB, dir string, o Options) *DB {
	t.Helper()
	db := mustOpen(t, dir, o)
	t.Cleanup(func() { db.Close() })
	return db
}

// A database of format 1 reads as it did when it was written, at every revision that it keeps. It
// can be written.
func TestGoldenDatabase(t *testing.T) {
	if os.Getenv("KVSH_GOLDEN") != "" {
		if err := os.RemoveAll(goldenDir); err != nil {
			t.Fatal(err)
		}
		fixture.MakeGolden(t, goldenDir)
	}
	dir := filepath.Join(t.TempDir(), "golden.kv")
	fixture.CopyTree(t, dir, goldenDir)
	for _, sub := range []string{log.Dir, log.HistoryDir, table.Dir, manifest.QuarantineDir} {
		if entries, err := os.ReadDir(filepath.Join(dir, sub)); err != nil || len(entries) == 0 {
			t.Errorf("%s of the golden database holds %d files, %v, want some", sub, len(entries), err)
		}
	}
	before := fixture.TreeOf(t, dir)
	now := time.Date(2026, 11, 21, 9, 0, 0, 0, time.UTC)
	o := Options{MustExist: true, Now: func() time.Time { return now }, Notice: func(s string) { t.Errorf("notice: %s", s) }}
	db := openTest(t, dir, o)
	got := fixture.DumpState(t, db, engine.Newest)
	for _, at := range []engine.Rev{40, 80, 81, 82, 83, 120} {
		got += fixture.DumpState(t, db, at)
	}
	golden := goldenDir + ".txt"
	if os.Getenv("KVSH_GOLDEN") != "" {
		if err := os.WriteFile(golden, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Errorf("the golden database reads as\n%s\nwant\n%s", got, want)
	}
	if after := fixture.TreeOf(t, dir); after != before {
		t.Errorf("reading changed the directory from\n%s\nto\n%s", before, after)
	}
	rev := fixture.Update(t, db, func(ctx context.Context, tx engine.Tx) error { return tx.Set("new", []byte("x")) })
	if rev != 163 {
		t.Errorf("the next revision is %d, want 163", rev)
	}
}

// richDir returns fixture.RichDir and the options to open it.
func richDir(t *testing.T) (string, Options) {
	t.Helper()
	dir, now := fixture.RichDir(t)
	return dir, Options{MustExist: true, Now: now}
}
