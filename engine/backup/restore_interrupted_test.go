package backup_test

import (
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/internal/firstcopy"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/local"
	"kvsh/engine/repair"
	"kvsh/engine/vfs"
	"kvsh/engine/vfs/crashfs"
)

// A restoreDisk is a file system in memory with a snapshot that has history, and a place for a database.
type restoreDisk struct {
	vfs.FS
	t      *testing.T
	target *vfs.Dir
}

func newRestoreDisk(t *testing.T) restoreDisk {
	disk := vfs.NewMemory()
	must(t, vfs.WriteNew(disk, "a.kvs", readFile(t, goldenHistory)))
	return restoreDisk{disk, t, vfs.At(disk, "a.kv")}
}

func (d restoreDisk) stopAfter(steps int) vfs.FS { return &fixture.StopFS{FS: d.FS, Left: steps} }

func (d restoreDisk) restore(through vfs.FS) error {
	_, err := backup.Restore(d.t.Context(), "a.kvs", "a.kv", backup.Options{FS: through})
	return err
}

func (d restoreDisk) write(through vfs.FS) error {
	db, err := local.Open("a.kv", local.Options{FS: through})
	if err != nil {
		return err
	}
	defer db.Close()
	return engine.Set(d.t.Context(), db, "k", nil)
}

func (d restoreDisk) hasMarker() bool {
	_, err := d.target.Stat(manifest.UnfinishedFile)
	return err == nil
}

func (d restoreDisk) wantRefusal(step int) {
	d.t.Helper()
	if err := d.write(d.FS); !errors.Is(err, engine.ErrRestoring) {
		d.t.Fatalf("step %d: write = %v, want ErrRestoring", step, err)
	}
}

func (d restoreDisk) wantWorkingDatabase(step int) {
	d.t.Helper()
	if err := d.write(d.FS); err != nil {
		d.t.Fatalf("step %d: write = %v", step, err)
	}
	report, err := repair.Check(d.t.Context(), d.FS, "a.kv", true)
	must(d.t, err)
	if report.Verdict != repair.VerdictClean {
		d.t.Fatalf("step %d: Check = %s: %v", step, report.Verdict, report.Faults)
	}
}

// afterEachStop calls check for every step at which a restore can stop and leave its marker.
func afterEachStop(t *testing.T, check func(d restoreDisk, step int)) {
	checked := 0
	for step := 0; ; step++ {
		d := newRestoreDisk(t)
		if d.restore(d.stopAfter(step)) == nil {
			break
		}
		if d.hasMarker() {
			check(d, step)
			checked++
		}
	}
	if checked == 0 {
		t.Fatal("no restore has left its marker")
	}
}

// Writes are refused until a restore succeeds, however many further attempts fail.
func TestWriteAfterStoppedRestore(t *testing.T) {
	afterEachStop(t, func(d restoreDisk, step int) {
		d.wantRefusal(step)
		for again := range 12 {
			if d.restore(d.stopAfter(again)) == nil {
				t.Fatalf("a restore takes only %d steps", again)
			}
			d.wantRefusal(step)
		}
		d.failToReceive()
		d.wantRefusal(step)
		must(t, d.restore(d.FS))
		d.wantWorkingDatabase(step)
	})
}

// A restore has stopped with an empty tables/. If the power fails during the next attempt, the directory
// must still look like an interrupted restore, and not like an interrupted first write.
func TestPowerFailureInRepeatedRestore(t *testing.T) {
	disk := crashfs.Mount(crashfs.NewDisk())
	defer disk.Unmount()
	target := vfs.At(disk, disk.Path()+"/a.kv")
	must(t, vfs.WriteNew(disk, disk.Path()+"/a.kvs", snapshotOf(t, 3, []byte("v"))))
	must(t, disk.Mkdir(disk.Path()+"/a.kv", 0o700))
	must(t, manifest.MarkRestore(target))
	must(t, manifest.MakeFolders(target, table.Dir))
	must(t, target.SyncDir("."))
	must(t, target.SyncDir(".."))

	begun := disk.Ops()
	_, err := backup.Restore(t.Context(), disk.Path()+"/a.kvs", disk.Path()+"/a.kv", backup.Options{FS: disk})
	must(t, err)

	history, r := disk.History(), rand.New(rand.NewPCG(1, 0))
	for at := begun; at <= len(history.Ops) && !t.Failed(); at++ {
		history.States(at, crashfs.Posix, crashfs.Effort{Cuts: 1, Random: 200}, r, func(s *crashfs.State) bool {
			after := crashfs.Mount(s.Disk())
			defer after.Unmount()
			dir := vfs.At(after, after.Path()+"/a.kv")
			if !manifest.Exists(dir) && !manifest.IsHalfRestored(dir) {
				t.Errorf("after call %d, a write would create an empty database among %q", at, s.Disk().Paths())
			}
			return !t.Failed()
		})
	}
}

func TestCreateAfterStoppedRestore(t *testing.T) {
	afterEachStop(t, func(d restoreDisk, step int) {
		if err := local.Create(t.Context(), "a.kv", local.Options{FS: d.FS}); !errors.Is(err, engine.ErrRestoring) {
			t.Errorf("step %d: Create = %v, want ErrRestoring", step, err)
		}
	})
}

func (d restoreDisk) failToReceive() {
	if _, err := firstcopy.Receive(d.t.Context(), strings.NewReader("cut"), "a.kv", false, nil, nil, backup.Options{FS: d.FS}); err == nil {
		d.t.Fatal("Receive accepts a stream that was cut off")
	}
}

// A first write and a receive leave a marker too, but that refuses nothing.
func TestWriteAfterOtherMarker(t *testing.T) {
	d := newRestoreDisk(t)
	d.failToReceive()
	must(t, d.write(d.FS))
	for step := 1; ; step++ {
		d := newRestoreDisk(t)
		faulty := &fixture.FaultFS{FS: d.FS, Fault: fixture.Fault{At: step, Times: fixture.Forever, Err: syscall.EIO}}
		_ = d.write(faulty)
		if manifest.Exists(d.target) {
			return
		}
		d.wantWorkingDatabase(step)
	}
}

// Whichever call finds the disk full, there is a whole database afterward, or at most the marker.
func TestRestoreOnFullDisk(t *testing.T) {
	for step := 1; ; step++ {
		d := newRestoreDisk(t)
		full := &fixture.FaultFS{FS: d.FS, Fault: fixture.Fault{At: step, Times: 1, Err: syscall.ENOSPC}}
		err := d.restore(full)
		if !full.Hit() {
			must(t, err)
			return
		}
		if d.hasMarker() {
			entries, err := d.target.ReadDir(".")
			must(t, err)
			for _, e := range entries {
				if e.Name() != manifest.UnfinishedFile && e.Name() != manifest.QuarantineDir {
					t.Errorf("step %d: the restore leaves %s", step, e.Name())
				}
			}
			d.wantRefusal(step)
			must(t, d.restore(d.FS))
		} else if slices.Contains(full.Writes, true) && !manifest.Exists(d.target) {
			t.Errorf("step %d: the marker is gone", step)
		}
		d.wantWorkingDatabase(step)
	}
}
