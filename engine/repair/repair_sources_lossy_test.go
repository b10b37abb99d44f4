package repair_test

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"kvsh/engine/backup"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/repair"
)

// newWorldWithBlocks returns a world in which a hundred keys fill several blocks of one table, and no record has them.
func newWorldWithBlocks(t *testing.T) *world {
	w := newWorld(t)
	w.sizes, w.padding = mergingSizes, 2000
	w.write(keyRange("", 0, 100)...)
	w.compact(time.Hour)
	return w
}

// repairBlindly repairs the database without its digest, and checks that the plan admits every wrong key.
func (w *world) repairBlindly(o repair.Options) *repair.Plan {
	w.t.Helper()
	w.dropDigest(w.path)
	return w.repair(w.path, o)
}

// loseBlock damages the largest table of the database at path, and accepts the loss.
func (w *world) loseBlock(path string, fraction float64) {
	w.t.Helper()
	tables := w.tables(path)
	w.zeroSector(path, tables[len(tables)-1], fraction)
	if plan := w.repairAnyway(path, repair.Options{}); plan.LossN == 0 {
		w.t.Fatalf("plan = %s, want a loss", planText(plan))
	}
}

// lossySnapshot returns a default snapshot of a copy of the database that has lost a block.
func (w *world) lossySnapshot() string {
	side := w.copyOf(w.path)
	w.loseBlock(side, 0.5)
	return w.save(side, w.truth)
}

func TestLossySourceDeletesNothing(t *testing.T) {
	w := newWorldWithBlocks(t)
	w.write("later")
	w.compact(time.Hour)
	lossy := w.lossySnapshot()
	w.zeroSector(w.path, w.tables(w.path)[0], 0)
	if plan := w.repairBlindly(repair.Options{From: []string{lossy}}); plan.LossN != 0 {
		t.Errorf("plan = %s, want no loss, because the source has the damaged block", planText(plan))
	}
}

func TestLossySourceIsNotAuthoritative(t *testing.T) {
	w := newWorldWithBlocks(t)
	lossy := w.lossySnapshot()
	w.remove(table.Dir)
	if plan := w.repairBlindly(repair.Options{From: []string{lossy}}); plan.LossN == 0 {
		t.Errorf("plan = %s, want a loss", planText(plan))
	}
}

// A source with a loss has recorded its deletes like any other write. The keys that it merely lacks stay.
func TestLossySourceSuppliesRecordedDeletes(t *testing.T) {
	w := newWorldWithBlocks(t)
	w.write("-k000", "-k099", "new")
	w.write("k099")
	w.write("last")
	side := w.copyOf(w.path)
	w.loseBlock(side, 0.5)
	w.remove(log.Dir)
	plan := w.repair(w.path, repair.Options{From: []string{w.saveHistory(side)}})
	if got, _ := w.read(w.path); !maps.Equal(got, w.truth.newest()) {
		t.Errorf("%d keys with k000 = %.12q after the plan %s, want the true state", len(got), got["k000"], planText(plan))
	}
}

func TestLossySourceKeepsItsOwnDeletes(t *testing.T) {
	w := newWorldWithBlocks(t)
	side := w.newPath("restored")
	_, err := backup.Restore(t.Context(), w.save(w.path, w.truth), side, backup.Options{Now: w.now})
	w.must(err)
	w.commit(side, w.truth, "-k000")
	w.loseBlock(side, 0.5)
	w.write("a")
	w.write("b")
	w.remove(log.Dir)
	plan := w.repair(w.path, repair.Options{From: []string{w.saveHistory(side)}})
	if got, _ := w.read(w.path); got["k000"] == "" {
		t.Errorf("k000 is missing after the plan %s, although only another copy has deleted it", planText(plan))
	}
}

// Release 1.3.0 did not record the loss of a replica. The replica took later records before a send noticed that loss.
func TestReplicaWithUnrecordedLossDeletesNothing(t *testing.T) {
	w := newWorldWithBlocks(t)
	replica := w.newPath("replica")
	w.send(replica)
	w.loseBlock(replica, 0.5)
	w.changeManifest(replica, func(man *manifest.Manifest) { man.Set("repair.losses", "") })
	w.write("sent")
	if err := w.trySend(replica); err == nil {
		t.Fatal("send succeeds, want it to notice the loss")
	}
	want := w.truth.newest()
	w.write("late")
	w.remove(log.Dir)
	plan := w.repairBlindly(repair.Options{From: []string{w.saveHistory(replica)}})
	if got, _ := w.read(w.path); !maps.Equal(got, want) {
		t.Errorf("%d keys after the plan %s, want %d", len(got), planText(plan), len(want))
	}
}

// A replica that could not rule out the loss of later transactions has lost nothing before them.
func TestUnknownEndLeavesReplicaTrusted(t *testing.T) {
	w := newWorld(t)
	w.write("kept", "deleted")
	w.compact(time.Hour)
	w.write("x")
	w.write("x")
	replica := w.newPath("replica")
	w.send(replica)
	name := log.Dir + "/" + log.SegmentName(1)
	data := w.load(replica, name)
	flipValue(data[:log.Salvage(data)[1].End])
	w.store(replica, name, data)
	w.store(replica, "MARK", []byte("bad"))
	if plan := w.repairAnyway(replica, repair.Options{From: []string{w.save(w.path, w.truth)}}); !plan.EndUnknown || plan.LossN == 0 {
		t.Fatalf("plan = %s, want the loss of any later transactions", planText(plan))
	}
	w.write("-deleted")
	w.write("last")
	w.send(replica)
	w.remove(log.Dir)
	if plan := w.repairBlindly(repair.Options{From: []string{w.saveHistory(replica)}}); plan.LossN != 0 {
		t.Errorf("plan = %s, want no loss", planText(plan))
	}
}

// The source has fallen back to a value that the database has trimmed. That value does not make up for the lost one.
func TestLossySourceHasStaleValue(t *testing.T) {
	w := newWorld(t)
	w.write("a", "k", "z")
	w.compact(time.Hour)
	w.write("k")
	w.write("later")
	side := w.copyOf(w.path)
	w.compact(0)
	name := log.Dir + "/" + log.SegmentName(2)
	data := w.load(side, name)
	flipValue(data[:log.Salvage(data)[0].End])
	w.storeDamaged(side, name, data)
	w.repairAnyway(side, repair.Options{})
	lossy := w.save(side, w.truth)

	w.remove(table.Dir)
	if plan := w.repairBlindly(repair.Options{From: []string{lossy}}); plan.LossN == 0 {
		t.Errorf("plan = %s, want a loss", planText(plan))
	}
}

func TestLossyBackupDisplacesNone(t *testing.T) {
	for _, hasMark := range []bool{true, false} {
		w := newWorldWithBlocks(t)
		w.save(w.path, w.truth)
		w.write("later")
		side := w.copyOf(w.path)
		w.loseBlock(side, 0.5)
		if !hasMark { // Release 1.3.0 has repaired it.
			w.changeManifest(side, func(man *manifest.Manifest) { man.Set("repair.losses", "") })
		}
		w.save(side, w.truth)
		w.remove(table.Dir)
		if plan := w.repairBlindly(repair.Options{AnyOf: w.snapshots}); plan.LossN != 0 {
			t.Errorf("plan = %s, want no loss", planText(plan))
		}
	}
}

// A source that shares the database's loss, or that was repaired without one, is still a state.
func TestSharedLossIsHarmless(t *testing.T) {
	w := newWorldWithBlocks(t)
	w.loseBlock(w.path, 0.5)
	state, _ := w.read(w.path)
	w.setNewest(state)
	w.write(keyRange("", 0, 20)...)
	w.write("-k099")
	w.compact(time.Hour)
	side := w.copyOf(w.path)
	w.zeroSector(side, w.tables(side)[0], 0.5)
	if plan := w.repairAnyway(side, repair.Options{From: []string{w.saveHistory(w.path)}}); plan.LossN != 0 {
		t.Fatalf("plan = %s, want no loss", planText(plan))
	}
	mended := w.save(side, w.truth)
	w.remove(table.Dir)
	if plan := w.repairBlindly(repair.Options{From: []string{mended}}); plan.LossN != 0 {
		t.Errorf("plan = %s, want no loss", planText(plan))
	}
}

// A replica has inherited the database's list of repairs with loss, and the database has lost its own with MANIFEST.
func TestSharedLossOutlastsManifest(t *testing.T) {
	w := newWorldWithBlocks(t)
	w.loseBlock(w.path, 0.5)
	state, _ := w.read(w.path)
	w.setNewest(state)
	w.write("later")
	w.compact(time.Hour)
	w.write("-k099")
	replica := w.newPath("replica")
	w.send(replica)
	w.remove(log.Dir)
	w.must(os.Remove(filepath.Join(w.path, manifest.File)))
	w.must(os.Remove(filepath.Join(w.path, manifest.File+".copy")))
	plan := w.repair(w.path, repair.Options{From: []string{w.saveHistory(replica)}})
	if got, _ := w.read(w.path); !maps.Equal(got, w.truth.newest()) {
		t.Errorf("k099 = %.12q after the plan %s, want the replica's state", got["k099"], planText(plan))
	}
}

// An old backup has versions that an earlier repair has lost. They do not make up for as many other versions.
func TestPreviouslyLostVersionsHideNoLoss(t *testing.T) {
	w := newWorldWithBlocks(t)
	old := w.save(w.path, w.truth)
	w.loseBlock(w.path, 0.5)
	state, _ := w.read(w.path)
	w.setNewest(state)
	w.write(keyRange("", 100, 106)...)
	w.compact(time.Hour)
	w.remove(table.Dir)
	if plan := w.repairBlindly(repair.Options{From: []string{old}}); plan.LossN == 0 {
		t.Errorf("plan = %s, want a loss", planText(plan))
	}
}

func TestPlanNamesPreviouslyLostKeys(t *testing.T) {
	w := newWorld(t)
	w.write("draft", "price", "same")
	w.write("price")
	w.write("-draft")
	w.write("x")
	saved, full := w.save(w.path, w.truth), w.truth.newest()
	w.changeRecord(log.Dir, 3, flipValue)
	w.changeRecord(log.Dir, 2, flipValue)
	w.repair(w.path, repair.Options{})
	w.compact(time.Hour)
	w.remove(table.Dir)

	plan := w.repairAnyway(w.path, repair.Options{From: []string{saved}})
	if got, _ := w.read(w.path); !maps.Equal(got, full) || plan.LossN != 0 {
		t.Errorf("state = %q after %s, want %q without loss", got, planText(plan), full)
	}
	if len(plan.Warnings) != 1 || !strings.HasSuffix(plan.Warnings[0], `: "draft", "price"`) {
		t.Errorf("Warnings = %q, want one that names draft and price", plan.Warnings)
	}
}

// newWorldWithInferredDelete returns a world in which a repair has inferred a delete from a backup, and written a tombstone that no
// record has.
func newWorldWithInferredDelete(t *testing.T) *world {
	w := newWorld(t)
	w.write("a", "kept", "z")
	w.compact(time.Hour)
	w.write("-a", "-z")
	w.write("m", "n")
	saved := w.save(w.path, w.truth)
	w.write("last")
	name := log.Dir + "/" + log.SegmentName(2)
	data := w.load(w.path, name)
	flipValue(data[:log.Salvage(data)[0].End])
	w.storeDamaged(w.path, name, data)
	w.repair(w.path, repair.Options{From: []string{saved}})
	w.dropDigest(w.path)
	return w
}

// A second repair loses each table in turn. The number of versions shows the loss, even if no gap does.
func TestInferredDeleteIsNotReplayed(t *testing.T) {
	w := newWorldWithInferredDelete(t)
	w.changeManifest(w.path, func(man *manifest.Manifest) { man.SetGaps(nil) })
	losses := 0
	for _, name := range w.tables(w.path) {
		path := w.copyOf(w.path)
		w.store(path, name, nil)
		losses += min(int(w.repair(path, repair.Options{}).LossN), 1)
	}
	if losses != 1 {
		t.Errorf("%d repairs report a loss, want only the one that loses the tombstone", losses)
	}
}

// The log has as many versions in the range of the tombstones as there are tombstones, but they belong to another lost table.
func TestInferredDeleteAmongLoggedKeys(t *testing.T) {
	w := newWorldWithInferredDelete(t)
	w.remove(table.Dir)
	if plan := w.repair(w.path, repair.Options{}); plan.LossN == 0 {
		t.Errorf("plan = %s, want a loss", planText(plan))
	}
}

// An older backup does not undo the proof of a newer source, even if they have no version in common.
func TestOlderSourceAddsNoDoubt(t *testing.T) {
	for _, key := range []string{"a", "other"} {
		w := newWorld(t)
		w.write("a")
		w.save(w.path, w.truth)
		w.write(key)
		w.save(w.path, w.truth)
		w.remove(log.Dir)
		if plan := w.repair(w.path, repair.Options{From: w.snapshots}); plan.LossN != 0 {
			t.Errorf("plan = %s, want no loss", planText(plan))
		}
	}
}
