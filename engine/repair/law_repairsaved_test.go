package repair_test

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/internal/localtest"
	"kvsh/engine/internal/testhook"
	"kvsh/engine/local"
	"kvsh/engine/repair"
)

// A oldBackup is a snapshot that a repair may use.
type oldBackup struct {
	path  string
	rev   engine.Rev
	other bool // it was made of a copy that has gone on in another way
}

func (s *oldBackup) String() string {
	if s.other {
		return fmt.Sprintf("another copy at revision %d", s.rev)
	}
	return fmt.Sprintf("revision %d", s.rev)
}

// firstRev returns the first revision whose state can be read.
func firstRev(c *fixture.Sample) engine.Rev {
	man, err := manifest.Decode(manifest.File, c.Img[manifest.File])
	if err != nil {
		panic(err) // a bug of the test: the image is not damaged
	}
	return man.FirstReadable()
}

// saveBackups makes snapshots of five states of the case. Then it makes three of a copy with other writes
// that has moved, so that it uses the same revisions, and three of one that has skipped them.
func saveBackups(t *testing.T, c *fixture.Sample) (all []*oldBackup) {
	t.Helper()
	dir := filepath.Join(fixture.Dir(t), "db")
	c.Img.Write(t, dir)
	db := localtest.Open(t, dir, localtest.WithSizes(local.Options{MustExist: true, Now: c.Clock.Now}, fixture.SmallSizes))
	defer db.Close()
	save := func(rev engine.Rev, other bool) {
		s := &oldBackup{path: fmt.Sprintf("%s-%d-%t.kvs", dir, rev, other), rev: rev, other: other}
		if _, err := db.SaveSnapshot(t.Context(), rev, local.SnapshotOptions{Path: s.path}); err != nil {
			t.Fatal(err)
		}
		all = append(all, s)
	}
	first, last := firstRev(c), c.Model.Rev()
	for i := range engine.Rev(5) {
		save(max(1, first+(last-first)*i/4), false)
	}
	restored := all[len(all)-2].path
	for _, isMove := range []bool{true, false} {
		target := fmt.Sprint(dir, "-", isMove)
		if _, err := backup.Restore(t.Context(), restored, target, backup.Options{Now: c.Clock.Now, IsMove: isMove}); err != nil {
			t.Fatal(err)
		}
		db = localtest.Open(t, target, localtest.WithSizes(local.Options{MustExist: true, Now: c.Clock.Now}, fixture.SmallSizes))
		defer db.Close()
		for i := range 3 {
			rev := fixture.MustUpdate(t, db, map[string]*fixture.Cell{fixture.UserKey(fmt.Sprint("other", i)): {Value: "other"}, fixture.UserKey(fmt.Sprintf("k%03d", i)): nil})
			save(rev, true)
		}
	}
	return all
}

// notLess compares the repaired database with what a restore of each snapshot would give. Every key that is
// right there is right in the repaired database, too.
func (r *repairRun) notLess() error {
	got, _, err := fixture.Dump(r.db, engine.Newest)
	if err != nil {
		return err
	}
	want := r.c.Model.Newest().At(r.c.Clock.Ms)
	for _, s := range r.from {
		if s.other {
			continue
		}
		keys := maps.Clone(want)
		maps.Copy(keys, got)
		for ikey := range keys {
			hasChanged := slices.ContainsFunc(r.c.Model.Writes[s.rev+1:], func(w map[string]*fixture.Cell) bool { _, is := w[ikey]; return is })
			_, exists := want[ikey]
			if w := want[ikey]; !hasChanged && (exists || s.rev >= firstRev(r.c)) && got[ikey] != w {
				return fmt.Errorf("key %q = %q, but a restore of %v gives the right %q; plan %s", ikey, got[ikey].Value, s, w.Value, planText(r.plan))
			}
		}
	}
	return nil
}

// noFalseAlarm compares a plan that knows every key that is affected with the writes that were made. The newest
// write of each of these keys is lost.
func (r *repairRun) noFalseAlarm() error {
	for _, l := range r.plan.Lost {
		ikey := string(table.AppendKey(nil, l.Family, l.Key))
		isLost := slices.ContainsFunc(r.c.Model.Writes[l.Rev+1:], func(w map[string]*fixture.Cell) bool { _, is := w[ikey]; return is })
		if r.plan.Complete && !isLost {
			return fmt.Errorf("the plan says that key %q is affected, but nothing was written to it after revision %d", ikey, l.Rev)
		}
	}
	return nil
}

// count compares the number of lost versions in the plan with how many are missing.
func (r *repairRun) count(t *testing.T) error {
	if r.c.Versions == nil {
		dir := filepath.Join(fixture.Dir(t), "db")
		r.c.Img.Write(t, dir)
		db := localtest.Open(t, dir, localtest.WithSizes(local.Options{ReadOnly: true, Now: r.c.Clock.Now}, fixture.SmallSizes))
		defer db.Close()
		r.c.Versions = versionsOf(t, db)
	}
	planned, last := int64(0), r.plan.Rev
	for _, l := range r.plan.Losses {
		switch {
		case l.File == manifest.File:
			return nil // without MANIFEST, nobody knows which tables had been merged
		case strings.HasPrefix(l.File, table.Dir):
			planned += l.N
		default:
			last = max(last, l.Last)
		}
	}
	if newest := r.c.Model.Rev(); last < newest && !r.plan.AtLeast {
		return fmt.Errorf("the plan ends at revision %d, and does not say that %d may be lost: %s", last, newest, planText(r.plan))
	}
	newest := make(map[string]engine.Rev)
	for v := range r.c.Versions {
		newest[v.Key] = max(newest[v.Key], v.Rev)
	}
	now := r.c.Model.Newest().At(r.c.Clock.Ms)
	missing, example := int64(0), fixture.Version{}
	have := versionsOf(t, r.db)
	for v := range r.c.Versions {
		isLogged := slices.ContainsFunc(r.plan.Losses, func(l repair.Loss) bool {
			return !strings.HasPrefix(l.File, table.Dir) && l.First <= v.Rev && v.Rev <= r.lastOf(&l)
		})
		// A snapshot does not have the versions that were replaced or deleted before it was made. Then the plan says
		// which states are inexact.
		_, exists := now[v.Key]
		if !have[v] && !isLogged && (len(r.from) == 0 || (exists && v.Rev == newest[v.Key])) {
			missing++
			example = v
		}
	}
	if missing > planned || (missing < planned && len(r.from) == 0) {
		return fmt.Errorf("the plan says that %d versions are lost, but %d are missing, such as revision %d of %q: %s", planned, missing, example.Rev, example.Key, planText(r.plan))
	}
	return nil
}

// versionsOf returns all versions in a database.
func versionsOf(t *testing.T, db *local.DB) map[fixture.Version]bool {
	t.Helper()
	b, _, err := testhook.InternalsOf(db).Reload()
	if err != nil {
		t.Fatal(err)
	}
	defer b.Release()
	sources, err := b.Sources(&table.Query{KeysOnly: true}, table.Newest)
	if err != nil {
		t.Fatal(err)
	}
	all := make(map[fixture.Version]bool)
	err = table.Each(t.Context(), table.Merge(sources, false), func(v *table.Version) error {
		all[fixture.Version{Key: string(v.Key), Rev: v.Rev}] = true
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// What a repair could not bring back, a later one does if it gets a snapshot that has it.
func TestRepairAgain(t *testing.T) {
	dir := filepath.Join(fixture.Dir(t), "db")
	db := localtest.Open(t, dir, local.Options{})
	defer db.Close()
	fixture.MustUpdate(t, db, map[string]*fixture.Cell{fixture.UserKey("a"): {Value: "1"}})
	before, err := os.Stat(filepath.Join(dir, log.Dir, log.SegmentName(1)))
	if err != nil {
		t.Fatal(err)
	}
	fixture.MustUpdate(t, db, map[string]*fixture.Cell{fixture.UserKey("b"): {Value: "2"}})
	snapshot := fixture.Snapshot(t, db)
	fixture.MustUpdate(t, db, map[string]*fixture.Cell{fixture.UserKey("c"): {Value: "3"}})
	fixture.Ruin(t, filepath.Join(dir, log.Dir, log.SegmentName(1)), before.Size()+20, 2)
	if _, err := repair.InPlace(t.Context(), nil, dir, repair.Options{AcceptLoss: 1}); err != nil {
		t.Fatal(err)
	}
	tables, err := filepath.Glob(filepath.Join(dir, table.Dir, "*"))
	if err != nil || len(tables) == 0 {
		t.Fatalf("tables of the repaired database: %v, %v", tables, err)
	}
	for _, name := range tables {
		if err := os.Remove(name); err != nil {
			t.Fatal(err)
		}
	}
	if plan, err := repair.InPlace(t.Context(), nil, dir, repair.Options{From: []string{snapshot.Path}}); err != nil {
		t.Fatalf("Repair = %+v, %v", plan, err)
	}
	again := localtest.Open(t, dir, local.Options{ReadOnly: true})
	defer again.Close()
	got, _, err := fixture.Dump(again, engine.Newest)
	if d := fixture.Differ(got, fixture.State{fixture.UserKey("a"): {Value: "1"}, fixture.UserKey("b"): {Value: "2"}, fixture.UserKey("c"): {Value: "3"}}); d != "" || err != nil {
		t.Errorf("after the second repair: %s, %v", d, err)
	}
}

// If no file of a database tells its id, a repair compares a snapshot with the log. It refuses one of another
// database.
func TestRepairFromOther(t *testing.T) {
	parent := fixture.Dir(t)
	dir := filepath.Join(parent, "db")
	db := localtest.Open(t, dir, local.Options{})
	defer db.Close()
	fixture.MustUpdate(t, db, map[string]*fixture.Cell{fixture.UserKey("a"): {Value: "1"}})
	// Both commits have revision 1. So they must have different times.
	other := localtest.Open(t, filepath.Join(parent, "other"), local.Options{Now: func() time.Time { return time.Now().Add(-time.Hour) }})
	defer other.Close()
	fixture.MustUpdate(t, other, map[string]*fixture.Cell{fixture.UserKey("a"): {Value: "2"}})
	snapshot := fixture.Snapshot(t, other)
	for _, name := range []string{manifest.File, manifest.CopyFile, log.MarkFile} {
		if err := os.Remove(filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	if plan, err := repair.PlanFor(t.Context(), nil, dir, repair.Options{From: []string{snapshot.Path}}); !errors.Is(err, engine.ErrInvalid) {
		t.Errorf("PlanFor = %+v, %v, want engine.ErrInvalid", plan, err)
	}
}

// planText formats the losses of a plan.
func planText(p *repair.Plan) string {
	var s strings.Builder
	fmt.Fprintf(&s, "%d lost, revision %d, inexact %d-%d", p.LossN, p.Rev, p.InexactFrom, p.InexactTo)
	for _, l := range p.Losses {
		from, to := l.Range()
		fmt.Fprintf(&s, "; %s: %s: revisions %d-%d, N %d, keys %q-%q", l.File, l.Reason, l.First, l.Last, l.N, from, to)
	}
	return s.String()
}
