package local

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/disk/view"
	"kvsh/engine/internal/fixture"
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
				writes[fixture.UserKey(jobKey(i))] = nil
			}
		case 4: // jobs are begun
			for i := lo; i < lo+n; i++ {
				writes[fixture.UserKey(jobKey(i))] = &fixture.Cell{Value: "n", Expires: clock.Ms + 1 + r.Int64N(100)}
			}
		default:
			writes[fixture.UserKey(jobKey(lo))] = &fixture.Cell{Value: "1"}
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
				from = jobKey(r.IntN(keys))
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

// ingestSizes make every load ingest several tables.
var ingestSizes = sizes{segment: 1 << 20, flush: 1 << 20, mergeStep: 1 << 16, table: 1 << 13, loadMemory: 1 << 20, minHistory: 1 << 30}

func jobKey(i int) string { return fmt.Sprintf("job:%04d", i) }

// jobWrites sets the jobs from lo up to hi to a cell, or deletes them if it is nil.
func jobWrites(lo, hi int, cell *fixture.Cell) map[string]*fixture.Cell {
	writes := map[string]*fixture.Cell{}
	for i := lo; i < hi; i++ {
		writes[fixture.UserKey(jobKey(i))] = cell
	}
	return writes
}

func mustLoad(t *testing.T, db *DB, writes map[string]*fixture.Cell) engine.Rev {
	t.Helper()
	result, err := db.Load(t.Context(), itemsOf(writes, slices.Sorted(maps.Keys(writes))), engine.Replace)
	if err != nil {
		t.Fatal(err)
	}
	return result.Rev
}

// loadWithoutFlush leaves the tables in the tail, as a load does while another process is merging.
func loadWithoutFlush(t *testing.T, db *DB, writes map[string]*fixture.Cell) {
	t.Helper()
	unlock, err := db.lockTables(t.Context(), 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unlock()
	mustLoad(t, db, writes)
}

func storedDeadRange(t *testing.T, db *DB) manifest.DeadRange {
	t.Helper()
	man, err := manifest.Read(db.dir)
	if err != nil {
		t.Fatal(err)
	}
	return man.DeadRange()
}

// A scan in either direction finds exactly the live keys, wherever it begins and ends, after any mix
// of loads and small commits that delete keys and put them back.
func TestLawDeadRangeOfIngests(t *testing.T) {
	const keys = 3000
	crossings := 0
	search.Rounds(t, 8, func(t *testing.T, r *rand.Rand) {
		clock, dir := fixture.NewClock(), fixture.Dir(t)
		o := Options{Now: clock.Now, sizes: ingestSizes}
		dbs := []*DB{openTest(t, dir, o), openTest(t, dir, o)}
		all := jobWrites(0, keys, &fixture.Cell{Value: "first"})
		state := fixture.Merged(fixture.State{}, all)
		mustLoad(t, dbs[0], all)

		for step := range 40 {
			value := &fixture.Cell{Value: fmt.Sprint(step)}
			expiring := &fixture.Cell{Value: "brief", Expires: clock.Ms + 1 + r.Int64N(30)}
			lo := r.IntN(keys)
			writes := jobWrites(lo, lo+1+r.IntN(keys-lo), []*fixture.Cell{nil, nil, nil, value, expiring}[r.IntN(5)])
			for range r.IntN(3) {
				writes[fixture.UserKey(jobKey(r.IntN(keys)))] = value
			}
			switch db := dbs[r.IntN(2)]; r.IntN(5) {
			case 0:
				fixture.MustUpdate(t, db, writes)
			case 1:
				loadWithoutFlush(t, db, writes)
			default:
				mustLoad(t, db, writes)
			}
			state = fixture.Merged(state, writes)
			clock.Ms += r.Int64N(10)

			dead := storedDeadRange(t, dbs[0])
			live := slices.Sorted(maps.Keys(state.At(clock.Ms)))
			for _, from := range []int{0, r.IntN(keys), r.IntN(keys)} {
				span := engine.Range{From: jobKey(from), To: jobKey(from + r.IntN(2*keys)), Reverse: r.IntN(2) == 0}
				checkScannedKeys(t, dbs[r.IntN(2)], span, live)
				if fixture.UserKey(span.From) < dead.Lo && dead.Hi < fixture.UserKey(span.To) {
					crossings++
				}
			}
		}
	})
	if crossings == 0 {
		t.Error("no scan has crossed a dead range")
	}
}

// checkScannedKeys compares a scan with the sorted internal keys that are live.
func checkScannedKeys(t *testing.T, db *DB, span engine.Range, live []string) {
	t.Helper()
	var got []string
	err := db.View(t.Context(), func(tx engine.Tx) error {
		for e, err := range tx.Scan(span) {
			if err != nil {
				return err
			}
			got = append(got, fixture.UserKey(e.Key))
		}
		return nil
	})
	if span.Reverse {
		slices.Reverse(got)
	}
	from, _ := slices.BinarySearch(live, fixture.UserKey(span.From))
	to, _ := slices.BinarySearch(live, fixture.UserKey(span.To))
	if want := live[from:to]; !slices.Equal(got, want) || err != nil {
		t.Fatalf("Scan(%+v) = %d keys, %v, want %d; the dead range is %#v", span, len(got), err, len(want), storedDeadRange(t, db))
	}
}

// Scans skip a large delete, even if its commit begins with sets, and after the writes that usually follow.
func TestLargeDeleteKeepsItsDeadRange(t *testing.T) {
	db, value := openTest(t, fixture.Dir(t), Options{sizes: ingestSizes}), &fixture.Cell{Value: "1"}
	mustLoad(t, db, jobWrites(1000, 9000, value))
	mustLoad(t, db, jobWrites(3000, 3500, nil)) // The dead range of this delete must grow at both ends.
	moved := jobWrites(1000, 8000, nil)
	maps.Copy(moved, jobWrites(0, 100, value))
	scattered := map[string]*fixture.Cell{}
	for i := 8001; i < 9000; i += 2 {
		scattered[fixture.UserKey(jobKey(i))] = nil
	}

	for step, writes := range []map[string]*fixture.Cell{moved, jobWrites(100, 200, value), scattered} {
		mustLoad(t, db, writes)
		base, end, err := db.reload()
		if err != nil {
			t.Fatal(err)
		}
		for _, reverse := range []bool{false, true} {
			read := 0
			src := table.Merge(base.LiveInTables(&table.Query{Reverse: reverse}, end.Rev, time.Now().UnixMilli()), reverse)
			err := table.Each(t.Context(), src, func(*table.Version) error {
				read++
				return nil
			})
			if read > 2000 || err != nil {
				t.Errorf("after step %d, a scan reads %d versions, %v, want at most 2000", step, read, err)
			}
		}
		base.Release()
	}
}

// The search for a dead range stops when its context ends, and the next flush makes up for it.
func TestDeadRangeSearchIsInterrupted(t *testing.T) {
	db := openTest(t, fixture.Dir(t), Options{sizes: ingestSizes})
	mustLoad(t, db, jobWrites(0, 3000, &fixture.Cell{Value: "1"}))
	loadWithoutFlush(t, db, jobWrites(0, 3000, nil))
	base, end, err := db.reload()
	if err != nil {
		t.Fatal(err)
	}
	defer base.Release()
	tail, err := db.readTail(t.Context(), base.Man, end.Rev, view.NewCollector(new(table.Query)))
	if err != nil {
		t.Fatal(err)
	}

	ended, cancel := context.WithCancel(t.Context())
	cancel()
	src := limitedSource{Source: base.SelectAll().Source(table.Query{}), ctx: ended, left: 3000}
	defer src.Close()
	for read := 0; src.Next(); read++ {
		if read > table.CheckEvery {
			t.Fatalf("the search has read %d versions after its context ended", read)
		}
	}
	if dead, err := db.deadRangeAfterFlush(ended, base, tail); !errors.Is(err, context.Canceled) {
		t.Errorf("deadRangeAfterFlush = %#v, %v, want %v", dead, err, context.Canceled)
	}
	if err := db.maintain(t.Context(), 0); err != nil {
		t.Fatal(err)
	}
	if dead := storedDeadRange(t, db); !dead.Has(fixture.UserKey(jobKey(2999))) {
		t.Errorf("the dead range is %#v, want one with the deleted keys", dead)
	}
}
