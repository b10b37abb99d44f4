package local

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/disk/view"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/setting"
	"kvsh/scripts/search"
)

func (l *life) setKeep(keep string) {
	l.t.Helper()
	if err := l.db.SetSetting(l.t.Context(), setting.Keep, keep); err != nil {
		l.t.Fatal(err)
	}
}

// tick moves the clock and writes a small value.
func (l *life) tick(d time.Duration) {
	l.now = l.now.Add(d)
	l.set("counter", l.value(0, 0))
}

// A replaced value leaves the files of a database that is hardly ever written to.
func TestOldValueLeavesByAge(t *testing.T) {
	l := newLife(t)
	l.set("token", l.value(10, 0))
	l.set("token", l.value(10, 0))
	replaced := l.now
	for range 3 {
		l.tick(30 * oneDay)
	}
	if oldest := l.oldestDead(); !oldest.After(replaced) {
		t.Errorf("the value that was replaced at %v is still on the disk", oldest)
	}
}

// Old values also leave a database that forget replaces more often than once a day.
func TestOldValueLeavesDespiteForget(t *testing.T) {
	l := newLife(t)
	l.set("token", l.value(10, 0))
	l.set("token", l.value(10, 0))
	replaced := l.now
	for range 24 {
		l.tick(oneDay / 2)
		if err := l.db.Close(); err != nil {
			t.Fatal(err)
		}
		if err := Forget(t.Context(), "a.kv", "", []string{"other"}, l.options()); err != nil {
			t.Fatal(err)
		}
		l.db = mustOpen(t, "a.kv", l.options())
	}
	if oldest := l.oldestDead(); !oldest.After(replaced) {
		t.Errorf("the value that was replaced at %v is still on the disk", oldest)
	}
}

// The first commit after a pause does not keep older records on the disk.
func TestOldValueLeavesAfterPause(t *testing.T) {
	l := newLife(t)
	l.set("token", l.value(10, 0))
	l.set("token", l.value(10, 0))
	replaced := l.now
	l.tick(20 * oneDay)
	for range 3 {
		l.tick(25 * time.Hour)
	}
	if oldest := l.oldestDead(); !oldest.After(replaced) {
		t.Errorf("the value that was replaced at %v is still on the disk", oldest)
	}
	l.checkState()
}

// A value that expires during a pause is part of the last revision before the pause. It stays as long as that revision is
// readable, which is history.keep from the next commit on, and then leaves within the usual bound.
func TestExpiredValueLeavesAfterPause(t *testing.T) {
	l := newLife(t)
	l.set("token", l.value(10, 10*oneDay))
	expiry := l.now.Add(10 * oneDay)
	l.tick(20 * oneDay)
	for range 6 {
		l.tick(oneDay)
	}
	if got, _, err := fixture.Dump(l.db, 1); err != nil || len(got) != 1 {
		t.Errorf("revision 1, which was the newest 6 days ago = %v, %v, want the token", got, err)
	}
	for range 4 {
		l.tick(oneDay)
	}
	if oldest := l.oldestDead(); !oldest.After(expiry) {
		t.Errorf("the value that expired at %v is still on the disk", oldest)
	}
}

// A sweep goes on with each commit, and does not rewrite the tables that have nothing to drop.
func TestSweep(t *testing.T) {
	l := newLife(t)
	l.write(l.values("a", 300, 1000))
	static := l.manifest().Tables
	l.write(l.values("b", 300, 1000))
	l.write(l.values("c", 40, 1000))
	l.write(deletes(l.values("b", 300, 0)))
	l.write(l.values("c0020x", 1, 0))
	l.tick(10 * oneDay)
	l.tick(10 * oneDay)
	for range 15 {
		l.tick(time.Second)
	}
	if size := l.disk.size(); size > 375_000+int64(len(l.manifest().Tables))*smallParity {
		t.Errorf("340 KB of data take %d bytes", size)
	}
	for _, old := range static {
		if !slices.ContainsFunc(l.manifest().Tables, func(l manifest.TableLine) bool { return l.Ref.ID == old.Ref.ID }) {
			t.Errorf("the table from %q to %q was rewritten", old.First, old.Last)
		}
	}
	l.checkState()
}

// The size of history is limited even if the clock stands still, and if all of it belongs to one key.
func TestLargeValueIsBounded(t *testing.T) {
	l := newLife(t)
	for range 300 {
		l.set("large", l.value(8000, 0))
	}
	if size := l.disk.size(); size > 3*ageingSizes.minHistory {
		t.Errorf("the database takes %d bytes, want at most %d", size, 3*ageingSizes.minHistory)
	}
}

// History is removed in steps, however much of it has become too old at once.
func TestTrimInSteps(t *testing.T) {
	l := newLife(t)
	l.overwrite(200)
	l.tick(10 * oneDay)
	l.tick(10 * oneDay)
	if from := l.manifest().HistoryFrom; from == 1 || from > 100 {
		t.Fatalf("one commit has removed history up to revision %d of 200, want a part", from)
	}
	for range 10 {
		l.tick(time.Second)
	}
	if from := l.manifest().HistoryFrom; from != 201 {
		t.Errorf("history begins at revision %d, want 201", from)
	}
}

// checkPast compares some revisions that history keeps with their states.
func (l *life) checkPast(states []fixture.State) {
	l.t.Helper()
	for rev := max(l.manifest().FirstReadable(), 1); int(rev) < len(states); rev += 7 {
		got, _, err := fixture.Dump(l.db, rev)
		if d := fixture.Differ(got, states[rev]); err != nil || d != "" {
			l.t.Fatalf("revision %d: %v %s", rev, err, d)
		}
	}
}

// The versions of a hot key are spread over several runs. Every state stays readable, and Compact removes the dead ones.
func TestLongKey(t *testing.T) {
	l := newLife(t)
	states := []fixture.State{{}}
	for i := range 150 {
		l.now = l.now.Add(time.Second)
		writes := l.values([]string{"a", "z"}[i%2], 2, 10)
		writes[fixture.UserKey("long")] = l.value(1500, 0)
		l.write(writes)
		states = append(states, fixture.Merged(states[i], writes))
	}
	l.checkPast(states)
	keep := 80 * time.Second
	l.compact(&keep)
	l.checkPast(states)
	l.set("long", nil)
	l.now = l.now.Add(time.Second)
	l.compact(new(time.Duration))
	if oldest := l.oldestDead(); oldest.Before(l.now) {
		t.Errorf("a value that died at %v is still on the disk", oldest)
	}
	l.checkState()
}

// Whatever the mix of hot keys, imports, deletes and days, every revision in the history reads as it was committed.
func TestLawMaintenanceKeepsStates(t *testing.T) {
	search.Rounds(t, 1, func(t *testing.T, r *rand.Rand) {
		l := newLife(t)
		l.db.opts.sizes.mergeStep, l.db.opts.sizes.table, l.db.opts.sizes.minHistory = 8<<10, 8<<10, 100<<10
		states := []fixture.State{{}}
		for i := range 200 {
			l.now = l.now.Add(time.Duration(r.IntN(8)) * time.Hour)
			prefix := string(rune('a' + r.IntN(6)))
			writes := l.values(prefix, 1, r.IntN(3000))
			switch r.IntN(10) {
			case 0:
				writes = l.values(prefix, 1+r.IntN(40), 300)
			case 1:
				writes = deletes(l.values(prefix, 1+r.IntN(40), 0))
			}
			writes[fixture.UserKey(prefix+"0000x")] = l.value(0, 0) // so that no commit is empty
			if err := l.tryWrite(writes); err != nil {
				t.Fatal(err)
			}
			states = append(states, fixture.Merged(states[i], writes))
			if r.IntN(40) == 0 {
				keep := time.Duration(r.IntN(100)) * time.Hour
				if err := l.db.compactFullDisk(t.Context(), CompactOptions{Keep: &keep}); err != nil {
					t.Fatal(err)
				}
			}
			if i%10 == 9 {
				l.checkPast(states)
			}
		}
		l.checkState()
	})
}

// After a clock was a year ahead for a weekend, history is kept for history.keep again, and removed after that.
func TestRetentionHeals(t *testing.T) {
	l := newLife(t)
	l.tick(0)
	l.tick(365 * oneDay)
	l.tick(2 * oneDay)
	l.tick(-364 * oneDay)
	corrected := l.manifest().Flushed.Rev
	for range 5 {
		l.tick(oneDay)
		l.compact(nil)
	}
	if from := l.manifest().HistoryFrom; from > corrected {
		t.Fatalf("history begins at revision %d, want %d or less", from, corrected)
	}
	for range 5 {
		l.tick(oneDay)
	}
	if from := l.manifest().HistoryFrom; from <= corrected {
		t.Errorf("history begins at revision %d, want more than %d", from, corrected)
	}
}

// A bound in the future that an older release has stored erases nothing.
func TestFutureBoundErasesNothing(t *testing.T) {
	l := newLife(t)
	l.tick(0)
	l.tick(time.Hour)
	l.compact(nil)
	err := l.db.changeManifest(t.Context(), func(next *manifest.Manifest) error {
		next.SetPassed(engine.Passed{Until: l.now.Add(365 * oneDay).UnixMilli(), Seen: l.now.UnixMilli()})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	l.compact(nil)
	if from := l.manifest().HistoryFrom; from != 1 {
		t.Errorf("history begins at revision %d, want 1", from)
	}
}

// With history.keep 0s, the first commit of a day stays in the log, where watches read it.
func TestDailyTrimKeepsNewestCommit(t *testing.T) {
	l := newLife(t)
	l.setKeep("0s")
	l.tick(0)
	l.tick(2 * oneDay)
	if man := l.manifest(); man.Flushed.Rev != 2 || man.HistoryFrom > 2 {
		t.Errorf("flushed up to %d, history from %d, want 2 and at most 2", man.Flushed.Rev, man.HistoryFrom)
	}
}

// A time means the right state after any number of corrections of the clock.
func TestManyClockCorrections(t *testing.T) {
	l := newLife(t)
	for day := range 70 {
		start := l.now.Add(oneDay)
		l.tick(oneDay + 2*time.Hour)
		l.tick(-2 * time.Hour)
		morning := engine.Rev(len(l.commits))
		l.tick(30 * time.Minute)
		if rev, err := l.db.RevAt(t.Context(), start.Add(20*time.Minute)); err != nil || rev != morning {
			t.Fatalf("day %d: RevAt = %d, %v, want %d", day, rev, err, morning)
		}
		rev, err := l.db.RevAt(t.Context(), l.now.Add(-time.Millisecond))
		if err != nil || rev != morning {
			t.Fatalf("day %d: RevAt just before a commit = %d, %v, want %d", day, rev, err, morning)
		}
	}
}

// An idle DB closes the tables that another one has removed, and can still read afterwards.
func TestIdleReleasesTables(t *testing.T) {
	dir := filepath.Join(fixture.Dir(t), "a.kv")
	writer, idle := openTest(t, dir, Options{}), openTest(t, dir, Options{})
	write := func(i int) {
		fixture.MustUpdate(t, writer, map[string]*fixture.Cell{fixture.UserKey("a"): {Value: fmt.Sprint(i)}})
		if err := writer.Compact(t.Context(), CompactOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	write(1)
	if _, _, err := fixture.Dump(idle, engine.Newest); err != nil {
		t.Fatal(err)
	}
	removed := idle.base.Runs[0].Tables[0].Table.Load()
	write(2)
	idle.mu.Lock()
	if idle.idleTimer == nil {
		t.Fatal("no timer was started")
	}
	idle.mu.Unlock()
	idle.releaseIfStale()
	if removed.Retain() {
		t.Error("the removed table is still open")
	}
	if got, _, err := fixture.Dump(idle, engine.Newest); err != nil || got[fixture.UserKey("a")].Value != "2" {
		t.Errorf("after that, the DB reads %v, %v, want 2", got, err)
	}
}

// A sweep drops expired values from a table that no other table overlaps.
func TestSweepDropsExpired(t *testing.T) {
	l := newLife(t)
	writes := make(map[string]*fixture.Cell)
	for i := range 50 {
		writes[fixture.UserKey(fmt.Sprint("a", i))] = l.value(1000, time.Hour)
	}
	l.write(writes)
	for range 4 {
		l.tick(10 * oneDay)
	}
	if size := l.disk.size(); size > 5000+smallParity {
		t.Errorf("a counter takes %d bytes", size)
	}
}

// flushEach commits each of the writes to a table of its own, and does no other maintenance.
func (l *life) flushEach(all ...map[string]*fixture.Cell) {
	l.t.Helper()
	l.db.opts.sizes.flush, l.db.opts.sizes.longTail = 1<<30, 0
	for _, writes := range all {
		l.now = l.now.Add(time.Second)
		fixture.MustUpdate(l.t, l.db, writes)
		if err := l.db.flush(l.t.Context()); err != nil {
			l.t.Fatal(err)
		}
	}
}

// When a hot key is split, the version that was current at the beginning of history stays.
func TestLongKeyKeepsOldestState(t *testing.T) {
	l := newLife(t)
	for range 10 {
		l.flushEach(l.values("long", 1, 10_000))
	}
	want, _, err := fixture.Dump(l.db, 3)
	if err != nil {
		t.Fatal(err)
	}
	keep := 7 * time.Second
	l.compact(&keep)
	if got, _, err := fixture.Dump(l.db, 3); err != nil || fixture.Differ(got, want) != "" || l.manifest().FirstReadable() != 3 {
		t.Errorf("revision 3, with history from %d: %v %s", l.manifest().FirstReadable(), err, fixture.Differ(got, want))
	}
}

// A version counts as replaced only by a newer one from before the history.
func TestIsReplaced(t *testing.T) {
	l := newLife(t)
	l.flushEach(l.values("k", 1, 0), l.values("k", 1, 0), l.values("k", 1, 0))
	tables := l.manifest().Tables
	man := l.manifest()
	man.HistoryFrom = 3
	man.Tables[0].MaxRev = 3 // as if the table also had a newer version of another key
	b := view.NewBase(man, view.NewRuns(man.Tables, &l.db.cache), &l.db.cache)
	defer b.Release()
	for i, want := range []bool{true, false, false} {
		v := table.Version{Key: []byte(tables[i].First), Rev: tables[i].MaxRev}
		if got := b.Select(hasID(tables[i].Ref.ID)).IsReplaced(&v); got != want {
			t.Errorf("IsReplaced(revision %d) = %t, want %t", v.Rev, got, want)
		}
	}
}

// A table is not reused after a merge has moved some of its keys.
func TestPartlyMovedTableChanges(t *testing.T) {
	l := newLife(t)
	l.flushEach(l.values("k", 2, 0))
	man := l.manifest()
	for lower, want := range map[string]bool{"": true, man.Tables[0].First: false} {
		man.Tables[0].Lower = lower
		b := view.NewBase(man, view.NewRuns(man.Tables, &l.db.cache), &l.db.cache)
		all := b.Select(hasID(man.Tables[0].Ref.ID))
		if got, err := isUnchangedByMerge(all, all.Runs[0].Tables[0], man); err != nil || got != want {
			t.Errorf("isUnchangedByMerge with the keys up to %q moved = %t, %v, want %t", lower, got, err, want)
		}
		b.Release()
	}
}

// The keys that a load adds are live data, so they do not push earlier history over its size limit.
func TestLargeLoadKeepsHistory(t *testing.T) {
	db := Memory(Options{sizes: ageingSizes})
	defer db.Close()
	for _, value := range []string{"old", "new"} {
		if err := engine.Set(t.Context(), db, "a", []byte(value)); err != nil {
			t.Fatal(err)
		}
	}
	if err := db.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}

	large := func(yield func(engine.Write, error) bool) {
		yield(engine.Write{Key: "large", Value: make([]byte, 2*ageingSizes.minHistory)}, nil)
	}
	if _, err := db.Load(t.Context(), large, engine.Replace); err != nil {
		t.Fatal(err)
	}
	if err := db.Compact(t.Context(), CompactOptions{}); err != nil {
		t.Fatal(err)
	}
	if first, _, err := db.Beginning(t.Context()); first != 1 || err != nil {
		t.Errorf("Beginning() = %d, %v, want 1", first, err)
	}
}

// CompactOptions.Keep overrides a shorter history.keep, also in the flush with which Compact begins.
func TestCompactKeepsLongerThanSetting(t *testing.T) {
	db := Memory(Options{Settings: []Setting{{Name: "history.keep", Value: "0s"}}})
	defer db.Close()
	for _, value := range []string{"first", "second", "third"} {
		if err := engine.Set(t.Context(), db, "a", []byte(value)); err != nil {
			t.Fatal(err)
		}
		if err := db.Compact(t.Context(), CompactOptions{Keep: new(oneDay)}); err != nil {
			t.Fatal(err)
		}
	}
	if first, _, err := db.Beginning(t.Context()); first != 1 || err != nil {
		t.Errorf("Beginning() = %d, %v, want 1", first, err)
	}
}
