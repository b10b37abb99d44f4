package backup_test

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/disk/table/tabletest"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/internal/localtest"
	"kvsh/engine/internal/testhook"
	"kvsh/engine/local"
	"kvsh/engine/repair"
	"kvsh/engine/vfs"
)

// A snapshot that is opened as a database has the state that was saved, and cannot be written.
func TestSnapshotReadsAsItsState(t *testing.T) {
	dir, o := localtest.RichDir(t)
	db := localtest.Open(t, dir, o)
	want := fixture.DumpState(t, db, engine.Newest)
	before := fixture.TreeOf(t, dir)
	info := fixture.Snapshot(t, db)
	if after := fixture.TreeOf(t, dir); after != before {
		t.Errorf("Snapshot changed the database from\n%s\nto\n%s", before, after)
	}
	snap := localtest.Open(t, info.Path, o)
	if got := fixture.DumpState(t, snap, engine.Newest); got != want {
		t.Errorf("the snapshot reads as\n%s\nwant\n%s", got, want)
	}
	if err := engine.Set(t.Context(), snap, "k", nil); !errors.Is(err, engine.ErrReadOnly) {
		t.Errorf("Update of a snapshot = %v, want ErrReadOnly", err)
	}
	if err := snap.ViewAt(t.Context(), info.Rev-1, func(engine.Tx) error { return nil }); !errors.Is(err, engine.ErrHistoryGone) {
		t.Errorf("ViewAt(%d) of a snapshot at %d = %v, want ErrHistoryGone", info.Rev-1, info.Rev, err)
	}
	again := fixture.Snapshot(t, snap)
	if a, b := again.Keys, info.Keys; a != b || again.Rev != info.Rev || again.Source != info.Source {
		t.Errorf("the snapshot of a snapshot is %+v, want %+v", again, info)
	}
	if of, err := backup.InfoOf(nil, info.Path); err != nil || of != info {
		t.Errorf("InfoOf = %+v, %v, want %+v", of, err, info)
	}
}

// A snapshot does not replace a file. If it fails, it leaves no file.
func TestSnapshotRefuses(t *testing.T) {
	dir, o := localtest.RichDir(t)
	db := localtest.Open(t, dir, o)
	folder := t.TempDir()
	path := filepath.Join(folder, "a.kvs")
	if err := os.WriteFile(path, []byte("mine"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := db.Snapshot(t.Context(), path); !errors.Is(err, engine.ErrExists) {
		t.Errorf("Snapshot over a file = %v, want ErrExists", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := db.Snapshot(ctx, filepath.Join(folder, "b.kvs")); !errors.Is(err, context.Canceled) {
		t.Errorf("Snapshot with an ended context = %v", err)
	}
	entries, err := os.ReadDir(folder)
	if b, e := os.ReadFile(path); err != nil || e != nil || len(entries) != 1 || string(b) != "mine" {
		t.Errorf("after refused snapshots there are %v, and %q in the first", entries, b)
	}
}

// If others write during a snapshot, it has the state of exactly one revision.
func TestSnapshotWhileOthersWrite(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "busy.kv")
	o := localtest.WithSizes(local.Options{}, testhook.Sizes{Segment: 2000, Flush: 8000, MergeStep: 8000, Load: 1 << 20, Small: 1000, Keep: 1 << 20})
	db := localtest.Open(t, dir, o)
	if err := db.SetSetting(t.Context(), "fsync", "never"); err != nil {
		t.Fatal(err)
	}
	fixture.Update(t, db, fixture.SetKey("first")) // creates the database
	var wg sync.WaitGroup
	stop := make(chan struct{})
	for w := range 4 {
		wg.Go(func() {
			for i := 0; ; i++ {
				select {
				case <-stop:
					return
				default:
				}
				err := db.Update(t.Context(), func(tx engine.Tx) error {
					key := fmt.Sprintf("%d", (i*4+w)%50)
					if i%5 == 4 {
						return tx.Delete(key)
					}
					return errors.Join(tx.Set(key, fmt.Appendf(nil, "%d of %d", i, w)), tx.In("f").Set("k", []byte(key)))
				})
				if err != nil {
					t.Errorf("Update = %v", err)
					return
				}
			}
		})
	}
	var infos []backup.Info
	for i := range 5 {
		info, err := db.Snapshot(t.Context(), filepath.Join(t.TempDir(), "s.kvs"))
		if err != nil {
			t.Errorf("snapshot %d = %v", i, err)
			break
		}
		infos = append(infos, info)
	}
	close(stop)
	wg.Wait()
	for _, info := range infos {
		snap := localtest.Open(t, info.Path, local.Options{MustExist: true})
		if got, want := fixture.DumpState(t, snap, engine.Newest), fixture.DumpState(t, db, info.Rev); got != want {
			t.Errorf("the snapshot of revision %d and that revision differ in\n%s", info.Rev, diffLines(got, want))
		}
	}
}

// diffLines returns the lines that only one of two texts has.
func diffLines(got, want string) string {
	var b strings.Builder
	for _, side := range [][3]string{{"got", got, want}, {"want", want, got}} {
		for line := range strings.Lines(side[1]) {
			if !strings.Contains(side[2], line) {
				fmt.Fprintf(&b, "%s %s", side[0], line)
			}
		}
	}
	return b.String()
}

// If any bit of a snapshot before its parity is wrong, Verify returns ErrDamaged, and never says that
// the file is not a snapshot.
func TestVerifyFindsEveryFlippedBit(t *testing.T) {
	dir, o := localtest.RichDir(t)
	info := fixture.Snapshot(t, localtest.Open(t, dir, o))
	whole, err := os.ReadFile(info.Path)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := backup.Verify(t.Context(), nil, info.Path); err != nil {
		t.Fatalf("Verify = %v", err)
	}
	footerEnd := tabletest.FooterEnd(whole)
	for i := range footerEnd {
		for bit := range 8 {
			whole[i] ^= 1 << bit
			if _, err := backup.Verify(t.Context(), fixture.ImageFS{Img: fixture.Image{"flipped.kvs": whole}}, "flipped.kvs"); !errors.Is(err, engine.ErrDamaged) {
				t.Errorf("Verify with bit %d of byte %d flipped = %v, want ErrDamaged", bit, i, err)
			}
			whole[i] ^= 1 << bit
		}
	}
	t.Logf("%d flips", 8*footerEnd)
}

// Other files return ErrNoSnapshot. A truncated snapshot returns ErrDamaged.
func TestOpenNoSnapshot(t *testing.T) {
	dir, o := localtest.RichDir(t)
	info := fixture.Snapshot(t, localtest.Open(t, dir, o))
	whole, err := os.ReadFile(info.Path)
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "x.kvs")
	for _, c := range []struct {
		content []byte
		want    error
	}{
		{nil, backup.ErrNoSnapshot},
		{[]byte("{}"), backup.ErrNoSnapshot},
		{whole[:len(whole)/2], engine.ErrDamaged},
		{whole[1:], engine.ErrDamaged},
	} {
		if err := os.WriteFile(path, c.content, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := local.Open(path, local.Options{MustExist: true}); !errors.Is(err, c.want) {
			t.Errorf("Open of %.10q = %v, want %v", c.content, err, c.want)
		}
	}
}

// Restore says why it cannot read a compressed or encrypted snapshot, and creates nothing.
func TestRestoreNamesEncoding(t *testing.T) {
	dir, o := localtest.RichDir(t)
	plain, err := os.ReadFile(fixture.Snapshot(t, localtest.Open(t, dir, o)).Path)
	if err != nil {
		t.Fatal(err)
	}
	var compressed bytes.Buffer
	z := gzip.NewWriter(&compressed)
	_, err = z.Write(plain)
	if err := errors.Join(err, z.Close()); err != nil {
		t.Fatal(err)
	}
	for want, content := range map[string][]byte{
		"compressed with gzip": compressed.Bytes(),
		"encrypted with age":   []byte("age-encryption.org/v1\n-> X25519 "),
	} {
		path, target := filepath.Join(t.TempDir(), "x.kvs"), filepath.Join(t.TempDir(), "r.kv")
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := backup.Restore(t.Context(), path, target, backup.Options{})
		if !errors.Is(err, backup.ErrNoSnapshot) || !strings.Contains(err.Error(), want) {
			t.Errorf("Restore = %v, want ErrNoSnapshot and %q", err, want)
		}
		if _, err := os.Stat(target); err == nil {
			t.Errorf("Restore of a file that is %s created the target", want)
		}
	}
}

// A restored database has the state of the snapshot. It is another copy of the same database, and
// its next commit gets the next revision.
func TestRestore(t *testing.T) {
	dir, o := localtest.RichDir(t)
	db := localtest.Open(t, dir, o)
	info := fixture.Snapshot(t, db)
	target := filepath.Join(t.TempDir(), "restored.kv")
	got, err := backup.Restore(t.Context(), info.Path, target, optionsOf(o))
	if err != nil || got != info {
		t.Fatalf("Restore = %+v, %v, want %+v", got, err, info)
	}
	re := localtest.Open(t, target, o)
	if got, want := fixture.DumpState(t, re, engine.Newest), fixture.DumpState(t, db, engine.Newest); got != want {
		t.Errorf("the restored database reads as\n%s\nwant\n%s", got, want)
	}
	restored, original := localtest.Identity(t, target), localtest.Identity(t, dir)
	if restored.ID != original.ID || restored.Copy == original.Copy {
		t.Errorf("identity %x %x of %x %x, want the same database and another copy", restored.ID, restored.Copy, original.ID, original.Copy)
	}
	if rep, err := repair.Check(t.Context(), nil, target, true); err != nil || rep.Verdict != repair.VerdictClean {
		t.Errorf("Check = %+v, %v, want clean", rep, err)
	}
	rev := fixture.Update(t, re, func(ctx context.Context, tx engine.Tx) error { return tx.Set("after", []byte("x")) })
	fork := engine.ForkAfter(info.Rev, info.Stamp, o.Now())
	if rev != fork+1 {
		t.Errorf("the first write got revision %d, want %d", rev, fork+1)
	}
	re.Close()
	re = localtest.Open(t, target, o)
	rev = fixture.Update(t, re, func(ctx context.Context, tx engine.Tx) error { return tx.Delete("after") })
	if rev != fork+2 {
		t.Errorf("the second write got revision %d, want %d", rev, fork+2)
	}
	if rep, err := repair.Check(t.Context(), nil, target, true); err != nil || rep.Verdict != repair.VerdictClean {
		t.Errorf("Check after writes = %+v, %v, want clean", rep, err)
	}
	if _, err := backup.Restore(t.Context(), info.Path, target, optionsOf(o)); !errors.Is(err, engine.ErrExists) {
		t.Errorf("Restore over a database = %v, want ErrExists", err)
	}
}

// An empty database can be saved and restored.
func TestRestoreEmpty(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "empty.kv")
	if err := local.Create(t.Context(), dir, local.Options{}); err != nil {
		t.Fatal(err)
	}
	info := fixture.Snapshot(t, localtest.Open(t, dir, local.Options{MustExist: true}))
	target := t.TempDir() // an empty directory is allowed
	if _, err := backup.Restore(t.Context(), info.Path, target, backup.Options{}); err != nil {
		t.Fatalf("Restore = %v", err)
	}
	db := localtest.Open(t, target, local.Options{MustExist: true})
	if rev := fixture.Update(t, db, func(ctx context.Context, tx engine.Tx) error { return tx.Set("a", nil) }); rev != engine.MinFork+1 {
		t.Errorf("the first revision is %d, want %d", rev, engine.MinFork+1)
	}
}

// If a restore stops at any step, the target cannot be opened, and the next restore to it succeeds.
func TestRestoreStopped(t *testing.T) {
	dir, o := localtest.RichDir(t)
	db := localtest.Open(t, dir, o)
	want := fixture.DumpState(t, db, engine.Newest)
	t.Run("state", func(t *testing.T) { stopRestore(t, fixture.Snapshot(t, db), o, want) })
	t.Run("history", func(t *testing.T) { stopRestore(t, saveHistory(t, db, func() {}), o, want) })
}

// stopRestore stops the restore of a snapshot, whose state is want, at each step.
func stopRestore(t *testing.T, info backup.Info, o local.Options, want string) {
	for n := 0; ; n++ {
		target := filepath.Join(t.TempDir(), "restored.kv")
		stop := o
		stop.FS = &fixture.StopFS{FS: vfs.OS, Left: n}
		_, err := backup.Restore(t.Context(), info.Path, target, optionsOf(stop))
		if err == nil {
			if n < 10 {
				t.Errorf("Restore made %d steps, want more", n)
			}
			return
		}
		if !errors.Is(err, fixture.ErrStopped) {
			t.Fatalf("Restore stopped at step %d = %v", n, err)
		}
		if db, err := local.Open(target, o); err == nil {
			db.Close()
			t.Errorf("Restore stopped at step %d left a database that opens", n)
		}
		if _, err := backup.Restore(t.Context(), info.Path, target, optionsOf(o)); err != nil {
			t.Errorf("Restore after one stopped at step %d = %v", n, err)
			continue
		}
		if got := fixture.DumpState(t, localtest.Open(t, target, o), engine.Newest); got != want {
			t.Errorf("restored after a stop at step %d it reads as\n%s\nwant\n%s", n, got, want)
		}
	}
}

// optionsOf returns the options for restoring a database that is opened with o.
func optionsOf(o local.Options) backup.Options { return backup.Options{FS: o.FS, Now: o.Now} }
