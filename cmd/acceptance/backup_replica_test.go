package acceptance

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// The backup of half a replica does not displace the whole one, even after a failover to that half.
func TestBackupOfUnfinishedReplica(t *testing.T) {
	f := enterBackupFolder(t)
	synctest.Test(t, func(t *testing.T) {
		f.t = t
		saveLater := func(wantFiles int) {
			t.Helper()
			time.Sleep(72 * time.Hour)
			_, errs := f.run("r.kv", "snapshot", "save", "--keep", "1", "backups")
			if files, _ := filepath.Glob("backups/*.kvs"); len(files) != wantFiles || strings.Contains(errs, "--keep waits") {
				t.Fatalf("save says %q and leaves %q, want %d files", errs, files, wantFiles)
			}
		}
		f.run("a.kv", "-c", strings.Repeat("incr orders;", 200))
		stream, _ := f.run("a.kv", "send")
		invoke(t, stream, "r.kv", "receive")
		saveLater(1)
		if err := os.Rename("r.kv", "lost.kv"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Hour)
		invoke(t, stream[:len(stream)/2], "r.kv", "receive")
		saveLater(2)
		saveLater(2)
		if _, errs := f.run("-q", "half.kv", "restore", "backups"); !strings.Contains(errs, "has a later state") {
			t.Errorf("restore says %q, want a warning", errs)
		}

		f.run("r.kv", "-y", "-c", "config replica off; incr orders")
		saveLater(2)
		if _, errs := f.run("-q", "new.kv", "restore", "backups"); errs != "" {
			t.Errorf("restore after a failover says %q, want nothing", errs)
		}
	})
}
