package local

import (
	"fmt"
	"iter"
	"path/filepath"
	"strings"
	"testing"

	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/internal/fixture"
)

// UpdateLarge computes its writes again if, and only if, a key that they involve was written meanwhile.
func TestUpdateLarge(t *testing.T) {
	for _, copies := range []int{1, 1000} { // as a record, and as tables
		for other, wantPasses := range map[string]int{"source": 2, "unrelated": 1} {
			ctx := t.Context()
			db := openTest(t, filepath.Join(fixture.Dir(t), "a.kv"), Options{sizes: lawSizes})
			fixture.MustUpdate(t, db, map[string]*fixture.Cell{"\x00source": {Value: "old"}})
			passes := 0
			compute := func(tx engine.Tx) iter.Seq2[engine.Write, error] {
				passes++
				return func(yield func(engine.Write, error) bool) {
					source, err := tx.Get("source")
					for i := 0; i < copies && yield(engine.Write{Key: fmt.Sprint("copy", i), Value: source.Value}, err); i++ {
					}
				}
			}
			var result engine.LoadResult
			err := db.View(ctx, func(read engine.Tx) (err error) {
				fixture.MustUpdate(t, db, map[string]*fixture.Cell{"\x00" + other: {Value: "new"}})
				result, err = db.UpdateLarge(ctx, read, compute, func(_, key string) bool { return key == "source" || strings.HasPrefix(key, "copy") })
				return err
			})
			if want := (engine.LoadResult{Rev: 3, Added: int64(copies)}); err != nil || result != want || passes != wantPasses {
				t.Fatalf("UpdateLarge beside a write of %s = %+v, %v after %d passes, want %+v after %d", other, result, err, passes, want, wantPasses)
			}
			state, _, err := fixture.Dump(db, engine.Newest)
			for i := range copies {
				if got, want := state[fmt.Sprint("\x00copy", i)], state["\x00source"]; err != nil || got != want {
					t.Fatalf("beside a write of %s, copy %d = %v, %v, want %v", other, i, got, err, want)
				}
			}
		}
	}
}

// A large undo keeps to the transaction that it began with, unless it is to revert everything after a revision.
func TestLargeUndoBesideUnrelatedWrite(t *testing.T) {
	first := engine.Rev(1)
	for _, c := range []struct {
		o    history.UndoOptions
		want fixture.State
	}{
		{history.UndoOptions{}, fixture.State{"\x00a": {Value: "1"}, "\x00b": {Value: "other"}}},
		{history.UndoOptions{Author: "job", To: &first}, fixture.State{"\x00a": {Value: "1"}, "\x00b": {Value: "other"}}},
		{history.UndoOptions{To: &first}, fixture.State{"\x00a": {Value: "1"}}},
	} {
		db := openTest(t, filepath.Join(fixture.Dir(t), "a.kv"), Options{Author: "job"})
		fixture.MustUpdate(t, db, map[string]*fixture.Cell{"\x00a": {Value: "1"}})
		fixture.MustUpdate(t, db, map[string]*fixture.Cell{"\x00a": {Value: "2"}})
		hasWritten := false
		c.o.Each = func(string, history.Difference) {
			if !hasWritten {
				hasWritten = true
				fixture.MustUpdate(t, db, map[string]*fixture.Cell{"\x00b": {Value: "other"}})
			}
		}
		if _, err := history.Undo(t.Context(), onlyLoads{db}, c.o); err != nil {
			t.Fatal(err)
		}
		got, err := dumpWithoutNote(db, engine.Newest)
		if d := fixture.Differ(got, c.want); err != nil || d != "" {
			t.Errorf("after Undo(%+v): %v %s", c.o, err, d)
		}
	}
}

// UpdateLarge skips a write that changes nothing, unless it has the option Rewrite.
func TestUpdateLargeWithRewrite(t *testing.T) {
	for _, keys := range []int64{1, 1000} { // as a record, and as tables
		db := openTest(t, filepath.Join(fixture.Dir(t), "a.kv"), Options{sizes: lawSizes})
		compute := func(engine.Tx) iter.Seq2[engine.Write, error] {
			return func(yield func(engine.Write, error) bool) {
				for i := int64(0); i < keys && yield(engine.Write{Key: fmt.Sprint(i), Value: []byte("v")}, nil); i++ {
				}
			}
		}
		for _, step := range []struct {
			rewrite bool
			want    engine.LoadResult
		}{
			{true, engine.LoadResult{Rev: 1, Added: keys}},
			{false, engine.LoadResult{Rev: 1, Same: keys}},
			{true, engine.LoadResult{Rev: 2, Changed: keys}},
		} {
			var got engine.LoadResult
			err := db.View(t.Context(), func(read engine.Tx) (err error) {
				got, err = db.UpdateLargeWith(t.Context(), read, compute, func(_, _ string) bool { return true }, LargeOptions{Rewrite: step.rewrite})
				return err
			})
			if err != nil || got != step.want {
				t.Errorf("UpdateLarge() = %+v, %v, want %+v", got, err, step.want)
			}
		}
	}
}
