package local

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
	"kvsh/engine/log"
	"kvsh/engine/manifest"
	"kvsh/engine/repair"
	"kvsh/engine/table"
	"kvsh/engine/vfs"
	"kvsh/scripts/search"
)

// These tests are of package repair. They need databases that only package local can write.

// An exchangeFaultFS is a faultFS that can exchange names.
type exchangeFaultFS struct{ *faultFS }

func (s exchangeFaultFS) Exchange(a, b string) error {
	return s.change("exchange "+filepath.Base(a), func() error { return vfs.OS.(vfs.Exchanger).Exchange(a, b) })
}

// If a repair fails or is killed at any call, the damaged or the repaired database is at the path,
// and the next repair has the same result. On file systems that cannot exchange names, both may
// have other names.
func TestLawRepairFaults(t *testing.T) {
	c := newFlipCase(t)
	parent := lawDir(t)
	dir := filepath.Join(parent, "db")
	often := []harm{{log.Dir + "/" + c.lastSegment(), "block", 100}, {manifest.File, "flip", 40}, {c.firstTable(), "flip", 200}}
	attempt := func(fsys vfs.FS) error {
		plan, err := repair.PlanFor(context.Background(), fsys, dir, repair.Options{Now: c.clock.now})
		if err != nil {
			return err
		}
		_, err = repair.InPlace(context.Background(), fsys, dir, repair.Options{AcceptLoss: plan.LossN, Now: c.clock.now})
		return err
	}
	results := make(map[string]int)
	search.Rounds(t, 5, func(t *testing.T, r *rand.Rand) {
		run := repairRun{c: c, harms: []harm{c.harm(r)}, dir: dir}
		if r.IntN(2) == 0 {
			run.harms[0] = often[r.IntN(len(often))]
		}
		run.img = run.harms[0].do(c.img)
		start := func() {
			if err := os.RemoveAll(parent); err != nil {
				t.Fatal(err)
			}
			run.img.write(t, dir)
		}
		_, canExchange := vfs.OS.(vfs.Exchanger)
		exchange := canExchange && r.IntN(4) > 0
		open := func(f fault) (*faultFS, vfs.FS) {
			fsys := &faultFS{FS: vfs.OS, fault: f}
			if exchange {
				return fsys, exchangeFaultFS{fsys}
			}
			return fsys, fsys
		}
		read := func() lawState {
			db := mustOpen(t, dir, Options{ReadOnly: true, Now: c.clock.now, sizes: lawSizes})
			defer db.Close()
			got, _, err := dump(db, engine.Newest)
			if err != nil {
				t.Fatalf("%v: read: %v", run.harms, err)
			}
			return got
		}
		start()
		whole, fsys := open(fault{})
		if err := attempt(fsys); err != nil {
			t.Fatalf("%v: %v", run.harms, err)
		}
		if len(whole.names) == 0 {
			return // nothing is damaged
		}
		want := read()
		all := faults(len(whole.names), 0, whole.writes)
		for range 5 {
			start()
			what := all[r.IntN(len(all))]
			if r.IntN(2) == 0 { // test the last calls more often, because they exchange the databases
				what = all[len(all)-1-r.IntN(len(all)/8)]
			}
			faulty, fsys := open(what)
			made := died(func() error { return attempt(fsys) })
			faulty.end()
			tag := fmt.Sprintf("%v: %v (%s), which made Repair = %v", run.harms, what, whole.names[what.at-1], made)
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
			if d := differ(read(), want); d != "" {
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

// lastSegment returns the name of the last segment of log/ that has records.
func (c *flipCase) lastSegment() (last string) {
	for _, name := range c.img.files() {
		if rest, ok := strings.CutPrefix(name, log.Dir+"/"); ok && len(c.img[name]) > 100 {
			last = rest
		}
	}
	return last
}

// middleSegment returns a segment whose records are in the tables.
func (c *flipCase) middleSegment() string {
	files := slices.DeleteFunc(c.img.files(), func(name string) bool { return !strings.HasPrefix(name, log.HistoryDir+"/0") })
	return filepath.Base(files[len(files)/2])
}

func (c *flipCase) firstTable() string {
	files := c.img.files()
	return files[slices.IndexFunc(files, func(name string) bool { return strings.HasSuffix(name, table.Suffix) })]
}

// died runs f as a process that may be killed.
func died(f func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			if _, ok := p.(killed); !ok {
				panic(p)
			}
			err = errors.New("killed")
		}
	}()
	return f()
}
