package local

import (
	"os"
	"path/filepath"
	"testing"

	"kvsh/engine/disk/log"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/setting"
)

// A writer that has found unsynced records in the log copies their segment when it closes, even if
// the database was renamed meanwhile.
func TestCloseCopiesSegmentsOfRenamedDatabase(t *testing.T) {
	parent := fixture.Dir(t)
	path, renamed := filepath.Join(parent, "a.kv"), filepath.Join(parent, "b.kv")
	o := Options{Settings: []Setting{{Name: setting.Fsync, Value: setting.Interval}}}
	commitWithoutSync := func(size int) *DB {
		db := openTest(t, path, o)
		fixture.MustUpdate(t, db, set(0, 1, size))
		db.commitMu.Lock()
		defer db.commitMu.Unlock()
		if db.writer.fsyncTimer == nil || !db.writer.fsyncTimer.Stop() {
			t.Skip("the timer has already synced the log")
		}
		return db
	}
	statSegment := func() os.FileInfo {
		info, err := os.Stat(filepath.Join(renamed, log.Dir, log.SegmentName(1)))
		if err != nil {
			t.Fatal(err)
		}
		return info
	}

	commitWithoutSync(10)
	second := commitWithoutSync(20)
	if err := os.Rename(path, renamed); err != nil {
		t.Fatal(err)
	}
	if _, err := second.dir.Stat("."); err != nil {
		t.Skip("a DB cannot follow its directory on this system")
	}
	before := statSegment()
	if err := second.Close(); err != nil {
		t.Fatalf("Close() = %v", err)
	}

	if os.SameFile(before, statSegment()) {
		t.Error("the segment was not replaced with a copy")
	}
	if rev, _, err := openTest(t, renamed, Options{}).Newest(t.Context()); rev != 2 || err != nil {
		t.Errorf("Newest() = %d, %v, want 2", rev, err)
	}
}
