package local

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"kvsh/engine"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/repair"
)

// If a database was copied with hard links, a write to one of the two does not change the other,
// even if the DB was opened before the copy.
func TestLinkedCopy(t *testing.T) {
	for _, first := range []string{"original", "copy"} {
		dir := fixture.Dir(t)
		original, linked := filepath.Join(dir, "a.kv"), filepath.Join(dir, "b.kv")
		db := openTest(t, original, Options{})
		set := func(db *DB, value string) {
			fixture.Update(t, db, func(ctx context.Context, tx engine.Tx) error { return tx.Set("k", []byte(value)) })
		}
		set(db, "both")
		err := filepath.WalkDir(original, func(path string, e fs.DirEntry, err error) error {
			name, _ := filepath.Rel(original, path)
			if err != nil || e.IsDir() {
				return os.MkdirAll(filepath.Join(linked, name), 0o700)
			}
			return os.Link(path, filepath.Join(linked, name))
		})
		if err != nil {
			t.Fatal(err)
		}
		other := openTest(t, linked, Options{MustExist: true})
		want, unchanged := fixture.DumpState(t, other, engine.Newest), other
		if first == "original" {
			set(db, "of the original")
		} else {
			set(other, "of the copy")
			unchanged = db
		}
		for _, db := range []*DB{unchanged, openTest(t, unchanged.path, Options{MustExist: true})} {
			if got := fixture.DumpState(t, db, engine.Newest); got != want {
				t.Errorf("after a write to the %s the other reads as\n%s\nwant\n%s", first, got, want)
			}
		}
		set(unchanged, "also written")
		for _, dir := range []string{original, linked} {
			if r, err := repair.Check(t.Context(), nil, dir, true); err != nil || r.Verdict != repair.VerdictClean || r.Rev != 2 {
				t.Errorf("Check(%s) = %+v, %v", dir, r, err)
			}
		}
	}
}

// A clone has the state and the history of its original. A write to one of the two does not change
// the other, and their backups have different sources.
func TestClone(t *testing.T) {
	dir := fixture.Dir(t)
	original, clone := filepath.Join(dir, "a.kv"), filepath.Join(dir, "b.kv")
	db := openTest(t, original, Options{})
	set := func(db *DB, value string) {
		fixture.Update(t, db, func(ctx context.Context, tx engine.Tx) error { return tx.Set("k", []byte(value)) })
	}
	set(db, "1")
	if err := db.Compact(t.Context(), CompactOptions{}); err != nil {
		t.Fatal(err)
	}
	set(db, "2")
	if err := db.Clone(t.Context(), clone); err != nil {
		t.Fatal(err)
	}
	other := openTest(t, clone, Options{MustExist: true})
	for rev := engine.Rev(1); rev <= 2; rev++ {
		if got, want := fixture.DumpState(t, other, rev), fixture.DumpState(t, db, rev); got != want {
			t.Errorf("revision %d of the clone is\n%s\nwant\n%s", rev, got, want)
		}
	}
	set(db, "of the original")
	set(other, "of the clone")
	if fixture.DumpState(t, db, engine.Newest) == fixture.DumpState(t, other, engine.Newest) {
		t.Error("a write to one changed the other")
	}
	if db.Source() == other.Source() {
		t.Errorf("both have the source %s", db.Source())
	}
	for _, dir := range []string{original, clone} {
		if r, err := repair.Check(t.Context(), nil, dir, true); err != nil || r.Verdict != repair.VerdictClean || r.Rev != 3 {
			t.Errorf("Check(%s) = %+v, %v", dir, r, err)
		}
	}
}

// A DB that was opened on an empty directory can be cloned once any DB has created the database.
func TestCloneBeforeFirstRead(t *testing.T) {
	path, to := fixture.Dir(t), filepath.Join(fixture.Dir(t), "b.kv")
	db := openTest(t, path, Options{})
	if err := db.Clone(t.Context(), to); !errors.Is(err, engine.ErrNoDatabase) {
		t.Errorf("Clone() of an empty directory = %v, want %v", err, engine.ErrNoDatabase)
	}

	fixture.Update(t, openTest(t, path, Options{}), fixture.SetKey("a"))
	if err := db.Clone(t.Context(), to); err != nil {
		t.Fatal(err)
	}
	if _, err := engine.Get(t.Context(), openTest(t, to, Options{}), "a"); err != nil {
		t.Errorf("Get() in the clone = %v, want the key", err)
	}
}
