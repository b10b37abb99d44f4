package repair_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/table"
	"kvsh/engine/local"
	"kvsh/engine/repair"
	"kvsh/engine/setting"
)

// A snapshot supplies the lost records up to its revision. A later loss remains a gap.
func TestSavedHistoryLeavesLaterGap(t *testing.T) {
	w := newWorld(t)
	w.write("a")
	w.write("b")
	saved := w.saveHistory(w.path)
	w.write("c")
	w.write("d")
	w.write("e")
	w.compact(time.Hour)
	w.changeRecord(log.HistoryDir, 4, flipValue)
	w.changeRecord(log.HistoryDir, 1, flipValue)

	plan := w.repair(w.path, repair.Options{From: []string{saved}})
	if want := []engine.Gap{{First: 4, Last: 4}}; !slices.Equal(plan.LogGaps, want) {
		t.Errorf("LogGaps = %+v, want %+v", plan.LogGaps, want)
	}
}

// A repair does not bring back history that was trimmed, and names the snapshot that still has it.
func TestTrimmedHistoryStaysTrimmed(t *testing.T) {
	w := newWorld(t)
	w.write("k")
	w.write("k")
	saved := w.saveHistory(w.path)
	w.compact(0)
	w.remove(table.Dir)

	plan := w.repair(w.path, repair.Options{From: []string{saved}})
	isSaved := func(h repair.UnusedHistory) bool { return h.Path == saved && h.IsTrimmed }
	if plan.LossN != 0 || !slices.ContainsFunc(plan.UnusedHistory, isSaved) {
		t.Errorf("plan = %+v, want no loss, and trimmed history in %s", plan, saved)
	}
	if first := w.manifest(w.path).FirstReadable(); first != 2 {
		t.Errorf("FirstReadable = %d, want 2", first)
	}
}

// A lost tombstone may be too old to be in the saved history. The value that it deleted must not
// reappear in any state that can still be read.
func TestTrimmedTombstoneIsReplaced(t *testing.T) {
	w := newWorld(t)
	flushKeeping := func(keep string) {
		w.ticks++
		w.with(w.path, func(db *local.DB) error {
			return errors.Join(db.SetSetting(t.Context(), setting.Keep, keep), db.Flush(t.Context()))
		})
	}
	w.write("deleted", "kept")
	w.compact(time.Hour)
	tableWithValue := w.tables(w.path)[0]
	w.write("-deleted")
	flushKeeping("1d")
	w.write("a")
	flushKeeping("0")
	w.write("b")
	saved := w.saveHistory(w.path)
	for _, name := range w.tables(w.path) {
		if name != tableWithValue {
			w.must(os.Remove(filepath.Join(w.path, name)))
		}
	}

	w.repair(w.path, repair.Options{From: []string{saved}})
	w.with(w.path, func(db *local.DB) error {
		w.checkState(db, 3)
		w.checkState(db, 4)
		return nil
	})
}
