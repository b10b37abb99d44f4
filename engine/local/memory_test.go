package local_test

import (
	"os"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/enginetest"
	"kvsh/engine/local"
	"kvsh/engine/vfs"
	"kvsh/scripts/testenv"
)

func TestMemory(t *testing.T) {
	enginetest.Run(t, func(_ *testing.T, now func() time.Time) engine.Store {
		return local.Memory(local.Options{Now: now, Wait: time.Minute})
	})
}

// Two DBs on the same file system in memory are the same database, and nothing is written to the disk.
func TestOwnFileSystem(t *testing.T) {
	testenv.Slow(t)
	dir := t.TempDir()
	t.Chdir(dir)
	t.Setenv("TMPDIR", dir)
	o := local.Options{FS: vfs.NewMemory()}
	var dbs [2]*local.DB
	for i := range dbs {
		db, err := local.Open("a.kv", o)
		if err != nil {
			t.Fatal(err)
		}
		defer db.Close()
		dbs[i] = db
		if err := engine.Set(t.Context(), db, "a", []byte{byte(i)}); err != nil {
			t.Fatal(err)
		}
	}
	for c, err := range dbs[0].Watch(t.Context(), 1) {
		if c.Rev != 2 || err != nil {
			t.Errorf("Watch = revision %d, %v, want the commit of the other DB", c.Rev, err)
		}
		break
	}
	writes := func(yield func(engine.Write, error) bool) {
		for i := range 100 {
			if !yield(engine.Write{Key: string(rune('a' + i)), Value: make([]byte, 2<<20)}, nil) {
				return
			}
		}
	}
	if res, err := dbs[1].LoadWith(t.Context(), writes, engine.LoadOptions{DryRun: true}); res.Added != 99 || err != nil {
		t.Errorf("a dry run = %+v, %v, want 99 new keys", res, err)
	}
	if res, err := dbs[1].Load(t.Context(), writes, engine.Replace); res.Added != 99 || err != nil {
		t.Errorf("Load = %+v, %v, want 99 new keys", res, err)
	}
	if files, err := os.ReadDir(dir); len(files) > 0 || err != nil {
		t.Errorf("there are files on the disk: %v, %v", files, err)
	}
}
