package repair_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/internal/localtest"
	"kvsh/engine/local"
	"kvsh/engine/repair"
	"kvsh/engine/vfs"
	"kvsh/scripts/search"
)

// An exchangeFaultFS is a faultFS that can exchange names.
type exchangeFaultFS struct{ *fixture.FaultFS }

func (s exchangeFaultFS) Exchange(a, b string) error {
	return s.Change("exchange "+filepath.Base(a), func() error { return vfs.OS.(vfs.Exchanger).Exchange(a, b) })
}

// If a repair fails or is killed at any call, the damaged or the repaired database is at the path,
// and the next repair has the same result. On file systems that cannot exchange names, both may
// have other names.
func TestLawRepairFaults(t *testing.T) {
	c := fixture.NewSample(t)
	parent := fixture.Dir(t)
	dir := filepath.Join(parent, "db")
	often := []harm{{log.Dir + "/" + lastSegmentOf(c), "block", 100}, {manifest.File, "flip", 40}, {firstTableOf(c), "flip", 200}}
	attempt := func(fsys vfs.FS) error {
		plan, err := repair.PlanFor(context.Background(), fsys, dir, repair.Options{Now: c.Clock.Now})
		if err != nil {
			return err
		}
		_, err = repair.InPlace(context.Background(), fsys, dir, repair.Options{AcceptLoss: plan.LossN, Now: c.Clock.Now})
		return err
	}
	results := make(map[string]int)
	search.Rounds(t, 5, func(t *testing.T, r *rand.Rand) {
		run := repairRun{c: c, harms: []harm{randomHarm(c, r)}, dir: dir}
		if r.IntN(2) == 0 {
			run.harms[0] = often[r.IntN(len(often))]
		}
		run.img = run.harms[0].do(c.Img)
		start := func() {
			if err := os.RemoveAll(parent); err != nil {
				t.Fatal(err)
			}
			run.img.Write(t, dir)
		}
		_, canExchange := vfs.OS.(vfs.Exchanger)
		exchange := canExchange && r.IntN(4) > 0
		open := func(f fixture.Fault) (*fixture.FaultFS, vfs.FS) {
			fsys := &fixture.FaultFS{FS: vfs.OS, Fault: f}
			if exchange {
				return fsys, exchangeFaultFS{fsys}
			}
			return fsys, fsys
		}
		read := func() fixture.State {
			db := localtest.Open(t, dir, localtest.WithSizes(local.Options{ReadOnly: true, Now: c.Clock.Now}, fixture.SmallSizes))
			defer db.Close()
			got, _, err := fixture.Dump(db, engine.Newest)
			if err != nil {
				t.Fatalf("%v: read: %v", run.harms, err)
			}
			return got
		}
		start()
		whole, fsys := open(fixture.Fault{})
		if err := attempt(fsys); err != nil {
			t.Fatalf("%v: %v", run.harms, err)
		}
		if len(whole.Names) == 0 {
			return // nothing is damaged
		}
		want := read()
		all := fixture.Faults(len(whole.Names), 0, whole.Writes)
		for range 5 {
			start()
			what := all[r.IntN(len(all))]
			if r.IntN(2) == 0 { // test the last calls more often, because they exchange the databases
				what = all[len(all)-1-r.IntN(len(all)/8)]
			}
			faulty, fsys := open(what)
			made := died(func() error { return attempt(fsys) })
			faulty.End()
			tag := fmt.Sprintf("%v: %v (%s), which made Repair = %v", run.harms, what, whole.Names[what.At-1], made)
			is := "the damaged database is there"
			if _, err := os.Stat(dir); err != nil && !exchange {
				is = "both have other names"
				if err := os.Rename(dir+manifest.FreshSuffix, dir); err != nil {
					t.Fatalf("%s: %v", tag, err)
				}
			}
			if changed := run.same(t, dir); changed != nil {
				if is != "both have other names" {
					is = "the repaired database is there"
				}
				kept, _ := filepath.Glob(dir + "-old-*")
				if !slices.ContainsFunc(kept, func(old string) bool { return run.same(t, old) == nil }) {
					t.Fatalf("%s: %v, and the damaged database is none of %v", tag, changed, kept)
				}
			}
			results[is]++
			if err := attempt(vfs.OS); err != nil {
				t.Fatalf("%s; the next Repair = %v", tag, err)
			}
			if d := fixture.Differ(read(), want); d != "" {
				t.Fatalf("%s: after the next one %s", tag, d)
			}
			report, err := repair.Check(context.Background(), vfs.OS, dir, true)
			if err != nil || report.Verdict != repair.VerdictClean {
				t.Fatalf("%s: Check = %v %v, %v", tag, report.Verdict, report.Faults, err)
			}
		}
	})
	t.Log(results)
}

// lastSegmentOf returns the name of the last segment of log/ that has records.
func lastSegmentOf(c *fixture.Sample) (last string) {
	for _, name := range c.Img.Files() {
		if rest, ok := strings.CutPrefix(name, log.Dir+"/"); ok && len(c.Img[name]) > 100 {
			last = rest
		}
	}
	return last
}

// middleSegmentOf returns a segment whose records are in the tables.
func middleSegmentOf(c *fixture.Sample) string {
	files := slices.DeleteFunc(c.Img.Files(), func(name string) bool { return !strings.HasPrefix(name, log.HistoryDir+"/0") })
	return filepath.Base(files[len(files)/2])
}

func firstTableOf(c *fixture.Sample) string {
	files := c.Img.Files()
	return files[slices.IndexFunc(files, func(name string) bool { return strings.HasSuffix(name, table.Suffix) })]
}

// died runs f as a process that may be killed.
func died(f func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			if _, ok := p.(fixture.Killed); !ok {
				panic(p)
			}
			err = errors.New("killed")
		}
	}()
	return f()
}
