package repair_test

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/local"
	"kvsh/engine/repair"
	"kvsh/engine/setting"
	"kvsh/engine/vfs"
	"kvsh/scripts/search"
)

// A forkedWorld is a world whose database was restored, and has been written to since.
type forkedWorld struct {
	*world
	fork   manifest.Fork // the newest one
	before string        // the backup that was restored
	lost   string        // a later backup of the lost database
	after  string        // a backup with history of the newest state
}

// newForkedWorld restores a database once or twice. Each time, it skips about a billion revisions.
func newForkedWorld(t *testing.T, r *rand.Rand) *forkedWorld {
	w := &forkedWorld{world: newWorld(t)}
	w.write("k0", "k1")
	w.with(w.path, func(db *local.DB) error { return db.SetSetting(t.Context(), setting.Keep, "forever") })
	writeSome := func() {
		for range 1 + r.IntN(2) {
			w.truth = w.commitRandom(r, w.path, w.truth)
			if r.IntN(3) == 0 {
				w.compact(10_000 * time.Hour)
			}
		}
	}

	writeSome()
	for range 1 + r.IntN(2) {
		w.before = w.saveHistory(w.path)
		w.commitRandom(r, w.path, w.truth)
		w.lost = w.saveHistory(w.path)
		w.loseAndRestore(w.before)
		forks := w.manifest(w.path).Forks()
		w.fork = forks[len(forks)-1]
		writeSome()
	}
	w.after = w.saveHistory(w.path)
	return w
}

// loseAndRestore removes the database, and restores a backup of its true state many days later.
func (w *world) loseAndRestore(file string) {
	w.ticks += 1_000_000
	w.logf("lose the database, and restore %s", filepath.Base(file))
	w.must(os.RemoveAll(w.path))
	_, err := backup.Restore(w.t.Context(), file, w.path, backup.Options{Now: w.now})
	w.must(err)
}

// damageAroundFork damages the segment of the fork, the segments next to it, or several of them. It
// reports whether the neighbors are intact.
func (w *forkedWorld) damageAroundFork(r *rand.Rand, path string) (isOnlyFork bool) {
	segments, _, err := log.List(vfs.At(vfs.OS, path))
	w.must(err)
	at := slices.IndexFunc(segments, func(s *log.Segment) bool { return s.First == w.fork.Previous+1 })
	offsets := [][]int{{0}, {0}, {-1}, {1}, {-1, 0}, {0, 1}, {-1, 0, 1}}[r.IntN(7)]
	for _, offset := range offsets {
		name := segments[at+offset].File()
		data := w.load(path, name)
		place := r.IntN(len(data))
		switch r.IntN(4) {
		case 0:
			w.logf("cut %s at %d", name, place)
			w.storeDamaged(path, name, data[:place])
		case 1:
			w.logf("flip a bit of %s at %d", name, place)
			data[place] ^= 1 << r.IntN(8)
			w.storeDamaged(path, name, data)
		default:
			w.logf("remove %s", name)
			w.must(os.Remove(filepath.Join(path, name)))
		}
	}
	return slices.Equal(offsets, []int{0})
}

// commitAt describes the commit of a revision.
func (w *world) commitAt(path string, rev engine.Rev) (text string) {
	w.with(path, func(db *local.DB) error {
		c, err := db.Commit(w.t.Context(), rev)
		text = fmt.Sprint(c.Rev, c.Skipped, c.Stamp, " ", c.Author, ": ", c.Message)
		return err
	})
	return text
}

// checkSmall fails if the files of a database take more room than a few commits need.
func (w *world) checkSmall(path string) {
	var size int64
	w.must(filepath.Walk(path, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() {
			size += info.Size()
		}
		return err
	}))
	if size > 1<<20 {
		w.must(fmt.Errorf("%s has %d bytes, want at most 1 MiB", path, size))
	}
}

func (w *world) checkClean(path string) {
	w.t.Helper()
	if report, err := repair.Check(w.t.Context(), nil, path, true); err != nil || report.Verdict != repair.VerdictClean {
		w.must(fmt.Errorf("Check(%s) = %+v, %v, want clean", filepath.Base(path), report, err))
	}
}

// checkPast compares the state after each true commit, except where a repair has admitted a loss.
func (w *world) checkPast(path string) {
	w.with(path, func(db *local.DB) error {
		gaps, err := db.Gaps(w.t.Context())
		w.must(err)
		first, _, err := db.Beginning(w.t.Context())
		w.must(err)
		newest, err := engine.NewestRev(w.t.Context(), db)
		for _, m := range w.truth {
			isInGap := slices.ContainsFunc(gaps, func(g engine.Gap) bool { return g.Has(m.rev) })
			if first < m.rev && m.rev <= newest && !isInGap {
				w.checkState(db, m.rev)
			}
		}
		return err
	})
}

// checkGoesOn writes to a repaired database, and copies it by a backup and by a send. The write
// must not get the revision of an earlier commit.
func (w *world) checkGoesOn(path string) {
	state, _ := w.read(path)
	h := w.commit(path, timeline{{state: state}}, "next")
	if h.rev() <= w.truth.rev() {
		w.must(fmt.Errorf("the next write has revision %d, want one after %d", h.rev(), w.truth.rev()))
	}

	restored, replica := w.newPath("restored"), w.newPath("replica")
	_, err := backup.Restore(w.t.Context(), w.saveHistory(path), restored, backup.Options{Now: w.now})
	w.must(err)
	sender := *w
	sender.path = path
	sender.send(replica)
	for _, path := range []string{path, restored, replica} {
		w.checkClean(path)
		if got, rev := w.read(path); !maps.Equal(got, h.newest()) || rev != h.rev() {
			w.must(fmt.Errorf("%s has %v at revision %d, want %v at %d", path, got, rev, h.newest(), h.rev()))
		}
	}
}

// Whatever is damaged around a fork, a repair takes no skipped revision for a commit. It neither counts them as lost nor writes a
// record for each, which would take hours. Its result is clean, and true except for what it admits.
func TestLawRepairAcrossFork(t *testing.T) {
	search.Rounds(t, 12, func(t *testing.T, r *rand.Rand) {
		w := newForkedWorld(t, r)
		defer os.RemoveAll(w.root)
		history := slices.Clip(w.steps)
		for _, hasManifest := range []bool{true, false} {
			for _, from := range [][]string{nil, {w.before}, {w.lost}, {w.after}} {
				w.steps = history
				w.repairAcrossFork(r, hasManifest, from)
			}
		}
	})
}

func (w *forkedWorld) repairAcrossFork(r *rand.Rand, hasManifest bool, from []string) {
	path := w.copyOf(w.path)
	isOnlyFork := w.damageAroundFork(r, path)
	if !hasManifest {
		w.logf("remove MANIFEST")
		w.must(errors.Join(os.Remove(filepath.Join(path, manifest.File)), os.Remove(filepath.Join(path, manifest.CopyFile))))
	}

	hasMark := r.IntN(4) > 0
	if !hasMark {
		w.logf("remove MARK")
		w.must(os.Remove(filepath.Join(path, log.MarkFile)))
	}

	w.logf("repair from %v (before: %s, lost: %s, after: %s)", from, w.before, w.lost, w.after)
	plan := w.repair(path, repair.Options{From: from})
	if plan == nil {
		if !slices.Contains(from, w.lost) {
			w.must(errors.New("the repair has refused a backup of this database"))
		}
		return
	}

	// The fork itself, MANIFEST, MARK and an unproven backup may each count as one more.
	if most := int64(len(w.truth) + 4); plan.LossN > most {
		w.must(fmt.Errorf("plan = %s, want a loss of at most %d", planText(plan), most))
	}
	if isReplaceable := isOnlyFork || slices.Contains(from, w.after); hasManifest && hasMark && isReplaceable {
		if plan.LossN > 0 || len(plan.LogGaps) > 0 {
			w.must(fmt.Errorf("plan = %s with the gaps %v, want neither a loss nor a gap", planText(plan), plan.LogGaps))
		}
		if got, want := w.commitAt(path, w.fork.Rev), w.commitAt(w.path, w.fork.Rev); got != want {
			w.must(fmt.Errorf("the fork = %q, want %q", got, want))
		}
	}
	w.checkSmall(path)
	w.checkClean(path)
	w.checkPast(path)
	w.checkGoesOn(path)
}

// Until the first write, only MANIFEST knows that a restored database must skip revisions.
func TestRepairKeepsPlannedFork(t *testing.T) {
	for _, names := range [][]string{{manifest.File}, {manifest.File, manifest.CopyFile}} {
		w := newWorld(t)
		w.write("a")
		saved := w.saveHistory(w.path)
		lost := w.commit(w.path, w.truth, "b")
		w.loseAndRestore(saved)
		for _, name := range names {
			w.store(w.path, name, []byte("damaged"))
		}
		w.repair(w.path, repair.Options{})
		if w.write("c"); w.truth.rev() <= lost.rev() {
			t.Errorf("without %v, the next write has revision %d, want one after %d", names, w.truth.rev(), lost.rev())
		}
	}
}
