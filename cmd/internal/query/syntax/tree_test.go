package syntax

import (
	"runtime"
	"testing"
	"time"
)

// A script may pass one --where for each value that it leaves out.
func TestAndAllocatesInProportion(t *testing.T) {
	allocated := func(arguments int) uint64 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		tree := &Tree{}
		for range arguments {
			var err error
			if tree, err = tree.And("id!=5", time.Time{}); err != nil {
				t.Fatal(err)
			}
		}
		runtime.ReadMemStats(&after)
		return after.TotalAlloc - before.TotalAlloc
	}
	if few, many := allocated(200), allocated(2000); many > 30*few {
		t.Errorf("2000 arguments allocate %d bytes, want about ten times the %d of 200", many, few)
	}
}
