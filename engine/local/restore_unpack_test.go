package local

import (
	"os"
	"path/filepath"
	"testing"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/snapshotfile"
	"kvsh/engine/disk/table"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/vfs"
)

// saveCompressible saves a snapshot of highly compressible values. It returns its path and the saved state.
func saveCompressible(t *testing.T) (string, fixture.State) {
	t.Helper()
	db := openTest(t, filepath.Join(t.TempDir(), "source.kv"), Options{})
	fixture.MustUpdate(t, db, set(0, 90, 1000))
	path := filepath.Join(t.TempDir(), "s.kvs")
	if _, err := db.Snapshot(t.Context(), path); err != nil {
		t.Fatal(err)
	}
	state, _, err := fixture.Dump(db, engine.Newest)
	if err != nil {
		t.Fatal(err)
	}
	return path, state
}

// checkUnpacked checks that db holds a state, in tables that are at least as large as its values.
func checkUnpacked(t *testing.T, db *DB, want fixture.State) {
	t.Helper()
	got, _, err := fixture.Dump(db, engine.Newest)
	if err != nil || len(got) != len(want) {
		t.Fatalf("%d keys, %v, want %d", len(got), err, len(want))
	}
	var values, tables int64
	for key, c := range want {
		if got[key] != c {
			t.Errorf("key %q differs from the snapshot", key)
		}
		values += int64(len(c.Value))
	}
	for _, line := range db.base.Man.Tables {
		tables += line.Ref.Size
	}
	if tables < values {
		t.Errorf("the tables have %d bytes for %d bytes of values, so they are compressed", tables, values)
	}
}

func TestRestoreUnpacks(t *testing.T) {
	snapshot, want := saveCompressible(t)
	dir := filepath.Join(t.TempDir(), "restored.kv")
	if _, err := backup.Restore(t.Context(), snapshot, dir, backup.Options{}); err != nil {
		t.Fatal(err)
	}
	checkUnpacked(t, openTest(t, dir, Options{}), want)
}

// Older releases restored a snapshot by copying the file. Maintenance unpacks such a table even if it has nothing to drop.
func TestMergeUnpacksRestoredTable(t *testing.T) {
	snapshot, want := saveCompressible(t)
	saved, err := snapshotfile.Open(vfs.OS, snapshot)
	if err != nil {
		t.Fatal(err)
	}
	defer saved.Release()
	dir := filepath.Join(t.TempDir(), "restored.kv")
	if err := os.MkdirAll(filepath.Join(dir, table.Dir), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, table.FileName(saved.Info.ID)), saved.Data, 0o600); err != nil {
		t.Fatal(err)
	}
	man := snapshotfile.ManifestOf(&saved.Info)
	man.Ident = manifest.NewIdentity(saved.Info.SnapshotStamp.Time())
	man.Ident.ID = saved.Info.Database
	if err := manifest.Create(vfs.At(vfs.OS, dir), man, vfs.BootID{}); err != nil {
		t.Fatal(err)
	}
	db := openTest(t, dir, Options{sizes: lawSizes})
	for more := true; more; {
		if more, err = db.mergeOneStep(t.Context(), lawSizes.mergeStep); err != nil {
			t.Fatal(err)
		}
	}
	checkUnpacked(t, db, want)
}
