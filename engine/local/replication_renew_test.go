package local

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/scripts/testenv"
)

// Like a restore or a repair, Forget rewrites the source, so the replica from before it is not merely behind.
func TestReplicaFromBeforeARewriteStays(t *testing.T) {
	dir, ctx := t.TempDir(), t.Context()
	source := filepath.Join(dir, "from.kv")
	sendFullCopies := func(n, wantOld int) {
		t.Helper()
		db, err := Open(source, Options{})
		if err != nil {
			t.Fatal(err)
		}
		defer db.Close()
		for range n {
			err := errors.Join(
				engine.Set(ctx, db, "a", nil), engine.Set(ctx, db, "b", nil),
				db.Compact(ctx, CompactOptions{Keep: new(time.Duration)}),
				sendLive(ctx, db, filepath.Join(dir, "to.kv"), 1<<40, Options{}),
			)
			if err != nil {
				t.Fatal(err)
			}
		}
		if old, _ := filepath.Glob(filepath.Join(dir, "to-old-*")); len(old) != wantOld {
			t.Fatalf("the old replicas are %q, want %d", old, wantOld)
		}
	}
	sendFullCopies(4, 1)
	if err := Forget(ctx, source, "", []string{"a"}, Options{}); err != nil {
		t.Fatal(err)
	}
	sendFullCopies(4, 2)
}

func TestOldReplicaGoesOnlyIfNothingIsLost(t *testing.T) {
	testenv.Slow(t)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	rollBackInPlace := func(source, saved string) {
		entries, err := os.ReadDir(source)
		must(err)
		for _, e := range entries {
			must(os.RemoveAll(filepath.Join(source, e.Name())))
		}
		must(os.CopyFS(source, os.DirFS(saved)))
	}
	rollBackByRename := func(source, saved string) { must(errors.Join(os.RemoveAll(source), os.Rename(saved, source))) }
	for _, c := range []struct {
		name     string
		before   []string // the keys that are set after the source is copied, and before the first send
		rollBack func(source, saved string)
		after    []string // and after that send; "-" deletes the key k
		wantOld  int
	}{
		{"overwritten", []string{"k"}, nil, []string{"k"}, 1},
		{"deleted, with proof", []string{"k", "later"}, nil, []string{"-"}, 1},
		{"lost", []string{"k"}, rollBackInPlace, nil, 2},
		{"reverted", []string{"first"}, rollBackInPlace, nil, 2},
		{"diverged", []string{"k"}, rollBackInPlace, []string{"k"}, 2},
		{"another directory", []string{"n"}, rollBackByRename, nil, 2},
	} {
		dir, ctx := t.TempDir(), t.Context()
		source, saved := filepath.Join(dir, "from.kv"), filepath.Join(dir, "saved")
		now := time.Now()
		write := func(send bool, keys ...string) {
			now = now.Add(time.Second)
			db, err := Open(source, Options{Now: func() time.Time { return now }})
			must(err)
			defer db.Close()
			for _, key := range keys {
				if key == "-" {
					must(db.Update(ctx, func(tx engine.Tx) error { return tx.Delete("k") }))
				} else {
					must(engine.Set(ctx, db, key, nil))
				}
			}
			if send {
				must(db.Compact(ctx, CompactOptions{Keep: new(time.Duration)}))
				must(sendLive(ctx, db, filepath.Join(dir, "to.kv"), 1<<40, Options{}))
			}
		}
		write(false, "first")
		must(os.CopyFS(saved, os.DirFS(source)))
		write(true, c.before...)
		if c.rollBack != nil {
			c.rollBack(source, saved)
		}
		write(false, c.after...)
		for range 3 {
			write(true, "n", "n", "n")
		}
		if old, _ := filepath.Glob(filepath.Join(dir, "to-old-*")); len(old) != c.wantOld {
			t.Errorf("%s: the old replicas are %q, want %d", c.name, old, c.wantOld)
		}
	}
}
