package local

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"path/filepath"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/internal/fixture"
	"kvsh/scripts/search"
)

// Writes in key order give the same state and the same counts with and without the sorter, whether
// they become a record or tables.
func TestPresortedUpdateEqualsSortedUpdate(t *testing.T) {
	search.Run(t, func(t *testing.T, r *rand.Rand) {
		presorted := openTest(t, filepath.Join(fixture.Dir(t), "a.kv"), Options{sizes: lawSizes})
		sorted := openTest(t, filepath.Join(fixture.Dir(t), "b.kv"), Options{sizes: lawSizes})
		expiries := []time.Time{{}, {}, time.Unix(1, 0), time.Unix(4e9, 0)}
		for range 4 {
			var writes []engine.Write
			for i := range 1 << r.IntN(11) {
				w := engine.Write{Key: fmt.Sprintf("k%04d", 2*i+r.IntN(2)), Delete: r.IntN(5) == 0}
				if !w.Delete {
					w.Value, w.Expires = []byte("ab")[:r.IntN(3)], expiries[r.IntN(len(expiries))]
				}
				writes = append(writes, w)
			}

			got, want := updateLargeWith(t, presorted, writes, LargeOptions{Presorted: true}), updateLargeWith(t, sorted, writes, LargeOptions{})
			if got != want {
				t.Fatalf("UpdateLarge of %d presorted writes = %+v, want %+v", len(writes), got, want)
			}
			gotState, _, gotErr := fixture.Dump(presorted, engine.Newest)
			wantState, _, wantErr := fixture.Dump(sorted, engine.Newest)
			if d := fixture.Differ(gotState, wantState); d != "" || gotErr != nil || wantErr != nil {
				t.Fatalf("after %d presorted writes: %s %v %v", len(writes), d, gotErr, wantErr)
			}
		}
	})
}

func updateLargeWith(t *testing.T, db *DB, writes []engine.Write, o LargeOptions) (result engine.LoadResult) {
	compute := func(engine.Tx) iter.Seq2[engine.Write, error] {
		return func(yield func(engine.Write, error) bool) {
			for i := 0; i < len(writes) && yield(writes[i], nil); i++ {
			}
		}
	}
	err := db.View(t.Context(), func(read engine.Tx) (err error) {
		result, err = db.UpdateLargeWith(t.Context(), read, compute, func(_, _ string) bool { return true }, o)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return result
}
