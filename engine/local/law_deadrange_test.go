package local

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/manifest"
	"kvsh/engine/table"
	"kvsh/scripts/search"
	"kvsh/scripts/testenv"
)

// Scans skip the deleted and expired keys that an earlier scan has passed. They still find the first key that is there: what
// was written since, also by another process, and what readers of earlier revisions and times see.
func TestLawDeadRange(t *testing.T) {
	testenv.Slow(t)
	const keys = 2000
	r, clock, dir, model := lawRand(t), fixture.NewClock(), fixture.Dir(t), fixture.NewModel()
	o := Options{Now: clock.Now}
	dbs := []*DB{mustOpen(t, dir, o), mustOpen(t, dir, o)}
	for _, db := range dbs {
		defer db.Close()
	}
	key := func(i int) string { return fmt.Sprintf("job:%04d", i) }
	first := func(db *DB, at engine.Rev, from string) (found string, err error) {
		err = db.ViewAt(t.Context(), at, func(tx engine.Tx) error {
			for e, err := range tx.Scan(engine.Range{Prefix: "job:", From: from, Limit: 1}) {
				if err != nil {
					return err
				}
				found = strings.Clone(e.Key)
			}
			return nil
		})
		return found, err
	}
	skips, flushed, older := 0, 0, ""
	for end := time.Now().Add(search.Budget(t)); skips < 300 || flushed < 300 || time.Now().Before(end); clock.Ms += max(0, r.Int64N(50)-40) {
		db, writes := dbs[r.IntN(2)], map[string]*fixture.Cell{}
		lo := r.IntN(keys)
		n := 1 + r.IntN(keys-lo)
		switch what := r.IntN(9); what {
		case 0:
			if err := db.maintain(t.Context(), r.IntN(3)); err != nil {
				t.Fatal(err)
			}
		case 8: // version 0.1.0 changes the tables, and keeps the dead range that they had
			if !db.exists.Load() {
				continue
			}
			if err := db.changeManifest(t.Context(), func(next *manifest.Manifest) error {
				now := next.Setting("gap", "")
				next.Set("gap", cmp.Or(older, now))
				older = now
				return nil
			}); err != nil {
				t.Fatal(err)
			}
		case 1, 2, 3: // jobs are done
			for i := lo; i < lo+n; i++ {
				writes[fixture.UserKey(key(i))] = nil
			}
		case 4: // jobs are begun
			for i := lo; i < lo+n; i++ {
				writes[fixture.UserKey(key(i))] = &fixture.Cell{Value: "n", Expires: clock.Ms + 1 + r.Int64N(100)}
			}
		default:
			writes[fixture.UserKey(key(lo))] = &fixture.Cell{Value: "1"}
		}
		if len(writes) > 0 {
			fixture.MustUpdate(t, db, writes)
			model.Made(writes, clock.Now())
		}
		for range 8 {
			at, back, from := engine.Newest, max(0, r.Int64N(200)-100), "job:" // a clock may be set back
			state := model.Newest().At(clock.Ms - back)
			if model.Rev() > 0 && r.IntN(4) == 0 {
				at = 1 + engine.Rev(r.Uint64N(uint64(model.Rev())))
				back, state = 0, model.Past(at)
			}
			if r.IntN(2) == 0 {
				from = key(r.IntN(keys))
			}
			want := ""
			for ikey := range state {
				if _, k := table.SplitKey([]byte(ikey)); string(k) >= from && (want == "" || string(k) < want) {
					want = string(k)
				}
			}
			db := dbs[r.IntN(2)]
			clock.Ms -= back
			if got, err := first(db, at, from); got != want || err != nil {
				t.Fatalf("after revision %d, the first key from %s on at revision %d is %q, %v, want %q", model.Rev(), from, at, got, err, want)
			}
			q := table.Query{Lo: []byte(fixture.UserKey(from)), Hi: []byte(fixture.UserKey("job;"))}
			if !slices.Equal(db.base.Tail.Mem.SkipDeadRange(&q, model.Rev(), clock.Ms), q.Lo) {
				skips++
			}
			if deadRange := db.base.Man.DeadRange(); deadRange.Has(fixture.UserKey(from)) {
				flushed++
			}
			clock.Ms += back
		}
	}
}

// The dead range in MANIFEST hides nothing from an earlier revision. The clock stands still, so only the revision tells them apart.
func TestDeadRangeSparesThePast(t *testing.T) {
	const keys = 2000
	ctx, db := t.Context(), openTest(t, fixture.Dir(t), Options{Now: fixture.NewClock().Now})
	for _, cell := range []*fixture.Cell{{Value: "1"}, nil} {
		writes := map[string]*fixture.Cell{}
		for i := range keys {
			writes[fixture.UserKey(fmt.Sprintf("job:%04d", i))] = cell
		}
		fixture.MustUpdate(t, db, writes)
		if err := db.maintain(ctx, 0); err != nil {
			t.Fatal(err)
		}
	}
	found := 0
	err := db.ViewAt(ctx, 1, func(tx engine.Tx) error {
		for _, err := range tx.Scan(engine.Range{From: "job:0000"}) {
			if err != nil {
				return err
			}
			found++
		}
		return nil
	})
	if dead := db.base.Man.DeadRange(); !dead.Has(fixture.UserKey("job:0000")) {
		t.Fatalf("the dead range is %+v, want one with the deleted keys", dead)
	}
	if found != keys || err != nil {
		t.Errorf("revision 1 has %d keys, %v, want %d", found, err, keys)
	}
}
