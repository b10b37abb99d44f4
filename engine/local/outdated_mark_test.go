package local

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/repair"
)

// A copy of a database in use may have an older MARK than its log. Readers, a check and the next
// writer agree on where that log ends, wherever segments end and flushes happen.
func TestOutdatedMark(t *testing.T) {
	const commits = 12
	for _, flush := range []int64{1 << 20, 1500} {
		o := Options{sizes: sizes{segment: 600, flush: flush, mergeStep: 1 << 20, loadMemory: 1 << 20, minHistory: 1 << 20}}
		original := filepath.Join(fixture.Dir(t), "a.kv")
		db := openTest(t, original, o)
		var marks [][]byte
		for i := range commits {
			fixture.Update(t, db, func(_ context.Context, tx engine.Tx) error { return tx.Set(fmt.Sprint(i), make([]byte, 200)) })
			mark, err := os.ReadFile(filepath.Join(original, log.MarkFile))
			if err != nil {
				t.Fatal(err)
			}
			marks = append(marks, mark)
		}
		db.Close()

		for i, mark := range marks {
			path := filepath.Join(fixture.Dir(t), "copy.kv")
			fixture.CopyTree(t, path, original)
			if err := os.WriteFile(filepath.Join(path, log.MarkFile), mark, 0o600); err != nil {
				t.Fatal(err)
			}
			report, err := repair.Check(t.Context(), nil, path, true)
			if err != nil || report.Verdict == repair.VerdictDamaged {
				t.Fatalf("flush %d, MARK %d: Check = %v, %v", flush, i+1, report.Faults, err)
			}

			// A single record beyond MARK looks as if its writer was killed.
			if report.Rev < commits-1 {
				t.Errorf("flush %d, MARK %d: Check ends at revision %d of %d", flush, i+1, report.Rev, commits)
			}
			copied := openTest(t, path, o)
			if saved := fixture.Snapshot(t, copied); saved.Rev != report.Rev {
				t.Errorf("flush %d, MARK %d: a snapshot has revision %d, want %d", flush, i+1, saved.Rev, report.Rev)
			}
			if next := fixture.Update(t, copied, fixture.SetKey("next")); next != report.Rev+1 {
				t.Errorf("flush %d, MARK %d: the next commit is revision %d, want %d", flush, i+1, next, report.Rev+1)
			}
		}
	}
}
