package repair_test

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/internal/localtest"
	"kvsh/engine/internal/testhook"
	"kvsh/engine/local"
	"kvsh/engine/repair"
	"kvsh/engine/vfs"
	"kvsh/scripts/search"
)

// A repair with a snapshot and the later log loses no current key and brings back no deleted one.
// The damage is in tables, or in records that are older than the snapshot.
func TestLawRepairFrom(t *testing.T) {
	random := search.Rand(t)
	c := &fixture.Sample{Model: fixture.NewModel(), Clock: fixture.NewClock()}
	parent := fixture.Dir(t)
	dir := filepath.Join(parent, "db")
	s := fixture.SmallSizes
	s.MergeStep, s.Segment, s.Flush = 1<<20, 16<<10, 1<<20
	db := localtest.Open(t, dir, localtest.WithSizes(local.Options{Now: c.Clock.Now}, s))
	write := func(writes map[string]*fixture.Cell) {
		c.Clock.Ms += 5
		fixture.MustUpdate(t, db, writes)
		c.Model.Made(writes, c.Clock.Now())
	}
	flush := func() {
		if err := testhook.InternalsOf(db).Flush(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	some := func(n int) {
		for i := range n {
			writes := map[string]*fixture.Cell{fixture.UserKey(fmt.Sprintf("k%03d", random.IntN(200))): {Value: fmt.Sprint(i, strings.Repeat("v", 2000))}}
			if i%3 == 0 {
				writes[fixture.UserKey(fmt.Sprintf("k%03d", random.IntN(200)))] = nil
			}
			write(writes)
		}
	}
	for range 4 {
		some(60)
		flush()
	}
	some(10)
	keep := time.Duration(0)
	if err := db.Compact(t.Context(), local.CompactOptions{Keep: &keep}); err != nil { // so that the log cannot replace a table
		t.Fatal(err)
	}
	some(10)
	flush()
	some(10)
	lost := c.Model.Rev() // the snapshot has everything up to this revision
	snapshot := fixture.Snapshot(t, db)
	some(10)
	db.Close()
	c.Img = fixture.ReadImage(t, dir)
	want := c.Model.Newest().At(c.Clock.Ms)
	needed := 0
	search.Rounds(t, 15, func(t *testing.T, r *rand.Rand) {
		h := randomHarm(c, r)
		if strings.HasPrefix(h.name, log.Dir) {
			h = harmRecord(t, c, r, lost)
		}
		h.do(c.Img).Write(t, dir)
		o := repair.Options{Now: c.Clock.Now}
		bare, err := repair.PlanFor(t.Context(), nil, dir, o)
		if err != nil || bare.Nothing() {
			return
		}
		if bare.LossN > 0 {
			needed++
		}
		o.From = []string{snapshot.Path}
		plan, err := repair.InPlace(t.Context(), nil, dir, o)
		if err != nil {
			t.Fatalf("%v: Repair = %v; %+v", h, err, plan)
		}
		run := repairRun{c: c, plan: plan, img: h.do(c.Img), db: localtest.Open(t, dir, localtest.WithSizes(local.Options{ReadOnly: true, Now: c.Clock.Now}, s))}
		defer run.db.Close()
		got, _, err := fixture.Dump(run.db, engine.Newest)
		if err != nil {
			t.Fatalf("%v: %v", h, err)
		}
		if d := fixture.Differ(got, want); d != "" {
			t.Fatalf("%v: %s", h, d)
		}
		if err := run.past(); err != nil {
			t.Fatalf("%v: %v", h, err)
		}
	})
	t.Logf("%d would have lost something without the snapshot", needed)
}

// harmRecord damages a record of log/ with a revision up to last.
func harmRecord(t *testing.T, c *fixture.Sample, r *rand.Rand, last engine.Rev) (h harm) {
	t.Helper()
	places, _, err := log.List(vfs.At(fixture.ImageFS{Img: c.Img}, "db"))
	if err != nil {
		t.Fatal(err)
	}
	n := 0
	err = log.Walk(t.Context(), vfs.At(fixture.ImageFS{Img: c.Img}, "db"), places, nil, func(p *log.Piece) error {
		if p.Seg.Folder == log.Dir && p.Rec.Rev <= last {
			if n++; r.IntN(n) == 0 {
				h = harm{p.Seg.File(), "flip", int(p.Before.Offset) + r.IntN(int(p.End-p.Before.Offset))}
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return h
}
