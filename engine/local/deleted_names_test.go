package local

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/snapshotfile"
	"kvsh/engine/disk/table"
	"kvsh/engine/internal/firstcopy"
	"kvsh/engine/internal/fixture"
)

// openWithDeletedJobs returns a database whose jobs are all deleted. Its dead range names one.
func openWithDeletedJobs(t *testing.T, clock *fixture.Clock) *DB {
	t.Helper()
	db := openTest(t, fixture.Dir(t), Options{Now: clock.Now, sizes: ingestSizes})
	fixture.Update(t, db, fixture.SetKey("other"))
	mustLoad(t, db, jobWrites(0, 1000, &fixture.Cell{Value: "1"}))
	mustLoad(t, db, jobWrites(0, 1000, nil))
	if dead := storedDeadRange(t, db); !namesJob([]byte(dead.Lo)) {
		t.Fatalf("the dead range is %#v, want one that begins at a job", dead)
	}
	return db
}

func namesJob(data []byte) bool { return bytes.Contains(data, []byte("job:")) }

func checkNoFileNamesJob(t *testing.T, dir string) {
	t.Helper()
	for name, data := range fixture.ReadImage(t, dir) {
		if namesJob(data) {
			t.Errorf("%s names a deleted key", name)
		}
	}
}

func TestCompactErasesDeletedNames(t *testing.T) {
	eraseAll := CompactOptions{Keep: new(time.Duration)}
	for name, compact := range map[string]func(*DB) error{
		"purge":       func(db *DB) error { return db.Compact(t.Context(), eraseAll) },
		"full disk":   func(db *DB) error { return db.compactFullDisk(t.Context(), eraseAll) },
		"old history": func(db *DB) error { return db.Compact(t.Context(), CompactOptions{Keep: new(time.Second)}) },
		"left by a purge of 1.9.0": func(db *DB) error {
			dead := storedDeadRange(t, db)
			putBack := func(next *manifest.Manifest) error {
				next.SetDeadRange(dead)
				return nil
			}
			ctx := t.Context()
			return errors.Join(db.Compact(ctx, eraseAll), db.changeManifest(ctx, putBack), db.Compact(ctx, eraseAll))
		},
	} {
		t.Run(name, func(t *testing.T) {
			clock := fixture.NewClock()
			db := openWithDeletedJobs(t, clock)
			clock.Ms += time.Minute.Milliseconds()
			if err := compact(db); err != nil {
				t.Fatal(err)
			}
			checkNoFileNamesJob(t, db.dir.Path())
		})
	}
}

func TestDeadRangeSurvivesCompactButNotForget(t *testing.T) {
	clock := fixture.NewClock()
	db := openWithDeletedJobs(t, clock)
	err := db.Compact(t.Context(), CompactOptions{})
	if dead := storedDeadRange(t, db); dead.IsEmpty() || err != nil {
		t.Fatalf("Compact = %v and leaves the dead range %#v, want one with the tombstones", err, dead)
	}

	if err := Forget(t.Context(), db.dir.Path(), "", []string{jobKey(0)}, Options{Now: clock.Now}); err != nil {
		t.Fatal(err)
	}
	if text := fixture.ReadImage(t, db.dir.Path())[manifest.File]; bytes.Contains(text, []byte("setting gap ")) {
		t.Errorf("MANIFEST has a dead range after Forget:\n%s", text)
	}
}

// snapshotBytes returns a snapshot of the newest state. edit may change its options before it is
// written.
func snapshotBytes(t *testing.T, db *DB, kind SnapshotOptions, edit func(*table.Options)) []byte {
	t.Helper()
	var out bytes.Buffer
	err := db.snapshot(t.Context(), engine.Newest, kind, func(o table.Options, fill func(*table.Writer) error) error {
		edit(&o)
		_, err := snapshotfile.WriteStream(o, func(backup.Info) (io.Writer, error) { return &out, nil }, fill)
		return err
	})
	if err != nil {
		t.Fatalf("snapshot of kind %+v: %v", kind, err)
	}
	return out.Bytes()
}

func TestSnapshotSettingsNameNoDeletedKey(t *testing.T) {
	db := openWithDeletedJobs(t, fixture.NewClock())
	for _, kind := range []SnapshotOptions{{}, {isForReplica: true}, {History: true}} {
		snapshotBytes(t, db, kind, func(o *table.Options) {
			if namesJob([]byte(o.Settings)) {
				t.Errorf("a snapshot of kind %+v has the settings\n%s", kind, o.Settings)
			}
		})
	}
}

// Releases up to 1.9.0 saved the dead range.
func TestCopiesOfOldSnapshotNameNoDeletedKey(t *testing.T) {
	ctx, db := t.Context(), openWithDeletedJobs(t, fixture.NewClock())
	old := snapshotBytes(t, db, SnapshotOptions{}, func(o *table.Options) {
		var man manifest.Manifest
		man.SetDeadRange(storedDeadRange(t, db))
		o.Settings += string(manifest.AppendSettings(nil, man.Settings))
	})
	file, copies := filepath.Join(t.TempDir(), "old.kvs"), t.TempDir()
	if err := os.WriteFile(file, old, 0o600); err != nil {
		t.Fatal(err)
	}

	accept := func(*manifest.Manifest) error { return nil }
	_, receiveErr := firstcopy.Receive(ctx, bytes.NewReader(old), filepath.Join(copies, "replica"), false, accept, nil, backup.Options{})
	_, restoreErr := backup.Restore(ctx, file, filepath.Join(copies, "restored"), backup.Options{})
	_, saveErr := openTest(t, file, Options{}).Snapshot(ctx, filepath.Join(copies, "new.kvs"))
	if err := errors.Join(receiveErr, restoreErr, saveErr); err != nil {
		t.Fatal(err)
	}
	checkNoFileNamesJob(t, copies)
}
