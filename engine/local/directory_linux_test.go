package local

import (
	"errors"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/snapshotfile"
	"kvsh/engine/disk/table"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/vfs"
)

// An operation writes to the directory that it has opened, even if the owner of the directory
// replaces it with a link to another one.
func TestStaysInItsDirectory(t *testing.T) {
	ctx := t.Context()
	t.Chdir(fixture.Dir(t))
	db := mustOpen(t, "./a.kv", Options{})
	defer db.Close()
	fixture.MustUpdate(t, db, map[string]*fixture.Cell{"\x00a": {Value: "1"}})
	if _, err := db.Snapshot(ctx, "s.kvs"); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir("other", 0o700); err != nil {
		t.Fatal(err)
	}
	// swap renames a directory, as another process could, and checks what is written in its place.
	swap := func(dir string) error {
		return errors.Join(os.Rename(dir, dir+".moved"), os.Symlink("other", dir))
	}
	check := func(what, want string) {
		t.Helper()
		if _, err := os.Stat(want); err != nil {
			t.Errorf("%s: %v, want the file there", what, err)
		}
		if left, err := os.ReadDir("other"); err != nil || len(left) > 0 {
			t.Errorf("%s: the directory that the link names has %v, %v, want nothing", what, left, err)
		}
	}

	if err := os.Mkdir("backups", 0o700); err != nil {
		t.Fatal(err)
	}
	fill := func(*table.Writer) error { return nil }
	err := snapshotfile.Save(vfs.OS, "./backups/b.kvs", table.Options{Kind: table.KindSnapshot}, fill, func(vfs.FS, string) error { return swap("backups") })
	if err != nil {
		t.Errorf("save a table = %v", err)
	}
	check("save a table", filepath.Join("backups.moved", "b.kvs"))

	swapOnce := sync.OnceValue(func() error { return swap("r.kv") })
	_, err = backup.Restore(ctx, "s.kvs", "./r.kv", backup.Options{Now: func() time.Time { // first called before the tables are written
		if err := swapOnce(); err != nil {
			t.Error(err)
		}
		return time.Now()
	}})
	if err != nil {
		t.Errorf("restore = %v", err)
	}
	check("restore", filepath.Join("r.kv.moved", manifest.File))

	// A DB neither writes to the other directory nor acknowledges a commit.
	if err := swap("a.kv"); err != nil {
		t.Fatal(err)
	}
	if _, err := fixture.UpdateAll(db, map[string]*fixture.Cell{"\x00a": {Value: "2"}}); err == nil {
		t.Error("Update of a database that was moved away = nil, want an error")
	}
	check("update", filepath.Join("a.kv.moved", manifest.File))
}

// A DB that reads a damaged database many times does not leave its directory open.
func TestDamagedIsNotHeld(t *testing.T) {
	dir := filepath.Join(fixture.Dir(t), "db")
	db := mustOpen(t, dir, Options{})
	defer db.Close()
	if err := errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(filepath.Join(dir, manifest.File), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	open := func() int {
		files, err := os.ReadDir("/proc/self/fd")
		if err != nil {
			t.Fatal(err)
		}
		return len(files)
	}
	before := open()
	for range 100 {
		if err := db.View(t.Context(), func(engine.Tx) error { return nil }); !errors.Is(err, engine.ErrDamaged) {
			t.Fatalf("View = %v, want damaged", err)
		}
	}
	if after := open(); after > before+50 {
		t.Errorf("after 100 reads %d more files are open", after-before)
	}
}
