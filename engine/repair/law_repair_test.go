package repair_test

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
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/internal/localtest"
	"kvsh/engine/internal/testhook"
	"kvsh/engine/local"
	"kvsh/engine/repair"
	"kvsh/scripts/search"
)

// A harm is damage to one file of a database.
type harm struct {
	name string
	what string // flip, zero, block, cut or gone, see do
	at   int
}

func (h harm) String() string { return fmt.Sprintf("%s: %s at byte %d", h.name, h.what, h.at) }

// do returns the image with the damage. If an earlier harm has removed the place, it does nothing.
func (h harm) do(img fixture.Image) fixture.Image {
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

// randomHarm returns random damage. Half of the time it is to a random byte of the database, otherwise to
// a random file.
func randomHarm(c *fixture.Sample, r *rand.Rand) harm {
	var files []string
	total := 0
	for _, name := range c.Img.Files() {
		files = append(files, name)
		total += len(c.Img[name])
	}
	h := harm{name: files[r.IntN(len(files))], what: []string{"flip", "zero", "block", "cut", "gone"}[r.IntN(5)]}
	if r.IntN(2) == 0 {
		h.at = r.IntN(total)
		for _, h.name = range files {
			if h.at < len(c.Img[h.name]) {
				return h
			}
			h.at -= len(c.Img[h.name])
		}
	}
	if len(c.Img[h.name]) == 0 {
		h.what = "gone"
		return h
	}
	h.at = r.IntN(len(c.Img[h.name]))
	return h
}

// forgetfulSample returns the case after its history was deleted and its tables were merged into one with
// several blocks. So the log cannot replace what is lost.
func forgetfulSample(t *testing.T, c *fixture.Sample) *fixture.Sample {
	t.Helper()
	ctx := context.Background()
	dir := filepath.Join(fixture.Dir(t), "db")
	c.Img.Write(t, dir)
	f := &fixture.Sample{Model: &fixture.Model{States: slices.Clone(c.Model.States), Stamps: slices.Clone(c.Model.Stamps), Writes: slices.Clone(c.Model.Writes)}, Clock: &fixture.Clock{Ms: c.Clock.Ms}}
	s := fixture.SmallSizes
	s.MergeStep, s.Segment, s.Flush = 1<<20, 64<<10, 1<<20
	db := localtest.Open(t, dir, localtest.WithSizes(local.Options{MustExist: true, Now: f.Clock.Now, Author: "w"}, s))
	defer db.Close()
	write := func(writes map[string]*fixture.Cell) {
		f.Clock.Ms += 5
		fixture.MustUpdate(t, db, writes)
		f.Model.Made(writes, f.Clock.Now())
	}
	for i := range 40 {
		write(map[string]*fixture.Cell{fixture.UserKey(fmt.Sprintf("k%03dx", i*2)): {Value: strings.Repeat("v", 3000)}})
	}
	keep := time.Duration(0)
	if err := db.Compact(ctx, local.CompactOptions{Keep: &keep}); err != nil {
		t.Fatal(err)
	}
	for i := range 5 {
		write(map[string]*fixture.Cell{fixture.UserKey(fmt.Sprintf("k%03dx", i*2)): {Value: "new"}, fixture.UserKey(fmt.Sprint("k00", i)): nil})
	}
	f.Img = fixture.ReadImage(t, dir)
	f.Past = []engine.Rev{f.Model.Rev() - 3, f.Model.Rev()}
	return f
}

// nestedSample returns the case after values were written that contain segments of its own log, as if
// somebody kept backups in the database.
func nestedSample(t *testing.T, c *fixture.Sample) *fixture.Sample {
	t.Helper()
	dir := filepath.Join(fixture.Dir(t), "db")
	c.Img.Write(t, dir)
	f := &fixture.Sample{Model: &fixture.Model{States: slices.Clone(c.Model.States), Stamps: slices.Clone(c.Model.Stamps), Writes: slices.Clone(c.Model.Writes)}, Clock: &fixture.Clock{Ms: c.Clock.Ms}}
	s := fixture.SmallSizes
	s.Segment, s.Flush = 64<<10, 1<<20
	db := localtest.Open(t, dir, localtest.WithSizes(local.Options{MustExist: true, Now: f.Clock.Now, Author: "w"}, s))
	defer db.Close()
	for i := range 12 {
		f.Clock.Ms += 5
		writes := map[string]*fixture.Cell{fixture.UserKey(fmt.Sprintf("n%02d", i)): {Value: fmt.Sprint(i)}}
		for name, b := range fixture.ReadImage(t, dir) {
			if strings.HasPrefix(name, log.Dir+"/0") && len(b) > 0 && len(b) < 8<<10 && i%2 == 0 {
				writes[fixture.UserKey(fmt.Sprintf("n%02d", i))] = &fixture.Cell{Value: string(b)}
			}
		}
		fixture.MustUpdate(t, db, writes)
		f.Model.Made(writes, f.Clock.Now())
	}
	f.Img = fixture.ReadImage(t, dir)
	f.Past = []engine.Rev{f.Model.Rev() - 3, f.Model.Rev()}
	return f
}

// If the beginning of a record is damaged, a repair must not use records that are in its value.
func TestRepairValueOfRecords(t *testing.T) {
	dir := filepath.Join(fixture.Dir(t), "db")
	db := localtest.Open(t, dir, local.Options{})
	defer db.Close()
	fixture.MustUpdate(t, db, map[string]*fixture.Cell{fixture.UserKey("a"): {Value: "1"}})
	before, err := os.ReadFile(filepath.Join(dir, log.Dir, log.SegmentName(1)))
	if err != nil {
		t.Fatal(err)
	}
	var other []byte // the log of another database
	for rev := range engine.Rev(20) {
		r, _ := log.AppendRecord(nil, &log.Record{Rev: rev + 1, Stamp: engine.Stamp(rev) + 1<<50, Origin: 1}, []log.Operation{{Op: log.OpSet, Key: []byte("a"), Value: []byte("other")}})
		other = log.AppendFrame(other, r)
	}
	fixture.MustUpdate(t, db, map[string]*fixture.Cell{fixture.UserKey("backup"): {Value: string(other)}})
	for i := range 10 {
		fixture.MustUpdate(t, db, map[string]*fixture.Cell{fixture.UserKey(fmt.Sprint("after", i)): {Value: "1"}})
	}
	fixture.Ruin(t, filepath.Join(dir, log.Dir, log.SegmentName(1)), int64(len(before)), 2)
	plan, err := repair.PlanFor(t.Context(), nil, dir, repair.Options{})
	if err != nil || plan.LossN != 1 || plan.Losses[0].First != 2 {
		t.Errorf("PlanRepair = %+v, %v, want to lose revision 2", plan, err)
	}
}

// A repair does not follow links to files outside of the database.
func TestRepairFollowsNoLink(t *testing.T) {
	for _, folder := range []string{log.Dir, table.Dir} {
		dir := filepath.Join(fixture.Dir(t), "db")
		fixture.NewSample(t).Img.Write(t, dir)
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
	c     *fixture.Sample
	harms []harm
	from  []*oldBackup  // the snapshots that the repair may use
	anyOf bool          // it uses the best of them
	img   fixture.Image // the damaged database
	dir   string        // the directory of the database
	plan  *repair.Plan
	db    *local.DB // the repaired database
}

func (r *repairRun) run(t *testing.T) error {
	ctx := context.Background()
	r.img = r.c.Img
	for _, h := range r.harms {
		r.img = h.do(r.img)
	}
	defer os.RemoveAll(filepath.Dir(r.dir))
	r.img.Write(t, r.dir)
	o := repair.Options{Now: r.c.Clock.Now}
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
	if changed := r.img.Changed(fixture.ReadImage(t, r.dir)); changed != "" {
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
		db := localtest.Open(t, r.dir, localtest.WithSizes(local.Options{MustExist: true, Now: r.c.Clock.Now}, fixture.SmallSizes))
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
	r.db = localtest.Open(t, r.dir, localtest.WithSizes(local.Options{MustExist: true, Now: r.c.Clock.Now}, fixture.SmallSizes))
	defer r.db.Close()
	if err := errors.Join(r.truth(), r.past(), r.notWorse(), r.notLess(), r.noFalseAlarm(), r.count(t)); err != nil {
		return err
	}
	if err := r.nextWrite(); err != nil {
		return err
	}
	return testhook.InternalsOf(r.db).Maintain(ctx, 3)
}

// nextWrite writes to the repaired database. The write must not get a revision that was used before
// the damage. It may skip revisions only if MARK or MANIFEST is damaged, because they rule out later
// commits.
func (r *repairRun) nextWrite() error {
	rev, err := fixture.UpdateAll(r.db, map[string]*fixture.Cell{"other\x00x": {}})
	if err != nil || rev <= r.c.Model.Rev() {
		return fmt.Errorf("a write after the repair = revision %d, %v, want one after %d", rev, err, r.c.Model.Rev())
	}
	maySkip := slices.ContainsFunc(r.harms, func(h harm) bool { return h.name == log.MarkFile || h.name == manifest.File })
	if hasSkipped := rev > r.plan.Rev+engine.MinFork; rev != r.plan.Rev+1 && !(maySkip && hasSkipped) {
		return fmt.Errorf("a write after the repair = revision %d, want %d", rev, r.plan.Rev+1)
	}
	return nil
}

// same compares a directory with the damaged database. Only locks/ may be new, and in MARK the boot
// id and a time may differ.
func (r *repairRun) same(t *testing.T, dir string) error {
	is, was := fixture.ReadImage(t, dir), maps.Clone(r.img)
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
	if changed := was.Changed(is); changed != "" {
		return errors.New(changed)
	}
	return nil
}

// truth compares the repaired database with the undamaged one. The plan must mention every
// difference.
func (r *repairRun) truth() error {
	got, rev, err := fixture.Dump(r.db, engine.Newest)
	if err != nil {
		return fmt.Errorf("read after the repair: %w", err)
	}
	if rev != r.plan.Rev {
		return fmt.Errorf("the newest revision is %d, planned was %d", rev, r.plan.Rev)
	}
	want := r.c.Model.Newest().At(r.c.Clock.Ms)
	if r.plan.LossN == 0 {
		if d := fixture.Differ(got, want); d != "" || rev != r.c.Model.Rev() {
			return fmt.Errorf("without loss, revision %d of %d: %s", rev, r.c.Model.Rev(), d)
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
		keys[ikey] = fixture.Cell{}
	}
	for ikey := range keys {
		g, inGot := got[ikey]
		w, inWant := want[ikey]
		l, inPlan := planned[ikey]
		if inPlan && (inGot != (l.Left == repair.LeftValue) || string(l.Value) != g.Value) {
			return fmt.Errorf("key %q falls back to %+v in the plan, but has %v", ikey, l, g)
		}
		if (inGot == inWant && g == w) || inPlan || slices.ContainsFunc(r.plan.Losses, func(l repair.Loss) bool { return r.explains(&l, ikey, inGot) }) {
			continue
		}
		return fmt.Errorf("key %q = %q, %t, want %q, %t, and the plan does not say so: %s", ikey, g.Value, inGot, w.Value, inWant, planText(r.plan))
	}
	return nil
}

// explains reports whether a loss is the reason for the wrong value of a key that the plan
// does not name.
func (r *repairRun) explains(l *repair.Loss, ikey string, isThere bool) bool {
	states := r.c.Model.States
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
		return r.c.Model.Rev() // without MARK, nobody knows where the log ended
	}
	return l.Last
}

// past compares earlier states. All are right, except those that the plan mentions.
func (r *repairRun) past() error {
	for at := engine.Rev(1); at <= min(r.plan.Rev, r.c.Model.Rev()); at++ {
		if (at >= r.plan.InexactFrom && at < r.plan.InexactTo) || (at%7 != 0 && !slices.Contains(r.c.Past, at)) {
			continue
		}
		got, _, err := fixture.Dump(r.db, at)
		if errors.Is(err, engine.ErrHistoryGone) {
			if r.forgot(at) {
				continue
			}
		}
		if err != nil {
			return fmt.Errorf("revision %d: %w; plan %s", at, err, planText(r.plan))
		}
		if d := fixture.Differ(got, r.c.Model.Past(at)); d != "" {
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
	return at < firstRev(r.c) || at+1 < first || first == 0
}

// notWorse reads each key from the damaged and the repaired database. If the damaged one can read a
// key, the repaired one can, too.
func (r *repairRun) notWorse() error {
	ctx := context.Background()
	before, err := local.Open("db", localtest.WithSizes(local.Options{Now: r.c.Clock.Now, FS: fixture.ImageFS{Img: r.img}, ReadOnly: true}, fixture.SmallSizes))
	if err != nil {
		return nil
	}
	defer before.Close()
	get := func(db *local.DB, ikey string) (fixture.Cell, error) {
		var c fixture.Cell
		family, key := table.SplitKey([]byte(ikey))
		err := db.View(ctx, func(tx engine.Tx) error {
			e, err := tx.In(string(family)).Get(string(key))
			c = fixture.CellOf(e)
			return err
		})
		return c, err
	}
	for ikey, want := range r.c.Model.Newest().At(r.c.Clock.Ms) {
		was, err := get(before, ikey)
		if err != nil || was != want {
			continue
		}
		if is, err := get(r.db, ikey); err != nil || is != want {
			return fmt.Errorf("Get(%q) = %q, %v after the repair, and was %q before", ikey, is.Value, err, was.Value)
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
	c := fixture.NewSample(t)
	forgetful, nested := forgetfulSample(t, c), nestedSample(t, c)
	kinds := make(map[string]int)
	saved := map[*fixture.Sample][]*oldBackup{c: saveBackups(t, c), nested: saveBackups(t, nested), forgetful: saveBackups(t, forgetful)}
	saved[forgetful] = append(saved[forgetful], saved[c]...)
	tryFrom := func(t *testing.T, c *fixture.Sample, from []*oldBackup, anyOf bool, harms ...harm) {
		run := repairRun{c: c, harms: harms, from: from, anyOf: anyOf, dir: filepath.Join(fixture.Dir(t), "db")}
		if err := fixture.Guarded(func() error { return run.run(t) }); err != nil {
			t.Fatalf("%v with %v (any: %t): %v", harms, from, anyOf, err)
		}
		kinds[run.kind()]++
	}
	try := func(t *testing.T, c *fixture.Sample, harms ...harm) { tryFrom(t, c, nil, false, harms...) }
	try(t, c, harm{name: log.MarkFile, what: "gone"})
	for _, c := range []*fixture.Sample{c, forgetful, nested} {
		lost := []harm{{name: manifest.File, what: "gone"}, {name: manifest.CopyFile, what: "gone"}}
		try(t, c, lost...)
		for _, name := range c.Img.Files() { // remove everything except the tables
			if name == log.MarkFile || strings.HasPrefix(name, log.Dir) || strings.HasPrefix(name, log.HistoryDir) {
				lost = append(lost, harm{name: name, what: "gone"})
			}
		}
		try(t, c, lost...)
	}
	for _, c := range []*fixture.Sample{c, forgetful} {
		from := saved[c][4:11] // the newest state, and three each of two other copies
		segment := harm{name: log.Dir + "/" + lastSegmentOf(c), what: "gone"}
		tryFrom(t, c, from[:1], false, segment)
		tryFrom(t, c, from[1:4], false, segment, harm{name: firstTableOf(c), what: "gone"})
		tryFrom(t, c, from[4:], false, segment, harm{name: firstTableOf(c), what: "gone"})
		tryFrom(t, c, from, true, segment, harm{name: firstTableOf(c), what: "gone"})
		var all []harm // only MARK is left
		for _, name := range c.Img.Files() {
			if name != log.MarkFile {
				all = append(all, harm{name: name, what: "gone"})
			}
		}
		tryFrom(t, c, from[:1], false, all...)
	}
	for _, name := range forgetful.Img.Files() {
		if strings.HasSuffix(name, table.Suffix) {
			// The backup of a restored copy has the highest revision, but the database's own is newer.
			tryFrom(t, forgetful, []*oldBackup{saved[c][4], saved[c][10]}, true, harm{name: name, what: "gone"})
			try(t, forgetful, harm{name, "block", len(forgetful.Img[name]) / 2})
		}
	}
	for _, name := range c.Img.Files() {
		if strings.HasSuffix(name, table.Suffix) { // a block and the index, so nothing tells the keys of the block
			end := len(c.Img[name])
			try(t, c, harm{name, "block", 110}, harm{name, "block", end - 259}, harm{name: log.HistoryDir + "/" + middleSegmentOf(c), what: "gone"})
		}
	}
	if kinds["nothing to do"] == 0 || kinds["with loss"] == 0 {
		t.Errorf("the first repairs were %v, want one with a loss", kinds)
	}
	search.Rounds(t, 5, func(t *testing.T, r *rand.Rand) {
		which := []*fixture.Sample{c, c, forgetful, nested}[r.IntN(4)]
		harms := make([]harm, 1+max(0, r.IntN(9)-4))
		for i := range harms {
			harms[i] = randomHarm(which, r)
		}
		var from []*oldBackup
		for range r.IntN(4) {
			from = append(from, saved[which][r.IntN(len(saved[which]))])
		}
		tryFrom(t, which, from, r.IntN(3) == 0, harms...)
	})
	t.Log(kinds)
}
