package local

import (
	"path/filepath"
	"slices"
	"testing"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/vfs"
)

// runCommand commits n writes with a DB of its own, and returns the flushed revision.
func runCommand(t *testing.T, dir string, o Options, n, valueSize int) engine.Rev {
	t.Helper()
	db := mustOpen(t, dir, o)
	defer db.Close()
	fixture.MustUpdate(t, db, set(0, n, valueSize))
	return flushedRev(t, db)
}

// The writes of several processes add up, even across segments, and a flush resets their count.
func TestManyWritesAreFlushed(t *testing.T) {
	const half = longTailWrites / 2
	for _, valueSize := range []int{1, log.SegmentSize / half} {
		dir := filepath.Join(t.TempDir(), "t.kv")
		var got []engine.Rev
		for _, n := range []int{half, half, 1, longTailWrites, 1, longTailWrites + 1} {
			got = append(got, runCommand(t, dir, Options{}, n, valueSize))
		}
		if want := []engine.Rev{0, 0, 3, 3, 5, 6}; !slices.Equal(got, want) {
			t.Errorf("values of %d bytes: flushed revisions = %v, want %v", valueSize, got, want)
		}
	}
}

func TestCloseFlushesManyWrites(t *testing.T) {
	for _, c := range []struct {
		first, second int
		flushed       engine.Rev
	}{{1, longTailWrites, 2}, {longTailWrites + 1, 1, 1}} {
		dir := filepath.Join(t.TempDir(), "t.kv")
		db := openTest(t, dir, Options{})
		fixture.MustUpdate(t, db, set(0, c.first, 1))
		fixture.MustUpdate(t, db, set(0, c.second, 2))
		if err := db.Close(); err != nil {
			t.Fatal(err)
		}
		if got := flushedRev(t, openTest(t, dir, Options{})); got != c.flushed {
			t.Errorf("%d and %d writes: flushed up to revision %d, want %d", c.first, c.second, got, c.flushed)
		}
	}
}

func TestNoEarlyFlushOnNearlyFullDisk(t *testing.T) {
	dir := t.TempDir()
	volume := vfs.VolumeOf(dir)
	if !volume.FreeKnown {
		t.Skip("this system does not report free space")
	}
	o := Options{sizes: defaultSizes}
	o.sizes.mergeStep = 4 * volume.Free
	if got := runCommand(t, filepath.Join(dir, "t.kv"), o, longTailWrites+1, 1); got != 0 {
		t.Errorf("flushed up to revision %d without room for a merge, want 0", got)
	}
}

func TestNoEarlyFlushWithoutHistory(t *testing.T) {
	o := Options{Settings: []Setting{{Name: "history.keep", Value: "0s"}}}
	if got := runCommand(t, filepath.Join(t.TempDir(), "t.kv"), o, longTailWrites+1, 1); got != 0 {
		t.Errorf("flushed up to revision %d, which a replica may still need, want 0", got)
	}
}

func TestSmallRunsMergeAmongThemselves(t *testing.T) {
	man := &manifest.Manifest{Tables: []manifest.TableLine{{Run: 1, First: "a", Last: "z", Ref: table.Ref{Size: 4 << 20}}}}
	var small []uint64
	for run := uint64(2); len(small) < runsPerMerge; run++ {
		if merge := nextTierMerge(man, &defaultSizes); merge != nil {
			t.Fatalf("with %d small runs, the runs %v are merged, want none", len(small), merge.In)
		}
		man.Tables = append(man.Tables, manifest.TableLine{Run: run, First: "a", Last: "z", Ref: table.Ref{Size: 100 << 10}})
		small = append(small, run)
	}
	if merge := nextTierMerge(man, &defaultSizes); merge == nil || !slices.Equal(merge.In, small) {
		t.Errorf("nextTierMerge() = %+v, want the runs %v", merge, small)
	}
}
