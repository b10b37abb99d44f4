package local

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/vfs"
	"kvsh/scripts/search"
)

// After Compact with Keep 0, no file has a byte of an overwritten or deleted value, wherever the
// value was before.
func TestLawCompactPurges(t *testing.T) {
	search.Run(t, func(t *testing.T, r *rand.Rand) {
		ctx, clock, dir := t.Context(), fixture.NewClock(), filepath.Join(fixture.Dir(t), "a.kv")
		o := Options{Now: clock.Now, sizes: lawSizes}
		dbs := []*DB{mustOpen(t, dir, o), mustOpen(t, dir, o)}
		for _, db := range dbs {
			defer db.Close()
		}
		state, gone := fixture.State{}, map[string]bool{}
		for i := range 20 + r.IntN(60) {
			clock.Ms++
			db := dbs[r.IntN(2)]
			writes := make(map[string]*fixture.Cell)
			secret := func(size int) *fixture.Cell {
				return &fixture.Cell{Value: fmt.Sprintf("secret-%d-%016x%0*d.", i, r.Uint64(), size, 0)}
			}
			if r.IntN(10) == 0 { // large enough for a table of its own
				c := secret(1000)
				writes["\x00large"] = c
				item := func(yield func(engine.Write, error) bool) {
					yield(engine.Write{Key: "large", Value: []byte(c.Value)}, nil)
				}
				if _, err := db.Load(ctx, item, engine.Replace); err != nil {
					t.Fatal(err)
				}
			} else {
				for range 1 + r.IntN(3) {
					ikey := fmt.Sprintf("\x00%d", r.IntN(20))
					if writes[ikey] = nil; r.IntN(3) > 0 {
						writes[ikey] = secret(r.IntN(400))
					}
				}
				fixture.MustUpdate(t, db, writes)
			}
			for ikey, c := range writes {
				gone[state[ikey].Value] = true
				if delete(state, ikey); c != nil {
					state[ikey] = *c
				}
			}
			if r.IntN(20) == 0 {
				if err := db.Compact(ctx, CompactOptions{}); err != nil {
					t.Fatal(err)
				}
			}
		}
		if r.IntN(3) == 0 { // a file with bytes that a repair has removed from the log
			for value := range gone {
				if err := manifest.Quarantine(vfs.At(vfs.OS, dir), "log/"+log.SegmentName(1), 0, []byte(value), "", clock.Now()); err != nil {
					t.Fatal(err)
				}
			}
		}
		if err := dbs[r.IntN(2)].Compact(ctx, CompactOptions{Keep: new(time.Duration)}); err != nil {
			t.Fatal(err)
		}
		delete(gone, "")
		for name, data := range fixture.ReadImage(t, dir) {
			for value := range gone {
				if bytes.Contains(data, []byte(value)) {
					t.Fatalf("%s holds %.40s, which is gone; of %d", name, value, len(gone))
				}
			}
		}
		for _, db := range dbs {
			fixture.MustUpdate(t, db, map[string]*fixture.Cell{"\x00new": {Value: "x"}})
			state["\x00new"] = fixture.Cell{Value: "x"}
			if got, _, err := fixture.Dump(db, engine.Newest); err != nil || fixture.Differ(got, state) != "" {
				t.Fatalf("after Compact: %v %s", err, fixture.Differ(got, state))
			}
		}
	})
}
