package local

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/internal/firstcopy"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/repair"
	"kvsh/engine/setting"
	"kvsh/engine/vfs"
)

// These tests check the order of calls that make files durable, because a process may be killed at
// any time. The crash explorer once found errors in all of them. It needs a build tag, but these
// tests always run.

// callsOf returns the calls with which f changes the disk.
func callsOf(t *testing.T, f func(o Options)) []string {
	t.Helper()
	s := &fixture.FaultFS{FS: vfs.OS}
	o := Options{FS: s, Now: fixture.NewClock().Now, sizes: lawSizes}
	o.openAppender = faultyAppenderOn(s)
	f(o)
	return s.Names
}

// wantBefore fails the test unless the first call comes before the second.
func wantBefore(t *testing.T, calls []string, first, then string) {
	t.Helper()
	i, j := slices.Index(calls, first), slices.IndexFunc(calls, func(c string) bool { return strings.HasPrefix(c, then) })
	if i < 0 || j < 0 || i > j {
		t.Errorf("the call %q is not before %q in\n%s", first, then, strings.Join(calls, "\n"))
	}
}

// The name of the database directory is durable before MANIFEST is written. That also holds if the
// directory existed, because the process that created it may have been killed.
func TestLawFolderIsDurable(t *testing.T) {
	parent := fixture.Dir(t)
	dir := filepath.Join(parent, "a.kv")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	calls := callsOf(t, func(o Options) {
		if err := Create(context.Background(), dir, o); err != nil {
			t.Fatal(err)
		}
	})
	wantBefore(t, calls, "syncdir "+filepath.Base(parent), "rename "+manifest.UnfinishedFile)
	snap := filepath.Join(parent, "s.kvs")
	target := filepath.Join(parent, "b.kv")
	if err := os.Mkdir(target, 0o700); err != nil {
		t.Fatal(err)
	}
	db := mustOpen(t, dir, Options{MustExist: true, sizes: lawSizes})
	defer db.Close()
	fixture.MustUpdate(t, db, map[string]*fixture.Cell{fixture.UserKey("k"): {Value: "v"}})
	if _, err := db.Snapshot(context.Background(), snap); err != nil {
		t.Fatal(err)
	}
	calls = callsOf(t, func(o Options) {
		if _, err := backup.Restore(context.Background(), snap, target, o.backupOptions()); err != nil {
			t.Fatal(err)
		}
	})
	wantBefore(t, calls, "syncdir "+filepath.Base(parent), "rename "+manifest.UnfinishedFile)
}

// MANIFEST is durable before the first transaction is acknowledged. The process that created the
// database may have been killed between the rename and the sync.
func TestLawManifestIsDurable(t *testing.T) {
	dir := filepath.Join(fixture.Dir(t), "a.kv")
	if err := Create(context.Background(), dir, Options{}); err != nil {
		t.Fatal(err)
	}
	calls := callsOf(t, func(o Options) {
		db := mustOpen(t, dir, o)
		defer db.Close()
		fixture.MustUpdate(t, db, map[string]*fixture.Cell{fixture.UserKey("k"): {Value: "v"}})
	})
	wantBefore(t, calls, "syncdir a.kv", "append")
}

// The name of a database that has replaced another is durable before its first transaction is
// acknowledged. The process that exchanged the two may have been killed before it synced the parent.
func TestLawExchangeIsDurable(t *testing.T) {
	parent := fixture.Dir(t)
	dir, snap := filepath.Join(parent, "a.kv"), filepath.Join(parent, "s.kvs")
	write := func(path string, o Options) *DB {
		db := mustOpen(t, path, o)
		fixture.MustUpdate(t, db, map[string]*fixture.Cell{fixture.UserKey("k"): {Value: "v"}})
		return db
	}
	old := write(dir, Options{})
	_, err := old.Snapshot(t.Context(), snap)
	if err := errors.Join(err, old.Close()); err != nil {
		t.Fatal(err)
	}
	if _, _, err := backup.RestoreInPlace(t.Context(), snap, dir, backup.Options{}); err != nil {
		t.Fatal(err)
	}
	calls := callsOf(t, func(o Options) { write(dir, o).Close() })
	wantBefore(t, calls, "syncdir "+filepath.Base(parent), "append")

	// A received copy differs in that its log has records before the exchange.
	in, err := os.Open(snap)
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	accept := func(*manifest.Manifest) error { return nil }
	fill := func(path string) error { return write(path, Options{}).Close() }
	if _, err := firstcopy.Receive(t.Context(), in, dir, true, accept, fill, backup.Options{}); err != nil {
		t.Fatal(err)
	}
	calls = callsOf(t, func(o Options) { write(dir, o).Close() })
	wantBefore(t, calls, "syncdir "+filepath.Base(parent), "append")
}

// If commits do not sync the log, a flush syncs it before MANIFEST says up to where it is flushed.
// Otherwise a power failure would look like damage.
func TestLawFlushedIsDurable(t *testing.T) {
	dir := filepath.Join(fixture.Dir(t), "a.kv")
	for _, value := range []string{"v", ""} { // set the key, then delete it
		calls := callsOf(t, func(o Options) {
			db := mustOpen(t, dir, o)
			defer db.Close()
			if err := db.SetSetting(context.Background(), setting.Fsync, setting.Never); err != nil {
				t.Fatal(err)
			}
			writes := map[string]*fixture.Cell{fixture.UserKey("k"): {Value: value}}
			if value == "" {
				writes[fixture.UserKey("k")] = nil
			}
			fixture.MustUpdate(t, db, writes)
			o.FS.(*fixture.FaultFS).Names = nil
			if err := db.flush(context.Background()); err != nil {
				t.Fatal(err)
			}
		})
		wantBefore(t, calls, "sync "+log.SegmentName(1), "rename MANIFEST.new")
	}
}

// A file is replaced correctly if the temporary name is a second name of the file. On a file system
// without a journal, a power failure during a rename may leave both names.
func TestLawReplaceWithBothNames(t *testing.T) {
	path := filepath.Join(fixture.Dir(t), "F")
	if err := errors.Join(os.WriteFile(path, []byte("old"), 0o600), os.Link(path, path+".new")); err != nil {
		t.Fatal(err)
	}
	s := &fixture.FaultFS{FS: vfs.OS, Fault: fixture.Fault{At: 3, Times: fixture.Forever, Err: syscall.EIO}} // remove and create succeed, and then every call fails
	if err := vfs.Replace(s, path, []byte("new")); err == nil {
		t.Fatal("vfs.Replace = nil, want a fault")
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != "old" {
		t.Errorf("the file holds %q, %v, want what it held before", got, err)
	}
}

// In a lateFS, another process creates a database after the first search for a manifest.
type lateFS struct {
	vfs.FS
	looked map[string]bool
}

func (s *lateFS) Open(name string) (vfs.File, error) {
	if base := filepath.Base(name); (base == manifest.File || base == manifest.CopyFile) && !s.looked[base] {
		s.looked[base] = true
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
	}
	return s.FS.Open(name)
}

// If a database is created while another process opens it, that is not damage.
func TestLawOpenWhileMade(t *testing.T) {
	dir := filepath.Join(fixture.Dir(t), "a.kv")
	db := mustOpen(t, dir, Options{})
	defer db.Close()
	fixture.MustUpdate(t, db, map[string]*fixture.Cell{fixture.UserKey("k"): {Value: "v"}})
	late, err := Open(dir, Options{ReadOnly: true, FS: &lateFS{vfs.OS, make(map[string]bool)}})
	if err != nil {
		t.Fatalf("Open = %v, want no error", err)
	}
	defer late.Close()
	if err := errors.Join(os.Remove(filepath.Join(dir, manifest.File)), os.Remove(filepath.Join(dir, manifest.CopyFile))); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(dir, Options{ReadOnly: true}); !errors.Is(err, engine.ErrDamaged) {
		t.Errorf("Open without a manifest = %v, want damaged", err)
	}
}

// On a file system without a journal, a power failure may interrupt the move or the removal of
// segments in history/. The result is not damage. But a gap in the history that is kept is damage.
func TestLawHistoryAfterPowerLoss(t *testing.T) {
	dir := filepath.Join(fixture.Dir(t), "a.kv")
	clock := fixture.NewClock()
	s := lawSizes
	s.minHistory = 1 << 20
	db := mustOpen(t, dir, Options{Now: clock.Now, sizes: s})
	defer db.Close()
	for i := range 12 {
		clock.Ms++
		fixture.MustUpdate(t, db, map[string]*fixture.Cell{fixture.UserKey("k"): {Value: strings.Repeat("v", 400+i)}})
	}
	if err := db.flush(t.Context()); err != nil {
		t.Fatal(err)
	}
	whole := fixture.ReadImage(t, dir)
	history, _, err := log.ListSegments(vfs.OS, filepath.Join(dir, log.HistoryDir))
	if err != nil || len(history) < 3 {
		t.Fatalf("history/ has %d segments, %v, want 3 or more", len(history), err)
	}
	check := func(what string, want repair.Verdict) {
		t.Helper()
		if r, err := repair.Check(t.Context(), vfs.OS, dir, true); err != nil || r.Verdict != want {
			t.Errorf("%s: Check says %s, %v, %v, want %s", what, r.Verdict, r.Faults, err, want)
		}
	}
	name := func(folder string, i int) string { return filepath.Join(dir, folder, log.SegmentName(history[i])) }
	if err := os.Link(name(log.HistoryDir, len(history)-1), name(log.Dir, len(history)-1)); err != nil {
		t.Fatal(err)
	}
	check("with a segment under both names", repair.VerdictClean)
	whole.Write(t, dir)
	if err := os.Remove(name(log.HistoryDir, 1)); err != nil {
		t.Fatal(err)
	}
	check("with a gap in history", repair.VerdictDamaged)
	whole.Write(t, dir)
	man, err := manifest.Read(vfs.At(vfs.OS, dir))
	if err != nil {
		t.Fatal(err)
	}
	man.HistoryFrom = history[2]
	if err := errors.Join(manifest.Write(vfs.At(vfs.OS, dir), man), os.Remove(name(log.HistoryDir, 1))); err != nil {
		t.Fatal(err)
	}
	check("with a gap before history", repair.VerdictClean)
}
