package repair_test

import (
	"os"
	"testing"
	"time"

	"kvsh/engine/disk/log"
	"kvsh/engine/repair"
)

// A plan may hold the contents of an encrypted backup, so its temporary files have no names.
func TestPlanWritesNoNamedFile(t *testing.T) {
	w := newWorld(t)
	w.write("k")
	w.save(w.path, w.truth)
	w.remove(log.Dir)
	temp := t.TempDir()
	t.Setenv("TMPDIR", temp)
	now := func() time.Time { // The plan reads the clock before it writes each table.
		if entries, err := os.ReadDir(temp); len(entries) > 0 || err != nil {
			t.Errorf("ReadDir(TMPDIR) = %v, %v, want no entries", entries, err)
		}
		return w.now()
	}
	plan, err := repair.PlanFor(t.Context(), nil, w.path, repair.Options{From: w.snapshots, Now: now})
	if err != nil || plan.Nothing() {
		t.Errorf("PlanFor = %+v, %v, want a repair", plan, err)
	}
}
