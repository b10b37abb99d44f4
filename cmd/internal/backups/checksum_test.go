package backups

import (
	"os"
	"path/filepath"
	"testing"
)

// The hidden copy of a checksum file is easily left behind, as by "mv old/* new".
func TestRemoveTakesTheChecksumAlong(t *testing.T) {
	to, _ := newKey(t)
	path, _ := saveValues(t, to, []byte("value"))
	if err := os.Remove(infoFile(path)); err != nil {
		t.Fatal(err)
	}
	if err := Remove(path); err != nil {
		t.Fatal(err)
	}
	if left, _ := filepath.Glob(path + "*"); len(left) > 0 {
		t.Errorf("Remove(%q) left %q", path, left)
	}
}
