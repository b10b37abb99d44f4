package repair_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"kvsh/engine/manifest"
	"kvsh/engine/repair"
)

func TestCheckComparesRecordWithManifest(t *testing.T) {
	w := newWorld(t)
	w.write("k")
	w.compact(time.Hour)
	w.changeManifest(w.path, func(man *manifest.Manifest) { man.Flushed.Sum++ })

	report := checkTest(t, w.path, false)
	isMismatch := func(f repair.Fault) bool {
		return strings.Contains(f.Reason, "but MANIFEST says") && slices.Equal(f.Keys, []string{"k"})
	}
	if !slices.ContainsFunc(report.Faults, isMismatch) {
		t.Errorf("Check finds %+v, want a wrong checksum in the record of k", report.Faults)
	}
}
