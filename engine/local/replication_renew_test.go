package local

import (
	"errors"
	"path/filepath"
	"testing"
	"time"

	"kvsh/engine"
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
