package backup_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/snapshotfile"
	"kvsh/engine/disk/table"
	"kvsh/engine/disk/table/tabletest"
	"kvsh/engine/internal/digest"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/internal/localtest"
	"kvsh/engine/local"
	"kvsh/engine/vfs"
	"kvsh/scripts/testenv"
)

// snapshotOf returns an uncompressed snapshot with n keys that have the same value.
func snapshotOf(t *testing.T, n int, value []byte) []byte {
	var file bytes.Buffer
	o := table.Options{Kind: table.KindSnapshot, SnapshotRev: 1}
	_, err := snapshotfile.WriteStream(o, func(backup.Info) (io.Writer, error) { return &file, nil }, func(w *table.Writer) error {
		for i := range n {
			must(t, w.Add(&table.Version{Key: fmt.Appendf(nil, "\x00key%04d", i), Value: value, Size: len(value), Rev: 1}))
		}
		return nil
	})
	must(t, err)
	return file.Bytes()
}

// wrongSnapshots returns snapshots whose checksums are right, but whose content is not.
func wrongSnapshots(t *testing.T) map[string][]byte {
	good := snapshotOf(t, 1000, make([]byte, 100))
	forged := func(at int, with string) []byte {
		file := bytes.Clone(good)
		copy(file[at:], with)
		tabletest.Forge(file)
		return file
	}
	keyAt := func(key string) int { return bytes.Index(good, []byte("\x00"+key)) }
	return map[string][]byte{
		"early key out of order": forged(keyAt("key0001"), "\x00key0005"),
		"late key out of order":  forged(keyAt("key0998"), "\x00key0990"),
		"invalid family":         forged(keyAt("key0999"), "'\x00"),
		"wrong last key":         forged(bytes.LastIndex(good, []byte("key0999")), "key0998"),
		"short log":              withSections(t, framesOf(1, 2), framesOf(3, 2, 1)),
	}
}

// pathsIn returns all files and directories below a directory.
func pathsIn(t *testing.T, dir string) (paths []string) {
	must(t, fs.WalkDir(os.DirFS(dir), ".", func(path string, _ fs.DirEntry, err error) error {
		paths = append(paths, path)
		return err
	}))
	return paths
}

// A snapshot with wrong content is refused only while it is copied, but leaves no trace.
func TestRestoreOfWrongContent(t *testing.T) {
	dir := t.TempDir()
	snapshot, empty, existing := filepath.Join(dir, "a.kvs"), filepath.Join(dir, "empty"), filepath.Join(dir, "old.kv")
	must(t, os.Mkdir(empty, 0o700))
	must(t, os.WriteFile(snapshot, snapshotOf(t, 3, []byte("old")), 0o600))
	for range 2 { // A replacement creates a lock file, which stays.
		_, _, err := backup.RestoreInPlace(t.Context(), snapshot, existing, backup.Options{})
		must(t, err)
	}
	stateOf := func(path string) string {
		db := localtest.Open(t, path, local.Options{ReadOnly: true})
		defer db.Close()
		return fixture.DumpState(t, db, engine.Newest)
	}
	state := stateOf(existing)
	paths := pathsIn(t, dir)
	for name, file := range wrongSnapshots(t) {
		must(t, os.WriteFile(snapshot, file, 0o600))
		targets := []string{filepath.Join(dir, "new.kv"), empty, existing}
		if name == "short log" {
			targets = targets[:2] // A replacement leaves out the history.
		}
		for _, target := range targets {
			if _, _, err := backup.RestoreInPlace(t.Context(), snapshot, target, backup.Options{}); !errors.Is(err, engine.ErrDamaged) {
				t.Fatalf("%s: restore to %s = %v, want damage", name, target, err)
			}
			if got := pathsIn(t, dir); !slices.Equal(got, paths) {
				t.Fatalf("%s: restore to %s leaves %q, want %q", name, target, got, paths)
			}
		}
	}
	if got := stateOf(existing); got != state {
		t.Errorf("the existing database reads as\n%s\nwant\n%s", got, state)
	}
}

// Wherever a restore of wrong content or its cleanup stops, the target is no database and can take
// another restore.
func TestRestoreOfWrongContentStopped(t *testing.T) {
	snapshot := filepath.Join(t.TempDir(), "a.kvs")
	must(t, os.WriteFile(snapshot, wrongSnapshots(t)["short log"], 0o600))
	for n := 0; ; n++ {
		target := filepath.Join(t.TempDir(), "restored.kv")
		stop := &fixture.StopFS{FS: vfs.OS, Left: n}
		if _, err := backup.Restore(t.Context(), snapshot, target, backup.Options{FS: stop}); err == nil {
			t.Fatalf("Restore stopped at step %d succeeds", n)
		}
		if err := backup.CanRestore(target); err != nil {
			t.Errorf("CanRestore after a stop at step %d = %v", n, err)
		}
		if stop.Left >= 0 {
			return
		}
	}
}

// A file system that refuses every change does not hide damage, so the checksums come first.
func TestRestoreOfDamageWritesNothing(t *testing.T) {
	dir := t.TempDir()
	snapshot, whole := filepath.Join(dir, "a.kvs"), readFile(t, goldenHistory)
	for i := 0; i < len(whole); i += 13 {
		flipped := bytes.Clone(whole)
		flipped[i] ^= 1 << (i % 8)
		must(t, os.WriteFile(snapshot, flipped, 0o600))
		_, err := backup.Restore(t.Context(), snapshot, filepath.Join(dir, "new.kv"), backup.Options{FS: &fixture.StopFS{FS: vfs.OS}})
		if !errors.Is(err, engine.ErrDamaged) {
			t.Fatalf("byte %d flipped: Restore = %v, want damage", i, err)
		}
	}
}

// A firstTableFS calls a function when the first table has got its name.
type firstTableFS struct {
	vfs.FS
	renamed atomic.Bool
	then    func(path string)
}

func (f *firstTableFS) Rename(from, to string) error {
	err := f.FS.Rename(from, to)
	if strings.HasSuffix(to, table.Suffix) && !f.renamed.Swap(true) {
		f.then(to)
	}
	return err
}

// All tables but the last are read back in another goroutine, whose faults reach the caller.
func TestRestoreOfSeveralTables(t *testing.T) {
	testenv.Slow(t)
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(4))
	const keys = 25
	dir := testenv.MemoryDir(t)
	snapshot, value := filepath.Join(dir, "a.kvs"), bytes.Repeat([]byte("v"), manifest.MaxTableSize/10)
	must(t, os.WriteFile(snapshot, snapshotOf(t, keys, value), 0o600))
	target := filepath.Join(dir, "restored.kv")
	restore := func(afterFirstTable func(path string)) error {
		_, err := backup.Restore(t.Context(), snapshot, target, backup.Options{FS: &firstTableFS{FS: vfs.OS, then: afterFirstTable}})
		return err
	}

	err := restore(func(path string) {
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err == nil {
			_, err = f.WriteAt([]byte("x"), 1000)
			f.Close()
		}
		if err != nil {
			t.Error(err)
		}
	})
	if _, statErr := os.Stat(target); !errors.Is(err, engine.ErrDamaged) || statErr == nil {
		t.Fatalf("Restore with a bad disk = %v, and Stat = %v, want damage and no target", err, statErr)
	}

	func() {
		defer func() {
			if got := recover(); got != "mine" {
				t.Errorf("Restore panics with %v, want the panic of the file system", got)
			}
		}()
		must(t, restore(func(string) { panic("mine") }))
	}()

	must(t, restore(func(string) {}))
	man, err := manifest.Read(vfs.At(vfs.OS, target))
	must(t, err)
	saved, err := snapshotfile.Open(vfs.OS, snapshot)
	must(t, err)
	defer saved.Release()
	want, err := digest.Of(t.Context(), saved.Iter(table.Query{KeysOnly: true}), 1)
	must(t, err)
	if got := digest.Stored(man); got != want || got.Keys != keys || len(man.Tables) != 3 {
		t.Errorf("%d tables have the digest %+v, want 3 and %+v", len(man.Tables), got, want)
	}
	must(t, localtest.Open(t, target, local.Options{}).View(t.Context(), func(tx engine.Tx) error {
		for i := range keys {
			if e, err := tx.Get(fmt.Sprintf("key%04d", i)); err != nil || !bytes.Equal(e.Value, value) {
				t.Errorf("Get of key %d = %d bytes, %v, want the saved value", i, len(e.Value), err)
			}
		}
		return nil
	}))
}
