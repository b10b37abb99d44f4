package repair_test

import (
	"bytes"
	"testing"
	"time"

	"kvsh/engine/log"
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

	w.changeRecord(log.HistoryDir, 3, func(frame []byte) { frame[len(frame)-1]++ })
	files := w.files(w.path)
	tableName := files[len(files)-1]
	data := w.load(w.path, tableName)
	data[bytes.Index(data, []byte("lemon"))]++
	w.store(w.path, tableName, data)

	plan := w.repair(w.path, repair.Options{}) // It fails the test if a key is wrong and the plan does not admit it.
	if plan.Nothing() || plan.LossN != 0 {
		t.Errorf("plan = %s, want a repair without loss", planText(plan))
	}
}
