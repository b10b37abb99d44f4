package local

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"reflect"
	"slices"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/internal/fixture"
	"kvsh/scripts/search"
)

// The version of a key does not depend on the order in which keys are read, although only ascending keys are read with a join.
func TestLookupsInSequence(t *testing.T) {
	search.Rounds(t, 3, func(t *testing.T, r *rand.Rand) {
		const keyCount = 4 * minSequence
		keyOf := func(i int) string { return fmt.Sprintf("%05d", i) }
		families := []string{"", history.SyncFamily}
		clock := fixture.NewClock()
		o := Options{Now: clock.Now, sizes: sizes{segment: 20_000, flush: 20_000, mergeStep: 1 << 20, loadMemory: 1 << 20, minHistory: 1 << 30}}
		db := openTest(t, filepath.Join(fixture.Dir(t), "a.kv"), o)
		for range 12 {
			fixture.Update(t, db, func(_ context.Context, tx engine.Tx) error {
				for range keyCount / 4 {
					w := engine.Write{Key: keyOf(r.IntN(keyCount)), Value: fmt.Append(nil, r.Int()), Delete: r.IntN(4) == 0}
					if !w.Delete && r.IntN(4) == 0 {
						w.Expires = tx.Now().Add(time.Minute)
					}
					if err := w.Apply(tx.In(families[r.IntN(2)])); err != nil {
						return err
					}
				}
				return nil
			})
			clock.Ms += 20_000
		}

		var ascending []string
		for i := range keyCount + 10 {
			ascending = append(ascending, slices.Repeat([]string{keyOf(i)}, r.IntN(3))...) // with gaps and repeats
		}
		descending := slices.Clone(ascending)
		slices.Reverse(descending)
		at := engine.Rev(8 + r.IntN(5))
		read := func(keys []string) (entries map[[2]string]engine.Entry, joined bool) {
			entries = map[[2]string]engine.Entry{}
			err := db.ViewAt(t.Context(), at, func(tx engine.Tx) (err error) {
				for _, key := range slices.Concat(keys, keys) {
					for _, family := range families {
						entries[[2]string{family, key}], err = history.LastVersion(tx, family, key)
						if err != nil {
							return err
						}
					}
				}
				joined = tx.(*familyTx).sequences.user.join.steps > 0
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}
			return entries, joined
		}
		got, joinedUp := read(ascending)
		want, joinedDown := read(descending)
		if !joinedUp || joinedDown {
			t.Errorf("a join read the ascending keys: %v, the descending keys: %v; want only the first", joinedUp, joinedDown)
		}
		for name := range want {
			if !reflect.DeepEqual(got[name], want[name]) {
				t.Fatalf("LastVersion(%q) in a sequence = %+v, want %+v", name, got[name], want[name])
			}
		}
	})
}
