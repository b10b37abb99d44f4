//go:build unix

package local

import (
	"bytes"
	"errors"
	"iter"
	"os"
	"path/filepath"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/repair"
	"kvsh/engine/vfs"
	"kvsh/scripts/testenv"
)

// Only the owner of the directory can write to a database. For everybody else, each kind of write
// returns an *engine.OwnerError and changes nothing. Everybody with permission can read.
func TestOnlyTheOwnerWrites(t *testing.T) {
	testenv.NeedRoot(t)
	const somebody = 65534
	ctx := t.Context()
	dir, empty := fixture.Dir(t), fixture.Dir(t)
	db := mustOpen(t, dir, Options{})
	defer db.Close()
	fixture.MustUpdate(t, db, map[string]*fixture.Cell{"\x00a": {Value: "1"}})
	snapshot := filepath.Join(t.TempDir(), "s.kvs")
	if _, err := db.Snapshot(ctx, snapshot); err != nil {
		t.Fatal(err)
	}
	if err := manifest.Quarantine(vfs.At(vfs.OS, dir), "log/x", 0, []byte("cut"), "a test", time.Now()); err != nil {
		t.Fatal(err)
	}
	tx, err := db.Begin(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if err := tx.Set("b", nil); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{dir, empty} {
		if err := os.Chown(path, somebody, somebody); err != nil {
			t.Fatal(err)
		}
	}
	fresh := mustOpen(t, dir, Options{MustExist: true})
	defer fresh.Close()
	before := fixture.ReadImage(t, dir)

	many := func(yield func(engine.Write, error) bool) {
		value := bytes.Repeat([]byte("v"), 1<<10)
		for i := range 2 * int(defaultSizes.smallLoad) / len(value) {
			if !yield(engine.Write{Key: string([]byte{byte(i >> 8), byte(i)}), Value: value}, nil) {
				return
			}
		}
	}
	for name, write := range map[string]func() error{
		"Update": func() error {
			_, err := fixture.UpdateAll(db, map[string]*fixture.Cell{"\x00a": {Value: "2"}})
			return err
		},
		"Update by a new DB": func() error {
			_, err := fixture.UpdateAll(fresh, map[string]*fixture.Cell{"\x00a": {Value: "2"}})
			return err
		},
		"Commit": func() error { err := tx.Commit(ctx); return err },
		"Load": func() error {
			_, err := fresh.Load(ctx, iter.Seq2[engine.Write, error](many), engine.Replace)
			return err
		},
		"Compact":    func() error { err := fresh.Compact(ctx, CompactOptions{}); return err },
		"SetSetting": func() error { return fresh.SetSetting(ctx, "fsync", "never") },
		"Repair":     func() error { _, err := repair.InPlace(ctx, nil, dir, repair.Options{}); return err },
		"Create":     func() error { return Create(ctx, empty, Options{}) },
		"Restore":    func() error { _, err := backup.Restore(ctx, snapshot, empty, backup.Options{}); return err },
	} {
		var owner *engine.OwnerError
		if err := write(); !errors.As(err, &owner) || !errors.Is(err, engine.ErrReadOnly) {
			t.Errorf("%s to a database of another user = %v, want an *OwnerError", name, err)
		}
	}
	if what := before.Changed(fixture.ReadImage(t, dir)); what != "" {
		t.Errorf("a refused write left traces: %s", what)
	}
	if left := fixture.ReadImage(t, empty); len(left) > 0 {
		t.Errorf("a database was begun in the directory of another user: %d files", len(left))
	}
	err = fresh.View(ctx, func(tx engine.Tx) error {
		e, err := tx.Get("a")
		if err == nil && string(e.Value) != "1" {
			t.Errorf("Get = %q, want 1", e.Value)
		}
		return err
	})
	if err != nil {
		t.Errorf("reading a database of another user = %v, want no error", err)
	}
}

// Transactions that are committed together ask once who owns the directory. They ask again for the next commit, and one that
// is refused keeps nobody waiting.
func TestOwnerOfEachGroup(t *testing.T) {
	testenv.NeedRoot(t)
	dir := fixture.Dir(t)
	db := mustOpen(t, dir, Options{})
	defer db.Close()
	fixture.MustUpdate(t, db, map[string]*fixture.Cell{"\x00a": {Value: "1"}})
	for _, owner := range []int{os.Geteuid(), 65534, os.Geteuid()} {
		if err := os.Chown(dir, owner, -1); err != nil {
			t.Fatal(err)
		}
		before := fixture.ReadImage(t, dir)
		errs := make(chan error)
		for i := range 16 {
			go func() {
				errs <- engine.Set(t.Context(), db, string(rune('a'+i)), []byte("2"))
			}()
		}
		for range 16 {
			var refused *engine.OwnerError
			if err := <-errs; errors.As(err, &refused) != (owner != os.Geteuid()) || (refused == nil && err != nil) {
				t.Errorf("Set in a directory of user %d = %v", owner, err)
			}
		}
		if what := before.Changed(fixture.ReadImage(t, dir)); (what == "") != (owner != os.Geteuid()) {
			t.Errorf("writes in a directory of user %d changed %q", owner, what)
		}
	}
}
