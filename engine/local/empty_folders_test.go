package local

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/repair"
)

// A database works if its empty folders are missing. Git, object stores and many archivers do not
// copy them.
func TestWithoutEmptyFolders(t *testing.T) {
	o := Options{sizes: sizes{segment: 300, flush: 1000, mergeStep: 1000, loadMemory: 1 << 20, smallLoad: 1}}
	src := openTest(t, filepath.Join(fixture.Dir(t), "a.kv"), o)
	set := func(db *DB, n int) error {
		err := engine.Set(t.Context(), db, fmt.Sprint(n), make([]byte, 100))
		return err
	}
	if err := errors.Join(set(src, 1), set(src, 2)); err != nil {
		t.Fatal(err)
	}
	calls := map[string]func(ctx context.Context, db *DB) error{
		"snapshot": func(ctx context.Context, db *DB) error {
			_, err := db.Snapshot(ctx, filepath.Join(t.TempDir(), "a.kvs"))
			return err
		},
		"past": func(ctx context.Context, db *DB) error {
			_, err := db.RevAt(ctx, time.Now())
			return errors.Join(err, db.ViewAt(ctx, 1, func(engine.Tx) error { return nil }))
		},
		"writes": func(_ context.Context, db *DB) (err error) {
			for n := range 30 {
				err = errors.Join(err, set(db, n))
			}
			return err
		},
		"load": func(ctx context.Context, db *DB) error {
			_, err := db.Load(ctx, func(yield func(engine.Write, error) bool) {
				yield(engine.Write{Key: "k", Value: make([]byte, 50)}, nil)
			}, engine.Replace)
			return err
		},
		"compact": func(ctx context.Context, db *DB) error {
			err := db.Compact(ctx, CompactOptions{})
			return err
		},
	}
	for _, name := range slices.Sorted(maps.Keys(calls)) {
		dir := filepath.Join(fixture.Dir(t), "b.kv")
		if err := os.CopyFS(dir, os.DirFS(src.path)); err != nil {
			t.Fatal(err)
		}
		for _, sub := range []string{log.HistoryDir, table.Dir, manifest.QuarantineDir} {
			if err := os.Remove(filepath.Join(dir, sub)); err != nil {
				t.Fatal(err)
			}
		}
		o.Notice = func(text string) { t.Errorf("%s: %s", name, text) }
		if err := calls[name](t.Context(), openTest(t, dir, o)); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if r, err := repair.Check(t.Context(), nil, dir, true); err != nil || r.Verdict != repair.VerdictClean {
			t.Errorf("Check after %s = %+v, %v", name, r, err)
		}
	}
}
