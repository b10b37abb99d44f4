package local

import (
	"errors"
	"testing"

	"kvsh/engine"
)

// A commit in the body of a scan conflicts with writes to the part of the range that was read.
func TestCommitDuringScan(t *testing.T) {
	for _, c := range []struct {
		reverse bool
		written string
		want    error
	}{
		{false, "a", engine.ErrConflict},
		{false, "b", engine.ErrConflict},
		{false, "c", nil},
		{true, "a", nil},
		{true, "b", engine.ErrConflict},
		{true, "c", engine.ErrConflict},
	} {
		ctx, db := t.Context(), Memory(Options{})
		defer db.Close()
		if err := engine.Set(ctx, db, "b", nil); err != nil {
			t.Fatal(err)
		}
		tx, err := db.Begin(ctx)
		if err != nil {
			t.Fatal(err)
		}
		if err := engine.Set(ctx, db, c.written, []byte("new")); err != nil {
			t.Fatal(err)
		}

		for e, scanErr := range tx.Scan(engine.Range{Reverse: c.reverse}) {
			err = errors.Join(scanErr, tx.Delete(e.Key), tx.Commit(ctx))
			break
		}
		if !errors.Is(err, c.want) {
			t.Errorf("Commit() after a write of %q, reverse %t = %v, want %v", c.written, c.reverse, err, c.want)
		}
	}
}
