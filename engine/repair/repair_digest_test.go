package repair_test

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/repair"
)

// snapshotWithUnrecordedLoss is lossySnapshot for a repair by release 1.3.0.
func (w *world) snapshotWithUnrecordedLoss() string {
	side := w.copyOf(w.path)
	w.loseBlock(side, 0.5)
	w.changeManifest(side, func(man *manifest.Manifest) { man.Set("repair.losses", "") })
	return w.save(side, w.truth)
}

// newWorldWithHiddenLoss returns a world whose MANIFEST has forgotten a table with 10 keys, as a bug might make it.
func newWorldWithHiddenLoss(t *testing.T) *world {
	w := newWorldWithBlocks(t)
	w.write(keyRange("", 100, 110)...)
	w.changeManifest(w.path, func(man *manifest.Manifest) {
		man.Tables = slices.DeleteFunc(man.Tables, func(line manifest.TableLine) bool { return line.MinRev == 2 })
		man.HistoryFrom, man.HistoryStamp = 3, man.Flushed.Stamp
	})
	return w
}

func TestDigestAddsLoss(t *testing.T) {
	w := newWorldWithHiddenLoss(t)
	w.write("later")
	report, err := repair.Check(t.Context(), nil, w.path, true)
	if err != nil || report.Digest != repair.DigestDiffers || report.Verdict != repair.VerdictClean {
		t.Errorf("Check = %+v, %v, want a clean database that differs from its digest", report, err)
	}
	plan, err := repair.To(t.Context(), w.path, w.newPath("repaired"), repair.Options{})
	if err != nil || plan.Digest != repair.DigestDiffers || plan.LossN != 10 || plan.Complete {
		t.Errorf("To = %+v, %v, want a loss of 10 unnamed keys", plan, err)
	}
}

func TestDigestKeepsNumber(t *testing.T) {
	w := newWorldWithHiddenLoss(t)
	w.write("later")
	w.remove(log.Dir)
	plan := w.repairAnyway(w.path, repair.Options{})
	isTold := slices.ContainsFunc(plan.Warnings, func(warning string) bool { return strings.HasSuffix(warning, "lacks at least 10 keys") })
	if plan.LossN != 1 || !isTold || plan.InexactFrom != 1 {
		t.Errorf("plan = %+v, want the loss of one transaction, and a warning of 10 keys", plan)
	}
}

func TestDigestCancelsNoLoss(t *testing.T) {
	w := newWorldWithBlocks(t)
	w.write(keyRange("~", 100, 110)...)
	w.store(w.path, w.tables(w.path)[0], nil)
	_, err := repair.InPlace(t.Context(), nil, w.path, repair.Options{Now: w.now})
	if loss, ok := errors.AsType[*repair.LossError](err); !ok || loss.Plan.Digest != repair.DigestMatches || loss.Plan.LossN != 10 {
		t.Errorf("InPlace = %v, want a loss of 10 versions although the digest matches", err)
	}
}

// Nothing but the digest shows that the source has lost keys.
func TestDigestExposesLossySource(t *testing.T) {
	w := newWorldWithBlocks(t)
	w.write("later")
	w.compact(time.Hour)
	lossy := w.snapshotWithUnrecordedLoss()
	whole := w.copyOf(w.path)
	w.zeroSector(w.path, w.tables(w.path)[0], 0)
	if plan := w.repair(w.path, repair.Options{From: []string{lossy}}); plan.LossN != 0 || plan.Digest != repair.DigestMatches || plan.DigestKeys != 101 {
		t.Errorf("plan = %+v, want no loss, and a match of 101 keys", plan)
	}
	w.path = whole
	w.remove(table.Dir)
	if plan := w.repair(w.path, repair.Options{From: []string{lossy}}); plan.LossN == 0 {
		t.Errorf("plan = %s, want a loss", planText(plan))
	}
}

// Without a stored digest, a later backup of the same copy exposes the source that the repair has used first.
func TestOwnBackupStandsInForDigest(t *testing.T) {
	w := newWorldWithBlocks(t)
	lossy := w.snapshotWithUnrecordedLoss()
	w.write("later")
	own := w.save(w.path, w.truth)
	w.remove(table.Dir)
	if plan := w.repairBlindly(repair.Options{From: []string{lossy, own}}); plan.LossN != 0 || plan.Digest != repair.DigestMatches {
		t.Errorf("plan = %+v, want no loss, and a match", plan)
	}
}

// A source lacks the versions of the digest's revision that were replaced before it was saved.
func TestNewerSourceIsNoMismatch(t *testing.T) {
	for name, change := range map[string]func(*world){
		"writes": func(w *world) { w.write("k001", "-k002", "new") },
		"expiry": func(w *world) {
			w.write("~k001")
			w.expire()
			w.ticks += 3 * 86400
			w.write("a")
			w.ticks += 3 * 86400
			w.write("b")
		},
		"lost deletes": func(w *world) {
			w.write("-k001", "-k002")
			w.write("new")
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorldWithBlocks(t)
			change(w)
			restored := w.newPath("restored")
			_, err := backup.Restore(t.Context(), w.save(w.path, w.truth), restored, backup.Options{Now: w.now})
			w.must(err)
			other := w.save(restored, w.truth)
			w.remove(table.Dir)
			if name == "lost deletes" {
				w.remove(log.Dir)
			}
			if plan := w.repair(w.path, repair.Options{From: []string{other}}); plan.LossN != 0 {
				t.Errorf("plan = %s, want no loss", planText(plan))
			}
		})
	}
}

func TestPreviouslyLostKeysAreNoMismatch(t *testing.T) {
	w := newWorldWithBlocks(t)
	old := w.save(w.path, w.truth)
	w.loseBlock(w.path, 0.5)
	w.remove(table.Dir)
	plan := w.repairAnyway(w.path, repair.Options{From: []string{old}})
	if got, _ := w.read(w.path); plan.LossN != 0 || len(plan.Warnings) != 1 || !maps.Equal(got, w.truth.newest()) {
		t.Errorf("plan = %+v with %d keys, want all keys, no loss and a warning", plan, len(got))
	}
}

// A digest that is missing, unreadable or behind confirms nothing, and the next flush replaces it.
func TestUnusableDigest(t *testing.T) {
	for name, change := range map[string]func(earlier string) string{
		"missing":         func(string) string { return "" },
		"unreadable":      func(string) string { return "what" },
		"behind":          func(earlier string) string { return earlier },
		"of another copy": func(string) string { return "0000000000000001 2 7 0000000000000007" },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorldWithBlocks(t)
			earlier := w.manifest(w.path).Setting("digest", "")
			w.write(keyRange("", 90, 110)...)
			w.changeManifest(w.path, func(man *manifest.Manifest) { man.Set("digest", change(earlier)) })
			for i, want := range []string{repair.DigestUnknown, repair.DigestMatches} {
				report, err := repair.Check(t.Context(), nil, w.path, true)
				if err != nil || report.Digest != want || report.Rev != engine.Rev(2+i) {
					t.Errorf("Check = %+v, %v, want the digest to be %s", report, err, want)
				}
				w.write(keyRange("", 80, 95)...)
			}
		})
	}
}
