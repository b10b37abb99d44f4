package local

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"kvsh/engine/disk/log"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/vfs"
)

// A segmentCounter counts how often a segment is opened.
type segmentCounter struct {
	vfs.FS
	opened int
}

func (c *segmentCounter) Open(name string) (vfs.File, error) { return c.OpenFile(name, os.O_RDONLY, 0) }

func (c *segmentCounter) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	if _, ok := log.ParseSegmentName(filepath.Base(name)); ok {
		c.opened++
	}
	return c.FS.OpenFile(name, flag, perm)
}

func TestEstimateOfPurgeReadsNoHistory(t *testing.T) {
	const commits = 6
	fsys := &segmentCounter{FS: vfs.OS}
	db := openTest(t, filepath.Join(t.TempDir(), "t.kv"), Options{FS: fsys})
	for i := range commits {
		fixture.MustUpdate(t, db, set(0, 1, log.SegmentSize+i))
	}
	if err := db.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}
	fsys.opened = 0
	freed, err := db.Reclaimable(t.Context(), CompactOptions{Keep: new(time.Duration)})
	const values = 2*commits - 1 // Each is in the log and in a table, and one stays.
	if err != nil || freed/log.SegmentSize != values {
		t.Errorf("Reclaimable() = %d, %v, want %d values of %d bytes", freed, err, values, log.SegmentSize)
	}
	if fsys.opened > 1 { // On some systems, a reader has to find the end of the log.
		t.Errorf("Reclaimable opens %d segments, want at most 1", fsys.opened)
	}
}

// The two estimates of info share one search of the tail.
func TestEstimatesSortTailOnce(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "t.kv")
	openScript(t, dir, 10, false)
	counter := &readCounter{FS: vfs.OS}
	db := openTest(t, dir, Options{FS: counter})
	readsOfEstimate := func() int {
		before := counter.reads
		if _, err := db.Reclaimable(t.Context(), CompactOptions{Keep: new(time.Duration)}); err != nil {
			t.Fatal(err)
		}
		return counter.reads - before
	}
	flushedRev(t, db) // The first read of a DB may search the log for its end.
	if first, second := readsOfEstimate(), readsOfEstimate(); second >= first {
		t.Errorf("the second estimate reads the log %d times, want less than the %d of the first", second, first)
	}
}
