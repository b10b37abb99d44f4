package repair_test

import (
	"bytes"
	"testing"
	"time"

	"kvsh/engine/disk/log"
	"kvsh/engine/disk/table"
	"kvsh/engine/repair"
)

// The oldest segment can still have trimmed records. A value in one of them stays deleted even if the record of the delete is lost.
func TestTrimmedValueStaysDeleted(t *testing.T) {
	w := newWorld(t)
	w.padding = 40_000 // The oldest version gets a block of its own, which survives.
	w.write("apple")
	w.padding = 0
	w.write("mango")
	w.write("-mango")
	w.ticks += 60
	w.write("lemon", "orange")
	w.compact(30 * time.Second)

	w.changeRecord(log.HistoryDir, 3, flipValue)
	w.changeTable(func(data []byte) { data[bytes.Index(data, []byte("lemon"))]++ })

	plan := w.repair(w.path, repair.Options{}) // It fails the test if a key is wrong and the plan does not admit it.
	if plan.Nothing() || plan.LossN != 0 {
		t.Errorf("plan = %s, want a repair without loss", planText(plan))
	}
}

// A trimmed record from before a lost table adds nothing to the new tables.
func TestTrimmedVersionStaysTrimmed(t *testing.T) {
	w := newWorld(t)
	w.write("mango")
	w.write("-mango")
	w.ticks += 60
	w.write("mango")
	w.compact(30 * time.Second)
	w.remove(table.Dir)
	w.repair(w.path, repair.Options{})
	report, err := repair.Check(t.Context(), nil, w.path, false)
	if err != nil || report.Entries != 1 {
		t.Errorf("the tables have %d versions, %v, want only the newest", report.Entries, err)
	}
}

// newWorldWithHotKey returns a world in which only the table has apple. The versions of mango fill several blocks, and are in the log too.
func newWorldWithHotKey(t *testing.T) *world {
	w := newWorld(t)
	w.write("apple")
	w.compact(0)
	w.padding = 5000
	for range 20 {
		w.write("mango")
	}
	w.compact(time.Hour)
	return w
}

// The versions of a key can span several blocks. Each one that the log supplies makes up for only one lost version.
func TestFoundVersionCountsOnce(t *testing.T) {
	for name, damage := range map[string]func(data []byte){
		"the keys of two blocks": func(data []byte) { clear(data[100:40_000]) },
		"keys, and values of the next block": func(data []byte) {
			data[bytes.Index(data, []byte("apple"))]++
			data[40_000]++
		},
		"the same, and the footer": func(data []byte) {
			data[bytes.Index(data, []byte("apple"))]++
			data[40_000]++
			data[len(data)-1]++
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorldWithHotKey(t)
			w.changeTable(damage)
			if plan := w.repair(w.path, repair.Options{}); plan.LossN != 1 {
				t.Errorf("plan = %s, want a loss of one version", planText(plan))
			}
		})
	}
}

// changeTable lets change damage the largest table.
func (w *world) changeTable(change func(data []byte)) {
	files := w.files(w.path)
	name := files[len(files)-1]
	data := w.load(w.path, name)
	change(data)
	w.storeDamaged(w.path, name, data)
}

// A repair leaves tables that overlap in keys and in revisions. A version that fits two of them does not make up for a loss in each.
func TestFoundVersionFitsTwoTables(t *testing.T) {
	w := newWorldWithHotKey(t)
	w.changeTable(func(data []byte) { data[40_000]++ })
	w.repair(w.path, repair.Options{})

	w.remove(table.Dir)
	if plan := w.repair(w.copyOf(w.path), repair.Options{}); plan.LossN != 1 {
		t.Errorf("plan = %s, want a loss of one version", planText(plan))
	}
	if plan := w.repairBlindly(repair.Options{}); plan.LossN != 1 {
		t.Errorf("without a digest, plan = %s, want a loss of one version", planText(plan))
	}
}
