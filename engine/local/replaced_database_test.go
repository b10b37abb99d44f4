package local

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/disk/table"
	"kvsh/engine/history"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/vfs"
)

// These tests replace, rename or restore the files of a database while a DB has it open.

// A reader notices if an older copy of the database is copied over it, and then sees the new
// commits.
func TestReaderAfterCopyBack(t *testing.T) {
	dir := filepath.Join(fixture.Dir(t), "a.kv")
	set := func(value string) {
		t.Helper()
		db := openTest(t, dir, Options{})
		fixture.Update(t, db, func(ctx context.Context, tx engine.Tx) error { return tx.Set("k", []byte(value)) })
		db.Close()
	}
	set("good")
	saved := fixture.ReadImage(t, dir)
	for range 3 {
		set("bad")
	}
	reader := openTest(t, dir, Options{ReadOnly: true})
	want := func(value string) {
		t.Helper()
		if state, _, err := fixture.Dump(reader, engine.Newest); err != nil || state[fixture.UserKey("k")].Value != value {
			t.Errorf("an open reader has %v, %v, want %q", state, err, value)
		}
	}
	want("bad")
	want("bad") // by now, the reader has mapped MARK
	for name, b := range saved {
		if b != nil {
			if err := os.WriteFile(filepath.Join(dir, name), b, 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	want("good")
	for range 3 { // commit as many revisions as before, with other values
		set("new")
		want("new")
	}
}

// A DB can still read if an older state is copied back and compacted again. Then MANIFEST has the
// generation that the DB knows, but lists other tables.
func TestReaderAfterSecondCompact(t *testing.T) {
	dir := filepath.Join(fixture.Dir(t), "a.kv")
	reader, other := openTest(t, dir, Options{}), openTest(t, dir, Options{})
	fixture.Update(t, reader, func(ctx context.Context, tx engine.Tx) error { return tx.Set("k", []byte("v")) })
	saved := fixture.ReadImage(t, dir)
	compact := func(db *DB) {
		t.Helper()
		if err := db.Compact(t.Context(), CompactOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	compact(reader)
	copyBack(t, dir, saved)
	compact(other)
	if state, _, err := fixture.Dump(reader, engine.Newest); err != nil || state[fixture.UserKey("k")].Value != "v" {
		t.Errorf("an open DB reads %v, %v, want k = v", state, err)
	}
}

// copyBack replaces the present files with those of an image.
func copyBack(t *testing.T, dir string, saved fixture.Image) {
	t.Helper()
	for name := range fixture.ReadImage(t, dir) {
		if _, ok := saved[name]; !ok {
			if err := os.Remove(filepath.Join(dir, name)); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := writeTree(vfs.OS, dir, saved); err != nil {
		t.Fatal(err)
	}
}

// After an older state was copied back, a writer does not use what it remembers of the newer one,
// even if others have committed as many transactions since then.
func TestWriterAfterCopyBack(t *testing.T) {
	dir := filepath.Join(fixture.Dir(t), "a.kv")
	writer, other := openTest(t, dir, Options{}), openTest(t, dir, Options{})
	set := func(db *DB, key, value string) {
		t.Helper()
		fixture.Update(t, db, func(ctx context.Context, tx engine.Tx) error { return tx.Set(key, []byte(value)) })
	}
	want := func(value string) {
		t.Helper()
		if state, _, err := fixture.Dump(writer, engine.Newest); err != nil || state[fixture.UserKey("k")].Value != value {
			t.Errorf("an open DB reads %v, %v, want k = %s", state, err, value)
		}
	}
	set(writer, "k", "old")
	saved := fixture.ReadImage(t, dir)
	set(writer, "k", "gone")
	want("gone")
	copyBack(t, dir, saved)
	set(other, "k", "new")
	set(writer, "another", "")
	want("new")
}

// Open creates nothing. If the first commit could not create the database, Open returns an error.
func TestOpenMissing(t *testing.T) {
	dir := t.TempDir()
	for _, c := range []struct {
		name string
		o    Options
		want error
	}{
		{"a.kv", Options{}, nil},
		{"a.kv", Options{MustExist: true}, engine.ErrNoDatabase},
		{"a.kv", Options{ReadOnly: true}, engine.ErrNoDatabase},
		{"none/a.kv", Options{}, fs.ErrNotExist},
	} {
		db, err := Open(filepath.Join(dir, c.name), c.o)
		if !errors.Is(err, c.want) {
			t.Errorf("Open(%s) = %v, want %v", c.name, err, c.want)
		}
		if err == nil {
			db.Close()
		}
		if left, _ := os.ReadDir(dir); len(left) > 0 {
			t.Errorf("Open(%s) created %s", c.name, left[0])
		}
	}
}

// No database is created in the directory of another one, where it would be lost together with the
// other one.
func TestCreateInDatabase(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a.kv")
	if err := Create(t.Context(), path, Options{}); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"b.kv", "quarantine", "tables/b.kv"} {
		if err := Create(t.Context(), filepath.Join(path, name), Options{}); !errors.Is(err, engine.ErrExists) {
			t.Errorf("Create of a.kv/%s = %v, want ErrExists", name, err)
		}
	}
}

// No database is created in a directory to which another database is still being copied.
func TestCreateOverIncompleteCopy(t *testing.T) {
	dir := filepath.Join(fixture.Dir(t), "a.kv")
	db := openTest(t, dir, Options{})
	fixture.Update(t, db, func(ctx context.Context, tx engine.Tx) error { return tx.Set("k", nil) })
	if err := db.Compact(t.Context(), CompactOptions{}); err != nil {
		t.Fatal(err)
	}
	db.Close()
	img := fixture.ReadImage(t, dir)
	for name := range img {
		if filepath.Dir(name) != table.Dir {
			delete(img, name)
		}
	}
	img.Write(t, dir)
	if _, err := Open(dir, Options{}); !errors.Is(err, engine.ErrDamaged) {
		t.Errorf("Open of a directory with tables only = %v, want ErrDamaged", err)
	}
}

// Undo works if the DB was opened before the database existed, and others have written to it since
// then.
func TestUndoOnEarlyHandle(t *testing.T) {
	dir := filepath.Join(fixture.Dir(t), "a.kv")
	early, db := openTest(t, dir, Options{}), openTest(t, dir, Options{})
	for _, value := range []string{"old", "new"} {
		fixture.Update(t, db, func(ctx context.Context, tx engine.Tx) error { return tx.Set("k", []byte(value)) })
	}
	if _, err := history.Undo(t.Context(), early, history.UndoOptions{}); err != nil {
		t.Fatal(err)
	}
	if state, _, err := fixture.Dump(db, engine.Newest); err != nil || state[fixture.UserKey("k")].Value != "old" {
		t.Errorf("after Undo k is %v, %v, want the old value", state, err)
	}
}

// A DB never reads or writes a database that has replaced the one it opened, even if that happens
// during a write.
func TestReplacedDirectory(t *testing.T) {
	ctx, tmp := t.Context(), fixture.Dir(t)
	dir, moved := filepath.Join(tmp, "a.kv"), filepath.Join(tmp, "old.kv")
	old, reader := openTest(t, dir, Options{}), openTest(t, dir, Options{})
	if err := fixture.Set(ctx, old, "a"); err != nil {
		t.Fatal(err)
	}
	if _, _, err := fixture.Dump(reader, engine.Newest); err != nil {
		t.Fatal(err)
	}
	replace := func() {
		t.Helper()
		img := fixture.ReadImage(t, dir)
		if err := os.Rename(dir, moved); err != nil {
			t.Fatal(err)
		}
		img.Write(t, dir)
	}
	want := func(path string, keys ...string) {
		t.Helper()
		state, _, err := fixture.Dump(openTest(t, path, Options{ReadOnly: true}), engine.Newest)
		if err != nil || len(state) != len(keys) {
			t.Errorf("%s has %v, %v, want the keys %v", filepath.Base(path), state, err, keys)
		}
		for _, key := range keys {
			if _, ok := state[fixture.UserKey(key)]; !ok {
				t.Errorf("%s lacks %s", filepath.Base(path), key)
			}
		}
	}
	err := old.Update(ctx, func(tx engine.Tx) error {
		replace()
		if err := fixture.Set(ctx, openTest(t, dir, Options{MustExist: true}), "new"); err != nil {
			t.Error(err)
		}
		return tx.Set("old", nil)
	})
	if err != nil && !errors.Is(err, engine.ErrUnknownOutcome) {
		t.Errorf("Update while the directory is replaced = %v", err)
	}
	if err == nil {
		want(moved, "a", "old")
	}
	want(dir, "a", "new")
	if err := fixture.Set(ctx, old, "later"); !errors.Is(err, engine.ErrReplaced) && !errors.Is(err, engine.ErrUnavailable) {
		t.Errorf("Update after the directory was replaced = %v, want ErrReplaced", err)
	}
	reader.markChecked = time.Time{} // as if a second had passed
	if _, _, err := fixture.Dump(reader, engine.Newest); !errors.Is(err, engine.ErrReplaced) {
		t.Errorf("View after the directory was replaced = %v, want ErrReplaced", err)
	}
	want(dir, "a", "new")
}

// If the files of another copy of the database are copied over the open one, calls return
// ErrReplaced.
func TestOtherCopyBackInPlace(t *testing.T) {
	dir := filepath.Join(fixture.Dir(t), "a.kv")
	db := openTest(t, dir, Options{})
	if err := fixture.Set(t.Context(), db, "a"); err != nil {
		t.Fatal(err)
	}
	saved := fixture.ReadImage(t, dir)
	if _, _, err := backup.RestoreInPlace(t.Context(), fixture.Snapshot(t, db).Path, dir, backup.Options{}); err != nil {
		t.Fatal(err)
	}
	reader := openTest(t, dir, Options{ReadOnly: true})
	if _, _, err := fixture.Dump(reader, engine.Newest); err != nil {
		t.Fatal(err)
	}
	for name, b := range saved {
		if b != nil {
			if err := os.WriteFile(filepath.Join(dir, name), b, 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	if _, _, err := fixture.Dump(reader, engine.Newest); !errors.Is(err, engine.ErrReplaced) {
		t.Errorf("View = %v, want ErrReplaced", err)
	}
}

// If the directory of a database was renamed, a write returns ErrReplaced.
func TestWriteAfterRename(t *testing.T) {
	dir := filepath.Join(fixture.Dir(t), "a.kv")
	db := openTest(t, dir, Options{})
	if err := errors.Join(fixture.Set(t.Context(), db, "a"), os.Rename(dir, dir+".away")); err != nil {
		t.Fatal(err)
	}
	if err := fixture.Set(t.Context(), db, "b"); !errors.Is(err, engine.ErrReplaced) {
		t.Errorf("Update = %v, want ErrReplaced", err)
	}
}
