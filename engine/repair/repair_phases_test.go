package repair_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/internal/localtest"
	"kvsh/engine/internal/testhook"
	"kvsh/engine/local"
	"kvsh/engine/repair"
)

// Without MANIFEST, a repair searches the tables for imports that were merged. It closes them again.
func TestRepairWithoutManifestClosesTables(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "a.kv")
	sizes := testhook.Sizes{Segment: 1 << 20, Flush: 1 << 20, MergeStep: 1 << 20, Load: 100}
	db := localtest.Open(t, dir, localtest.WithSizes(local.Options{}, sizes))
	for _, value := range []string{"old", "new"} {
		writes := func(yield func(engine.Write, error) bool) {
			for i := range 100 {
				if !yield(engine.Write{Key: fmt.Sprintf("k%03d", i), Value: []byte(value)}, nil) {
					return
				}
			}
		}
		if _, err := db.Load(t.Context(), writes, engine.Replace); err != nil {
			t.Fatal(err)
		}
	}
	err := errors.Join(db.Compact(t.Context(), local.CompactOptions{}), db.Close(),
		os.Truncate(filepath.Join(dir, manifest.File), 0), os.Truncate(filepath.Join(dir, manifest.CopyFile), 0))
	if err != nil {
		t.Fatal(err)
	}

	if _, err := repair.To(t.Context(), dir, dir+"-repaired", repair.Options{}); err != nil {
		t.Fatal(err)
	}
	mapped, err := os.ReadFile("/proc/self/maps")
	if err != nil {
		t.Skip(err)
	}
	if n := strings.Count(string(mapped), filepath.Dir(dir)); n > 0 {
		t.Errorf("To leaves %d files mapped, want none", n)
	}
}
