package acceptance

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kvsh/engine/disk/manifest"
	"kvsh/engine/setting"
	"kvsh/engine/vfs"
)

// The test edits the size in MANIFEST, because a real history of that size takes gigabytes of disk.
func TestRefusalNamesTheSizeLimitOfHistory(t *testing.T) {
	for _, c := range []struct {
		keep  string
		bytes int64
		want  bool
	}{
		{"7d", setting.HistoryLimit, true},
		{"7d", 1 << 20, false},
		{"30d", setting.HistoryLimit, false},
		{"0s", setting.HistoryLimit, false},
		{"forever", setting.HistoryLimit, false},
	} {
		db := filepath.Join(t.TempDir(), "t.kv")
		succeed(t, db, "-y", "-c", "set k 1; del k; compact --keep 0s; config history.keep "+c.keep)
		m, err := manifest.Read(vfs.At(vfs.OS, db))
		if err != nil {
			t.Fatal(err)
		}
		m.HistoryBytes = c.bytes
		if err := os.WriteFile(filepath.Join(db, manifest.File), m.Encode(), 0o600); err != nil {
			t.Fatal(err)
		}

		for _, line := range []string{"undo --rev 2", "get --at 1 k", "diff 1", "log 1"} {
			_, _, said := invoke(t, line, db)
			if got := strings.Contains(said, "size limit"); got != c.want {
				t.Errorf("with %d bytes kept for %s, %q says %q; want the size limit: %t", c.bytes, c.keep, line, said, c.want)
			}
		}
	}
}
