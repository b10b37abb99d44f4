package backups

import (
	"fmt"
	"os"
	"slices"
	"testing"

	"kvsh/engine"
	"kvsh/engine/repair"
)

// Of three snapshots, a repair gets only as many as it may need, and is warned of damage.
func TestAddDirectory(t *testing.T) {
	to, keys := newKey(t)
	for name, test := range map[string]struct {
		to              Recipients
		damagesNewest   bool
		wantUsed        int
		wantUndecrypted int // an index into the snapshots, oldest first; -1 for none
	}{
		"plain, damaged":     {damagesNewest: true, wantUsed: 2, wantUndecrypted: -1},
		"encrypted":          {to: to, wantUsed: 1, wantUndecrypted: 1},
		"encrypted, damaged": {to: to, damagesNewest: true, wantUsed: 1, wantUndecrypted: 0},
	} {
		t.Run(name, func(t *testing.T) {
			db, path := openDatabase(t, []byte("v"))
			job := Job{DB: WithHistory{DB: db, Path: path}, Path: path, Dir: t.TempDir(), To: test.to}
			var files []string
			for range 3 {
				if err := engine.Set(t.Context(), db, "k", nil); err != nil {
					t.Fatal(err)
				}
				saved, _, err := job.Run(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				files = append(files, saved.Path)
			}

			var wantNotices Notices
			if test.damagesNewest {
				if err := os.Truncate(files[2], 100); err != nil {
					t.Fatal(err)
				}
				wantNotices.warnf(SkippedFormat, files[2])
			}

			var sources RepairSources
			defer sources.Remove()
			notices, err := sources.AddDirectory(t.Context(), path, job.Dir, keys, new(repair.Options))
			if err != nil || fmt.Sprint(notices) != fmt.Sprint(wantNotices) {
				t.Errorf("AddDirectory() = %v, %v, want %v", notices, err, wantNotices)
			}
			if got := len(sources.Backups); got != test.wantUsed {
				t.Errorf("the repair gets %d intact snapshots, want %d", got, test.wantUsed)
			}
			if got := slices.Index(files, sources.Undecrypted); got != test.wantUndecrypted {
				t.Errorf("Undecrypted is snapshot %d, want %d", got, test.wantUndecrypted)
			}
		})
	}
}
