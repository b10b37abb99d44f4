package local

import (
	"math/rand/v2"
	"path/filepath"
	"testing"

	"kvsh/engine"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/setting"
	"kvsh/engine/vfs/crashfs"
)

// After a sync has failed, a later one makes the records durable, although the disk takes the old bytes for written. That
// holds for the process whose sync failed, and for another one.
func TestLawFailedSync(t *testing.T) {
	for _, other := range []bool{false, true} {
		fsys := crashfs.Mount(crashfs.NewDisk())
		defer fsys.Unmount()
		o := Options{FS: fsys, openAppender: openFileAppender(fsys), Now: fixture.NewClock().Now, sizes: lawSizes}
		o.boot[0] = 1
		dir := filepath.Join(fsys.Path(), "a.kv")
		db := mustOpen(t, dir, o)
		defer db.Close()
		if err := db.SetSetting(t.Context(), setting.Fsync, setting.Never); err != nil {
			t.Fatal(err)
		}
		want := fixture.State{fixture.UserKey("a"): {Value: "1"}, fixture.UserKey("b"): {Value: "2"}}
		fixture.MustUpdate(t, db, map[string]*fixture.Cell{fixture.UserKey("a"): {Value: "1"}})
		fsys.FailSync = func(string) bool { return true }
		if err := db.withWriteLock(t.Context(), db.fsyncDeferredCommits); err == nil {
			t.Fatal("a sync that fails returns no error")
		}
		fsys.FailSync = nil
		if other {
			db = mustOpen(t, dir, o)
			defer db.Close()
		}
		fixture.MustUpdate(t, db, map[string]*fixture.Cell{fixture.UserKey("b"): {Value: "2"}})
		if err := db.withWriteLock(t.Context(), db.fsyncDeferredCommits); err != nil {
			t.Fatal(err)
		}
		h := fsys.History()
		for seed := range uint64(10) {
			h.States(len(h.Ops), crashfs.Journal, crashfs.Effort{Cuts: 10, Random: 10}, rand.New(rand.NewPCG(seed, 0)), func(s *crashfs.State) bool {
				after := crashfs.Mount(s.Disk())
				defer after.Unmount()
				reader := mustOpen(t, filepath.Join(after.Path(), "a.kv"), Options{FS: after, Now: o.Now, ReadOnly: true})
				defer reader.Close()
				got, _, err := fixture.Dump(reader, engine.Newest)
				if d := fixture.Differ(got, want); err != nil || d != "" {
					t.Errorf("another process %t: after a power failure (%v): %v %s", other, s, err, d)
				}
				return !t.Failed()
			})
		}
	}
}
