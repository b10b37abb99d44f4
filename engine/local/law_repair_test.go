package local

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/log"
	"kvsh/engine/manifest"
	"kvsh/engine/repair"
	"kvsh/engine/table"
	"kvsh/scripts/search"
)

// These tests are of package repair. They need databases that only package local can write.

// A harm is damage to one file of a database.
type harm struct {
	name string
	what string // flip, zero, block, cut or gone, see do
	at   int
}

func (h harm) String() string { return fmt.Sprintf("%s: %s at byte %d", h.name, h.what, h.at) }

// do returns the image with the damage. If an earlier harm has removed the place, it does nothing.
func (h harm) do(img image) image {
	img = maps.Clone(img)
	b := slices.Clone(img[h.name])
	if len(b) <= h.at && h.what != "gone" {
		return img
	}
	switch h.what {
	case "flip":
		b[h.at] ^= 1 << (h.at % 8)
	case "zero":
		b[h.at] = 0
	case "block":
		clear(b[h.at:min(h.at+200, len(b))])
	case "cut":
		b = b[:h.at]
	case "gone":
		delete(img, h.name)
		return img
	}
	img[h.name] = b
	return img
}

// harm returns random damage. Half of the time it is to a random byte of the database, otherwise to
// a random file.
func (c *flipCase) harm(r *rand.Rand) harm {
	var files []string
	total := 0
	for _, name := range c.img.files() {
		files = append(files, name)
		total += len(c.img[name])
	}
	h := harm{name: files[r.IntN(len(files))], what: []string{"flip", "zero", "block", "cut", "gone"}[r.IntN(5)]}
	if r.IntN(2) == 0 {
		h.at = r.IntN(total)
		for _, h.name = range files {
			if h.at < len(c.img[h.name]) {
				return h
			}
			h.at -= len(c.img[h.name])
		}
	}
	if len(c.img[h.name]) == 0 {
		h.what = "gone"
		return h
	}
	h.at = r.IntN(len(c.img[h.name]))
	return h
}

// forgetful returns the case after its history was deleted and its tables were merged into one with
// several blocks. So the log cannot replace what is lost.
func (c *flipCase) forgetful(t *testing.T) *flipCase {
	t.Helper()
	ctx := context.Background()
	dir := filepath.Join(lawDir(t), "db")
	c.img.write(t, dir)
	f := &flipCase{model: &lawModel{states: slices.Clone(c.model.states), stamps: slices.Clone(c.model.stamps), writes: slices.Clone(c.model.writes)}, clock: &lawClock{ms: c.clock.ms}}
	s := lawSizes
	s.slice, s.segment, s.fold = 1<<20, 64<<10, 1<<20
	db := mustOpen(t, dir, Options{MustExist: true, Now: f.clock.now, Author: "w", sizes: s})
	defer db.Close()
	write := func(writes map[string]*cell) {
		f.clock.ms += 5
		mustUpdate(t, db, writes)
		f.model.made(writes, db.opts.now())
	}
	for i := range 40 {
		write(map[string]*cell{userIKey(fmt.Sprintf("k%03dx", i*2)): {value: strings.Repeat("v", 3000)}})
	}
	keep := time.Duration(0)
	if err := db.Compact(ctx, CompactOptions{Keep: &keep}); err != nil {
		t.Fatal(err)
	}
	for i := range 5 {
		write(map[string]*cell{userIKey(fmt.Sprintf("k%03dx", i*2)): {value: "new"}, userIKey(fmt.Sprint("k00", i)): nil})
	}
	f.img = readImage(t, dir)
	f.past = []engine.Rev{f.model.rev() - 3, f.model.rev()}
	return f
}

// nested returns the case after values were written that contain segments of its own log, as if
// somebody kept backups in the database.
func (c *flipCase) nested(t *testing.T) *flipCase {
	t.Helper()
	dir := filepath.Join(lawDir(t), "db")
	c.img.write(t, dir)
	f := &flipCase{model: &lawModel{states: slices.Clone(c.model.states), stamps: slices.Clone(c.model.stamps), writes: slices.Clone(c.model.writes)}, clock: &lawClock{ms: c.clock.ms}}
	s := lawSizes
	s.segment, s.fold = 64<<10, 1<<20
	db := mustOpen(t, dir, Options{MustExist: true, Now: f.clock.now, Author: "w", sizes: s})
	defer db.Close()
	for i := range 12 {
		f.clock.ms += 5
		writes := map[string]*cell{userIKey(fmt.Sprintf("n%02d", i)): {value: fmt.Sprint(i)}}
		for name, b := range readImage(t, dir) {
			if strings.HasPrefix(name, log.Dir+"/0") && len(b) > 0 && len(b) < 8<<10 && i%2 == 0 {
				writes[userIKey(fmt.Sprintf("n%02d", i))] = &cell{value: string(b)}
			}
		}
		mustUpdate(t, db, writes)
		f.model.made(writes, db.opts.now())
	}
	f.img = readImage(t, dir)
	f.past = []engine.Rev{f.model.rev() - 3, f.model.rev()}
	return f
}

// If the beginning of a record is damaged, a repair must not use records that are in its value.
func TestRepairValueOfRecords(t *testing.T) {
	dir := filepath.Join(lawDir(t), "db")
	db := mustOpen(t, dir, Options{})
	defer db.Close()
	mustUpdate(t, db, map[string]*cell{userIKey("a"): {value: "1"}})
	before, err := os.ReadFile(filepath.Join(dir, log.Dir, log.SegmentName(1)))
	if err != nil {
		t.Fatal(err)
	}
	var other []byte // the log of another database
	for rev := range engine.Rev(20) {
		r, _ := log.AppendRecord(nil, &log.Record{Rev: rev + 1, Stamp: engine.Stamp(rev) + 1<<50, Origin: 1}, []log.Operation{{Op: log.OpSet, Key: []byte("a"), Value: []byte("other")}})
		other = log.AppendFrame(other, r)
	}
	mustUpdate(t, db, map[string]*cell{userIKey("backup"): {value: string(other)}})
	for i := range 10 {
		mustUpdate(t, db, map[string]*cell{userIKey(fmt.Sprint("after", i)): {value: "1"}})
	}
	flip(t, filepath.Join(dir, log.Dir, log.SegmentName(1)), int64(len(before)), 2)
	plan, err := repair.PlanFor(t.Context(), nil, dir, repair.Options{})
	if err != nil || plan.LossN != 1 || plan.Losses[0].First != 2 {
		t.Errorf("PlanRepair = %+v, %v, want to lose revision 2", plan, err)
	}
}

// A repair does not follow links to files outside of the database.
func TestRepairFollowsNoLink(t *testing.T) {
	for _, folder := range []string{log.Dir, table.Dir} {
		dir := filepath.Join(lawDir(t), "db")
		newFlipCase(t).img.write(t, dir)
		path, aside := filepath.Join(dir, folder), filepath.Join(filepath.Dir(dir), folder)
		if err := errors.Join(os.Rename(path, aside), os.Symlink(aside, path)); err != nil {
			t.Fatal(err)
		}
		var bad *engine.CorruptError
		if plan, err := repair.PlanFor(t.Context(), nil, dir, repair.Options{}); !errors.As(err, &bad) || bad.File != folder {
			t.Errorf("PlanRepair with a link at %s = %+v, %v, want an error", folder, plan, err)
		}
	}
}

// A repairRun is a damaged database and its repair.
type repairRun struct {
	c     *flipCase
	harms []harm
	from  []*oldBackup // the snapshots that the repair may use
	anyOf bool         // it uses the best of them
	img   image        // the damaged database
	dir   string       // the directory of the database
	plan  *repair.Plan
	db    *DB // the repaired database
}

func (r *repairRun) run(t *testing.T) error {
	ctx := context.Background()
	r.img = r.c.img
	for _, h := range r.harms {
		r.img = h.do(r.img)
	}
	defer os.RemoveAll(filepath.Dir(r.dir))
	r.img.write(t, r.dir)
	o := repair.Options{Now: r.c.clock.now}
	for _, s := range r.from {
		o.From = append(o.From, s.path)
	}
	if r.anyOf {
		o.From, o.AnyOf = nil, o.From
	}
	var err error
	r.plan, err = repair.PlanFor(ctx, nil, r.dir, o)
	if errors.Is(err, repair.ErrNoSnapshot) || errors.Is(err, engine.ErrInvalid) {
		// If nothing tells which database this is, a repair may refuse the snapshots of other copies.
		if !slices.ContainsFunc(r.from, func(s *oldBackup) bool { return !s.other }) {
			o.From, o.AnyOf, r.from = nil, nil, nil
			r.plan, err = repair.PlanFor(ctx, nil, r.dir, o)
		}
	}
	if err != nil {
		return fmt.Errorf("PlanRepair: %w", err)
	}
	if changed := r.img.changed(readImage(t, r.dir)); changed != "" {
		return fmt.Errorf("after PlanRepair %s", changed)
	}
	if r.plan.LossN > 0 {
		var loss *repair.LossError
		if _, err := repair.InPlace(ctx, nil, r.dir, o); !errors.As(err, &loss) || loss.Plan.LossN != r.plan.LossN {
			return fmt.Errorf("Repair that accepts no loss = %v, want a LossError of %d", err, r.plan.LossN)
		}
	}
	o.AcceptLoss = r.plan.LossN
	done, err := repair.InPlace(ctx, nil, r.dir, o)
	if err != nil {
		return fmt.Errorf("Repair: %w", err)
	}
	if slices.ContainsFunc(r.plan.Losses, func(l repair.Loss) bool { return l.File == "" }) {
		return fmt.Errorf("the plan does not name the file of a loss: %+v", r.plan.Losses)
	}
	if r.plan.Nothing() {
		db := mustOpen(t, r.dir, Options{MustExist: true, Now: r.c.clock.now, sizes: lawSizes})
		defer db.Close()
		if err := engine.Set(ctx, db, "x", nil); err != nil {
			return fmt.Errorf("there is nothing to repair, but a write returns %w", err)
		}
		return nil
	}
	if err := r.same(t, done.Kept); err != nil {
		return fmt.Errorf("the old database: %w", err)
	}
	done.Kept = ""
	if !reflect.DeepEqual(done, r.plan) {
		return fmt.Errorf("Repair did\n%+v, planned was\n%+v", done, r.plan)
	}
	report, err := repair.Check(ctx, nil, r.dir, true)
	if err != nil || report.Verdict != repair.VerdictClean {
		return fmt.Errorf("Check after the repair = %v %v, %v", report.Verdict, report.Faults, err)
	}
	r.db = mustOpen(t, r.dir, Options{MustExist: true, Now: r.c.clock.now, sizes: lawSizes})
	defer r.db.Close()
	if err := errors.Join(r.truth(), r.past(), r.notWorse(), r.notLess(), r.noFalseAlarm(), r.count(t)); err != nil {
		return err
	}
	rev, err := updateAll(r.db, map[string]*cell{"other\x00x": {}})
	if err != nil || rev != r.plan.Rev+1 {
		return fmt.Errorf("a write after the repair = revision %d, %v, want %d", rev, err, r.plan.Rev+1)
	}
	return r.db.maintain(ctx, 3)
}

// same compares a directory with the damaged database. Only locks/ may be new, and in MARK the boot
// id and a time may differ.
func (r *repairRun) same(t *testing.T, dir string) error {
	is, was := readImage(t, dir), maps.Clone(r.img)
	for name := range is {
		if strings.HasPrefix(name, manifest.LocksDir) {
			delete(is, name)
		}
	}
	a, _ := log.DecodeMark(is[log.MarkFile])
	b, bad := log.DecodeMark(was[log.MarkFile])
	if a.Boot, a.SyncedAt = b.Boot, b.SyncedAt; a == b || bad == "" {
		delete(is, log.MarkFile)
		delete(was, log.MarkFile)
	}
	if changed := was.changed(is); changed != "" {
		return errors.New(changed)
	}
	return nil
}

// truth compares the repaired database with the undamaged one. The plan must mention every
// difference.
func (r *repairRun) truth() error {
	got, rev, err := dump(r.db, engine.Newest)
	if err != nil {
		return fmt.Errorf("read after the repair: %w", err)
	}
	if rev != r.plan.Rev {
		return fmt.Errorf("the newest revision is %d, planned was %d", rev, r.plan.Rev)
	}
	want := r.c.model.newest().at(r.c.clock.ms)
	if r.plan.LossN == 0 {
		if d := differ(got, want); d != "" || rev != r.c.model.rev() {
			return fmt.Errorf("without loss, revision %d of %d: %s", rev, r.c.model.rev(), d)
		}
		return nil
	}
	planned := make(map[string]repair.LostKey)
	for _, l := range r.plan.Lost {
		planned[string(table.AppendKey(nil, l.Family, l.Key))] = l
	}
	keys := maps.Clone(want)
	maps.Copy(keys, got)
	for ikey := range planned {
		keys[ikey] = cell{}
	}
	for ikey := range keys {
		g, inGot := got[ikey]
		w, inWant := want[ikey]
		l, inPlan := planned[ikey]
		if inPlan && (inGot != (l.Left == repair.LeftValue) || string(l.Value) != g.value) {
			return fmt.Errorf("key %q falls back to %+v in the plan, but has %v", ikey, l, g)
		}
		if inGot == inWant && g == w || inPlan || slices.ContainsFunc(r.plan.Losses, func(l repair.Loss) bool { return r.explains(&l, ikey, inGot) }) {
			continue
		}
		return fmt.Errorf("key %q = %q, %t, want %q, %t, and the plan does not say so: %s", ikey, g.value, inGot, w.value, inWant, planText(r.plan))
	}
	return nil
}

// explains reports whether a loss is the reason for the wrong value of a key that the plan
// does not name.
func (r *repairRun) explains(l *repair.Loss, ikey string, isThere bool) bool {
	states := r.c.model.states
	switch {
	case strings.HasPrefix(l.File, table.Dir):
		return !isThere && l.Has([]byte(ikey))
	case l.File == manifest.File:
		return true
	}
	for rev := l.First; rev <= r.lastOf(l) && int(rev) < len(states); rev++ {
		was, inBefore := states[rev-1][ikey]
		is, inAfter := states[rev][ikey]
		if inBefore != inAfter || was != is {
			return true
		}
	}
	return false
}

// lastOf returns the last revision that a loss in the log can have.
func (r *repairRun) lastOf(l *repair.Loss) engine.Rev {
	if l.File == log.MarkFile || strings.Contains(l.Reason, log.MarkFile) {
		return r.c.model.rev() // without MARK, nobody knows where the log ended
	}
	return l.Last
}

// past compares earlier states. All are right, except those that the plan mentions.
func (r *repairRun) past() error {
	for at := engine.Rev(1); at <= min(r.plan.Rev, r.c.model.rev()); at++ {
		if at >= r.plan.InexactFrom && at < r.plan.InexactTo || at%7 != 0 && !slices.Contains(r.c.past, at) {
			continue
		}
		got, _, err := dump(r.db, at)
		if errors.Is(err, engine.ErrHistoryGone) {
			if r.forgot(at) {
				continue
			}
		}
		if err != nil {
			return fmt.Errorf("revision %d: %w; plan %s", at, err, planText(r.plan))
		}
		if d := differ(got, r.c.model.past(at)); d != "" {
			return fmt.Errorf("revision %d: %s; plan %s", at, d, planText(r.plan))
		}
	}
	return nil
}

// forgot reports whether the state of a revision may be missing: it was before the damage, or the
// oldest records are lost.
func (r *repairRun) forgot(at engine.Rev) bool {
	first := engine.Rev(0)
	for name := range r.img {
		if rev, ok := log.ParseSegmentName(filepath.Base(name)); ok && len(r.img[name]) > 0 && (first == 0 || rev < first) {
			first = rev
		}
	}
	return at < r.c.first() || at+1 < first || first == 0
}

// notWorse reads each key from the damaged and the repaired database. If the damaged one can read a
// key, the repaired one can, too.
func (r *repairRun) notWorse() error {
	ctx := context.Background()
	before, err := Open("db", Options{Now: r.c.clock.now, FS: imageFS{r.img}, ReadOnly: true, sizes: lawSizes})
	if err != nil {
		return nil
	}
	defer before.Close()
	get := func(db *DB, ikey string) (cell, error) {
		var c cell
		family, key := table.SplitKey([]byte(ikey))
		err := db.View(ctx, func(tx engine.Tx) error {
			e, err := tx.In(string(family)).Get(string(key))
			c = cellOf(e)
			return err
		})
		return c, err
	}
	for ikey, want := range r.c.model.newest().at(r.c.clock.ms) {
		was, err := get(before, ikey)
		if err != nil || was != want {
			continue
		}
		if is, err := get(r.db, ikey); err != nil || is != want {
			return fmt.Errorf("Get(%q) = %q, %v after the repair, and was %q before", ikey, is.value, err, was.value)
		}
	}
	return nil
}

func (r *repairRun) kind() string {
	switch {
	case r.plan.Nothing():
		return "nothing to do"
	case r.plan.LossN > 0:
		return "with loss"
	}
	return "without loss"
}

// Whatever is damaged, in one place or in five, and whatever snapshots are given, a repair does what
// its plan says. The repaired database has no faults. The plan mentions everything that is lost. That is
// nothing that could be read before, and nothing that a restore of a snapshot would bring back. The
// damaged database is kept.
func TestLawRepair(t *testing.T) {
	c := newFlipCase(t)
	forgetful, nested := c.forgetful(t), c.nested(t)
	kinds := make(map[string]int)
	saved := map[*flipCase][]*oldBackup{c: c.save(t), nested: nested.save(t), forgetful: forgetful.save(t)}
	saved[forgetful] = append(saved[forgetful], saved[c]...)
	tryFrom := func(t *testing.T, c *flipCase, from []*oldBackup, anyOf bool, harms ...harm) {
		run := repairRun{c: c, harms: harms, from: from, anyOf: anyOf, dir: filepath.Join(lawDir(t), "db")}
		if err := guarded(func() error { return run.run(t) }); err != nil {
			t.Fatalf("%v with %v (any: %t): %v", harms, from, anyOf, err)
		}
		kinds[run.kind()]++
	}
	try := func(t *testing.T, c *flipCase, harms ...harm) { tryFrom(t, c, nil, false, harms...) }
	try(t, c, harm{name: log.MarkFile, what: "gone"})
	for _, c := range []*flipCase{c, forgetful, nested} {
		lost := []harm{{name: manifest.File, what: "gone"}, {name: manifest.CopyFile, what: "gone"}}
		try(t, c, lost...)
		for _, name := range c.img.files() { // remove everything except the tables
			if name == log.MarkFile || strings.HasPrefix(name, log.Dir) || strings.HasPrefix(name, log.HistoryDir) {
				lost = append(lost, harm{name: name, what: "gone"})
			}
		}
		try(t, c, lost...)
	}
	for _, c := range []*flipCase{c, forgetful} {
		from := saved[c][len(saved[c])-4:] // the newest state, and three of another copy
		if c == forgetful {
			from = saved[c][4:8]
		}
		segment := harm{name: log.Dir + "/" + c.lastSegment(), what: "gone"}
		tryFrom(t, c, from[:1], false, segment)
		tryFrom(t, c, from[1:], false, segment, harm{name: c.firstTable(), what: "gone"})
		tryFrom(t, c, from, true, segment, harm{name: c.firstTable(), what: "gone"})
		var all []harm // only MARK is left
		for _, name := range c.img.files() {
			if name != log.MarkFile {
				all = append(all, harm{name: name, what: "gone"})
			}
		}
		tryFrom(t, c, from[:1], false, all...)
	}
	for _, name := range forgetful.img.files() {
		if strings.HasSuffix(name, table.Suffix) {
			try(t, forgetful, harm{name, "block", len(forgetful.img[name]) / 2})
		}
	}
	for _, name := range c.img.files() {
		if strings.HasSuffix(name, table.Suffix) { // a block and the index, so nothing tells the keys of the block
			end := len(c.img[name])
			try(t, c, harm{name, "block", 110}, harm{name, "block", end - 259}, harm{name: log.HistoryDir + "/" + c.middleSegment(), what: "gone"})
		}
	}
	if kinds["nothing to do"] == 0 || kinds["with loss"] == 0 {
		t.Errorf("the first repairs were %v, want one with a loss", kinds)
	}
	search.Rounds(t, 5, func(t *testing.T, r *rand.Rand) {
		which := []*flipCase{c, c, forgetful, nested}[r.IntN(4)]
		harms := make([]harm, 1+max(0, r.IntN(9)-4))
		for i := range harms {
			harms[i] = which.harm(r)
		}
		var from []*oldBackup
		for range r.IntN(4) {
			from = append(from, saved[which][r.IntN(len(saved[which]))])
		}
		tryFrom(t, which, from, r.IntN(3) == 0, harms...)
	})
	t.Log(kinds)
}
