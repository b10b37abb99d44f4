package local

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/repair"
	"kvsh/engine/vfs"
)

// People rename, copy and replace the files of a database while programs have it open.

// If somebody replaces log/ with a copy, the lock of the old folder keeps nobody out. So a writer that
// has used the old one takes the lock of the new one.
func TestLockOfReplacedLog(t *testing.T) {
	dir := filepath.Join(fixture.Dir(t), "a.kv")
	db, other := openTest(t, dir, Options{Wait: -1}), openTest(t, dir, Options{})
	if err := errors.Join(fixture.Set(t.Context(), db, "a"), fixture.Set(t.Context(), other, "b")); err != nil {
		t.Fatal(err)
	}
	folder := filepath.Join(dir, log.Dir)
	if err := errors.Join(os.Rename(folder, folder+".old"), os.CopyFS(folder, os.DirFS(folder+".old")), os.RemoveAll(folder+".old")); err != nil {
		t.Fatal(err)
	}
	err := other.Update(t.Context(), func(tx engine.Tx) error {
		if err := fixture.Set(t.Context(), db, "c"); !errors.Is(err, engine.ErrBusy) {
			t.Errorf("Update while another DB writes = %v, want ErrBusy", err)
		}
		return tx.Set("d", nil)
	})
	if err := errors.Join(err, fixture.Set(t.Context(), db, "e")); err != nil {
		t.Fatal(err)
	}
	if state, _, err := fixture.Dump(openTest(t, dir, Options{}), engine.Newest); err != nil || len(state) != 4 {
		t.Errorf("the database has %v, %v, want a, b, d and e", state, err)
	}
}

// A copy with hard links stays as it was, although the original is written to, and the other way
// round. Writers of both may be open all the time.
func TestHardLinkedCopy(t *testing.T) {
	parent := fixture.Dir(t)
	paths := []string{filepath.Join(parent, "a.kv"), filepath.Join(parent, "b.kv")}
	dbs := []*DB{openTest(t, paths[0], Options{})}
	if err := fixture.Set(t.Context(), dbs[0], "first"); err != nil {
		t.Fatal(err)
	}
	link := func(names ...string) {
		t.Helper()
		for _, name := range names {
			from := filepath.Join(paths[0], name)
			err := filepath.Walk(from, func(path string, info os.FileInfo, err error) error {
				target := filepath.Join(paths[1], path[len(paths[0]):])
				if err != nil || info.IsDir() {
					return errors.Join(err, os.MkdirAll(target, 0o700))
				}
				return os.Link(path, target)
			})
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	// cp links one file after the other, so a write can come between.
	if err := os.Mkdir(paths[1], 0o700); err != nil {
		t.Fatal(err)
	}
	link("MARK")
	if err := fixture.Set(t.Context(), dbs[0], "meanwhile"); err != nil {
		t.Fatal(err)
	}
	link("MANIFEST", "MANIFEST.copy", "history", "log", "tables")
	want := [2]map[string]bool{{"first": true, "meanwhile": true}, {"first": true, "meanwhile": true}}
	for i := range 6 {
		if i == 1 {
			dbs = append(dbs, openTest(t, paths[1], Options{}))
		}
		side := i % len(dbs)
		key := string(rune('a' + i))
		if err := fixture.Set(t.Context(), dbs[side], key); err != nil {
			t.Fatal(err)
		}
		want[side][key] = true
	}
	for side, path := range paths {
		state, _, err := fixture.Dump(openTest(t, path, Options{}), engine.Newest)
		if err != nil {
			t.Fatal(err)
		}
		for ikey := range state {
			if !want[side][ikey[1:]] {
				t.Errorf("%s has the key %q of the other database", path, ikey[1:])
			}
		}
		if len(state) < len(want[side])-1 { // the copy may lack the write during cp
			t.Errorf("%s has %v, want %v", path, state, want[side])
		}
		if report, err := repair.Check(t.Context(), nil, path, true); err != nil || report.Verdict != repair.VerdictClean {
			t.Errorf("Check of %s = %+v, %v", path, report, err)
		}
	}
}

// A transaction that has read one state is not committed to another one that somebody has put in its
// place, whatever the revisions of both are.
func TestCommitToAnotherState(t *testing.T) {
	for _, later := range []int{0, 1, 2, 3} { // how many commits the state that is put back has after the first
		for _, way := range []string{"copied over", "renamed"} {
			dir := filepath.Join(fixture.Dir(t), "a.kv")
			db := openTest(t, dir, Options{})
			if err := fixture.Set(t.Context(), db, "first"); err != nil {
				t.Fatal(err)
			}
			copied := dir + ".copy"
			if err := os.CopyFS(copied, os.DirFS(dir)); err != nil {
				t.Fatal(err)
			}
			other := mustOpen(t, copied, Options{})
			for i := range later { // only the first one changes what the transaction reads
				if err := engine.Set(t.Context(), other, []string{"k", "x", "x"}[i], []byte("other")); err != nil {
					t.Fatal(err)
				}
			}
			if err := errors.Join(other.Close(), engine.Set(t.Context(), db, "k", []byte("here")), fixture.Set(t.Context(), db, "last")); err != nil {
				t.Fatal(err)
			}
			tx, err := db.Begin(t.Context())
			if err == nil {
				_, err = tx.Get("k")
			}
			if err == nil {
				err = tx.Set("seen", []byte("here"))
			}
			if err != nil {
				t.Fatal(err)
			}
			if way == "renamed" {
				err = errors.Join(os.Rename(dir, dir+".old"), os.Rename(copied, dir))
			} else {
				err = writeTree(vfs.OS, dir, fixture.ReadImage(t, copied))
			}
			if err != nil {
				t.Fatal(err)
			}
			if err := tx.Commit(t.Context()); !errors.Is(err, engine.ErrConflict) || errors.Is(err, engine.ErrReplaced) != (way == "renamed") {
				t.Errorf("%s, %d commits later: Commit = %v, want ErrConflict, and ErrReplaced if it was renamed", way, later, err)
			}
			db.markChecked = time.Time{} // as after a millisecond
			if _, _, err := fixture.Dump(db, engine.Newest); way == "copied over" && err != nil {
				t.Errorf("%s, %d commits later: View = %v", way, later, err)
			}
			state, _, err := fixture.Dump(openTest(t, dir, Options{}), engine.Newest)
			if _, ok := state[fixture.UserKey("seen")]; ok || err != nil {
				t.Errorf("%s, %d commits later: the database has %v, %v, want no key that was set before", way, later, state, err)
			}
		}
	}
}
