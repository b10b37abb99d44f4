package repair_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/repair"
)

// newWorldInMerge returns a world in which a merge has moved the first keys of some imported tables, and the name of its new table.
func newWorldInMerge(t *testing.T) (*world, string) {
	w := newWorld(t)
	w.sizes, w.padding = mergingSizes, 1000
	for range 3 {
		w.write(keyRange("", 0, 120)...)
	}
	w.sizes.Flush = 128 << 10 // All four tables are then in the same tier.
	w.write(append(keyRange("", 0, 5), keyRange("", 114, 120)...)...)
	man := w.manifest(w.path)
	i := slices.IndexFunc(man.Tables, func(line manifest.TableLine) bool { return man.Merge != nil && line.Run == man.Merge.Out })
	if i < 0 {
		t.Fatalf("no merge is in progress: %+v", man.Tables)
	}
	return w, table.FileName(man.Tables[i].Ref.ID)
}

func TestMovedVersionsAreRecovered(t *testing.T) {
	w, merged := newWorldInMerge(t)
	w.store(w.path, merged, nil)
	if plan := w.repairBlindly(repair.Options{}); plan.LossN != 0 {
		t.Errorf("plan = %s, want no loss, because the imported tables still have the versions", planText(plan))
	}
}

// newWorldAfterPurge returns a world that has lost its table, and a backup that has as many expired keys as it lacks current ones.
func newWorldAfterPurge(t *testing.T) (*world, string) {
	w := newWorld(t)
	w.sizes, w.padding = mergingSizes, 1000
	w.write(append(keyRange("~", 0, 30), "a", "z")...)
	saved := w.save(w.path, w.truth)
	w.expire()
	w.compact(0)
	w.write(keyRange("", 50, 70)...)
	w.compact(time.Hour)
	w.remove(table.Dir)
	return w, saved
}

func TestExpiredVersionsHideNoLoss(t *testing.T) {
	w, saved := newWorldAfterPurge(t)
	if plan := w.repairBlindly(repair.Options{From: []string{saved}}); plan.LossN != 20 {
		t.Errorf("plan = %s, want a loss of 20 versions", planText(plan))
	}
}

// Without its header, a table is searched for blocks. The keys between two damaged ones are intact, and so are those after them.
func TestPlanListsNoIntactKey(t *testing.T) {
	for _, sectors := range [][]float64{{0}, {0, 0.5}} {
		w := newWorldWithBlocks(t)
		w.write(keyRange("", 100, 110)...) // The table then has two revisions.
		w.compact(0)
		name := w.tables(w.path)[0]
		w.zeroSector(w.path, name, 0)
		if len(sectors) > 1 {
			w.changeTable(func(data []byte) { data[strings.Index(string(data), "k05")]++ })
		}
		plan := w.repair(w.path, repair.Options{})
		if plan.LossN == 0 || len(plan.Lost) > len(sectors) { // The key after a damaged block may have had a later version in it.
			t.Errorf("plan = %s, want a loss, and no intact keys", planText(plan))
		}
		if _, last := plan.Losses[0].Range(); last > "k090" {
			t.Errorf("the lost keys end at %q, want the end of the damage", last)
		}
	}
}

func TestLostManifestMayHideLostTables(t *testing.T) {
	w := newWorldWithBlocks(t)
	w.compact(0)
	w.write(keyRange("", 100, 110)...)
	w.remove(log.Dir)
	w.remove(log.HistoryDir)
	for _, name := range []string{manifest.File, manifest.CopyFile, w.tables(w.path)[1]} {
		w.must(os.Remove(filepath.Join(w.path, name)))
	}
	plan := w.repair(w.path, repair.Options{})
	if !slices.ContainsFunc(plan.Losses, func(l repair.Loss) bool { return strings.Contains(l.Reason, "keys may be missing") }) {
		t.Errorf("plan = %s, want it to say that keys may be missing", planText(plan))
	}
}

func TestStaleManifestLosesNoRecord(t *testing.T) {
	for _, hasMark := range []bool{true, false} {
		w := newWorld(t)
		w.write("a")
		w.compact(time.Hour)
		w.write("b")
		early := w.load(w.path, manifest.File)
		w.write("c")
		w.compact(time.Hour)
		w.write("d")
		w.compact(time.Hour)
		w.write("e")
		w.store(w.path, manifest.File, early)
		w.store(w.path, manifest.CopyFile, early)
		if !hasMark {
			w.store(w.path, log.MarkFile, nil)
		}
		plan := w.repair(w.path, repair.Options{})
		if state, _ := w.read(w.path); len(state) != 5 {
			t.Errorf("state = %q after %s, want all 5 keys", state, planText(plan))
		}
	}
}

func TestPlanRepeatsPowerLoss(t *testing.T) {
	w := newWorld(t)
	w.write("a")
	w.compact(time.Hour)
	w.write("b")
	mark, _ := log.DecodeMark(w.load(w.path, log.MarkFile))
	mark.Boot[0]++
	mark.Durable = 1
	encoded := mark.Encode()
	w.store(w.path, log.MarkFile, encoded[:])
	w.store(w.path, log.Dir+"/"+log.SegmentName(2), nil)
	w.remove(table.Dir)
	plan, err := repair.PlanFor(t.Context(), nil, w.path, repair.Options{})
	if err != nil || len(plan.Warnings) != 1 || !strings.Contains(plan.Warnings[0], "revisions 2 to 2 were lost") {
		t.Errorf("PlanFor = %+v, %v, want a warning of revision 2", plan, err)
	}
}

func TestCheckReadsPastStaleMark(t *testing.T) {
	w := newWorld(t)
	w.write("k")
	early := w.load(w.path, log.MarkFile)
	w.write("k")
	w.write("k")
	w.store(w.path, log.MarkFile, early)
	report, err := repair.Check(t.Context(), nil, w.path, false)
	if err != nil || report.Rev != 3 || report.Verdict != repair.VerdictClean || len(report.Remarks) != 0 {
		t.Errorf("Check = %+v, %v, want clean at revision 3, without a remark", report, err)
	}
}
