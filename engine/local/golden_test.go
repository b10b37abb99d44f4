package local

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/vfs"
)

// goldenDir is a database of format 1 with every kind of file: flushed, merged and ingested tables,
// segments in log/ and history/, and a file in quarantine/. Every later version must open it.
// golden.txt beside it has its contents.
const goldenDir = "testdata/golden-v1"

// goldenParityDir has the same contents, with parity in its tables and in MARK.
const goldenParityDir = "testdata/golden-parity"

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
		if err := os.RemoveAll(goldenParityDir); err != nil {
			t.Fatal(err)
		}
		fixture.MakeGolden(t, goldenParityDir)
	}
	for _, from := range []string{goldenDir, goldenParityDir} {
		t.Run(filepath.Base(from), func(t *testing.T) { testGolden(t, from) })
	}
}

// Compact gives old tables parity, even if it has nothing else to do.
func TestCompactAddsParity(t *testing.T) {
	dir := vfs.At(vfs.OS, filepath.Join(t.TempDir(), "old.kv"))
	db := openTest(t, dir.Path(), Options{})
	fixture.Update(t, db, fixture.SetKey("k"))
	compact := func() *manifest.Manifest {
		if err := db.Compact(t.Context(), CompactOptions{Keep: new(time.Duration(0))}); err != nil {
			t.Fatal(err)
		}
		man, err := manifest.Read(dir)
		if err != nil {
			t.Fatal(err)
		}
		return man
	}
	open := func(line manifest.TableLine) *table.Table {
		opened, err := table.Open(dir, table.FileName(line.Ref.ID), "table", line.As)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(opened.Release)
		return opened
	}

	// Replace the only table with one that has the same versions, but no parity.
	line := compact().Tables[0]
	current := open(line)
	o := table.Options{ID: line.Ref.ID + 1, Database: current.Info.Database, Kind: table.KindMerge, NoParity: true}
	w, err := table.NewWriter(dir, table.FileName(o.ID), o)
	if err != nil {
		t.Fatal(err)
	}
	defer w.Abort()
	added := table.Each(t.Context(), current.Iter(table.Query{}), w.Add)
	info, err := w.Finish()
	if err := errors.Join(added, err); err != nil {
		t.Fatal(err)
	}
	err = db.changeManifest(t.Context(), func(next *manifest.Manifest) error {
		next.Tables = []manifest.TableLine{manifest.LineOf(&info, line.Run)}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}

	if after := compact().Tables; len(after) != 1 || !open(after[0]).Info.HasParity() {
		t.Errorf("the tables after Compact are %+v, want one with parity", after)
	}
}

func testGolden(t *testing.T, from string) {
	dir := filepath.Join(t.TempDir(), "golden.kv")
	fixture.CopyTree(t, dir, from)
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
	want, err := os.ReadFile(goldenDir + ".txt")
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
