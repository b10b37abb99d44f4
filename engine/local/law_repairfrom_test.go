package local

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/log"
	"kvsh/engine/repair"
	"kvsh/engine/vfs"
	"kvsh/scripts/search"
)

// These tests are of package repair. They need databases that only package local can write.

// A repair with a snapshot and the later log loses no current key and brings back no deleted one.
// The damage is in tables, or in records that are older than the snapshot.
func TestLawRepairFrom(t *testing.T) {
	random := search.Rand(t)
	c := &flipCase{model: newLawModel(), clock: newLawClock()}
	parent := lawDir(t)
	dir := filepath.Join(parent, "db")
	s := lawSizes
	s.slice, s.segment, s.fold = 1<<20, 16<<10, 1<<20
	db := mustOpen(t, dir, Options{Now: c.clock.now, sizes: s})
	write := func(writes map[string]*cell) {
		c.clock.ms += 5
		mustUpdate(t, db, writes)
		c.model.made(writes, db.opts.now())
	}
	fold := func() {
		if err := db.fold(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	some := func(n int) {
		for i := range n {
			writes := map[string]*cell{userIKey(fmt.Sprintf("k%03d", random.IntN(200))): {value: fmt.Sprint(i, strings.Repeat("v", 2000))}}
			if i%3 == 0 {
				writes[userIKey(fmt.Sprintf("k%03d", random.IntN(200)))] = nil
			}
			write(writes)
		}
	}
	for range 4 {
		some(60)
		fold()
	}
	some(10)
	keep := time.Duration(0)
	if err := db.Compact(t.Context(), CompactOptions{Keep: &keep}); err != nil { // so that the log cannot replace a table
		t.Fatal(err)
	}
	some(10)
	fold()
	some(10)
	lost := db.end.Rev // the snapshot has everything up to this revision
	snapshot := snapshotTest(t, db)
	some(10)
	db.Close()
	c.img = readImage(t, dir)
	want := c.model.newest().at(c.clock.ms)
	needed := 0
	search.Rounds(t, 15, func(t *testing.T, r *rand.Rand) {
		h := c.harm(r)
		if strings.HasPrefix(h.name, log.Dir) {
			h = c.harmRecord(t, r, lost)
		}
		h.do(c.img).write(t, dir)
		o := repair.Options{Now: c.clock.now}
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
		run := repairRun{c: c, plan: plan, img: h.do(c.img), db: mustOpen(t, dir, Options{ReadOnly: true, Now: c.clock.now, sizes: s})}
		defer run.db.Close()
		got, _, err := dump(run.db, engine.Newest)
		if err != nil {
			t.Fatalf("%v: %v", h, err)
		}
		if d := differ(got, want); d != "" {
			t.Fatalf("%v: %s", h, d)
		}
		if err := run.past(); err != nil {
			t.Fatalf("%v: %v", h, err)
		}
	})
	t.Logf("%d would have lost something without the snapshot", needed)
}

// harmRecord damages a record of log/ with a revision up to last.
func (c *flipCase) harmRecord(t *testing.T, r *rand.Rand, last engine.Rev) (h harm) {
	t.Helper()
	places, _, err := log.List(vfs.At(imageFS{c.img}, "db"))
	if err != nil {
		t.Fatal(err)
	}
	n := 0
	err = log.Walk(t.Context(), vfs.At(imageFS{c.img}, "db"), places, nil, func(p *log.Piece) error {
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
