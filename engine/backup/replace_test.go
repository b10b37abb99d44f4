package backup_test

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/internal/localtest"
	"kvsh/engine/local"
	"kvsh/engine/repair"
	"kvsh/engine/setting"
	"kvsh/engine/vfs"
	"kvsh/scripts/testenv"
)

// If RestoreInPlace stops at any call, the old or the new database is at the path. On file systems
// that cannot exchange names, both may have other names. No complete database is lost, and the next
// restore succeeds.
func TestRestoreInPlaceStopped(t *testing.T) {
	if runtime.GOOS != "linux" && runtime.GOOS != "darwin" {
		t.Skip("this system cannot exchange names")
	}
	o := local.Options{}
	originPath := filepath.Join(fixture.Dir(t), "a.kv")
	origin := localtest.Open(t, originPath, o)
	set := func(db *local.DB, value string) {
		fixture.Update(t, db, func(ctx context.Context, tx engine.Tx) error { return tx.Set("k", []byte(value)) })
	}
	set(origin, "good")
	snap := fixture.Snapshot(t, origin)
	set(origin, "bad")
	read := func(path string) (value string) {
		db, err := local.Open(path, local.Options{MustExist: true})
		if errors.Is(err, engine.ErrNoDatabase) {
			return "nothing"
		}
		if err == nil {
			defer db.Close()
			err = db.View(t.Context(), func(tx engine.Tx) error {
				e, err := tx.Get("k")
				value = string(e.Value)
				return err
			})
		}
		if err != nil {
			t.Error(err)
		}
		return value
	}
	first := 0 // the step to begin with: up to the exchange, all modes do the same
	for _, mode := range []string{"two renames", "exchange", "exchange that lies"} {
		moved := 0
		for n := first; ; n++ {
			parent := fixture.Dir(t)
			path := filepath.Join(parent, "a.kv")
			if err := os.CopyFS(path, os.DirFS(originPath)); err != nil {
				t.Fatal(err)
			}
			stop := &fixture.StopFS{FS: vfs.OS, Left: n}
			o.FS = stop
			if mode != "two renames" {
				o.FS = fixture.ExchangeStopFS{StopFS: stop, Once: mode == "exchange that lies"}
			}
			_, kept, err := backup.RestoreInPlace(t.Context(), snap.Path, path, optionsOf(o))
			if err != nil && !errors.Is(err, fixture.ErrStopped) {
				t.Fatalf("%s, step %d: %v", mode, n, err)
			}
			switch got := read(path); {
			case got == "nothing" && mode == "two renames" && read(kept) == "bad" && read(path+manifest.FreshSuffix) == "good":
				if err := local.Create(t.Context(), path, local.Options{}); !errors.Is(err, engine.ErrBusy) {
					t.Errorf("%s, step %d: Create between the renames = %v, want ErrBusy", mode, n, err)
				}
				continue
			case got == "bad" && err != nil && (kept == "" || read(kept) == "good"):
			case got == "good" && read(kept) == "bad":
				moved++
			default:
				t.Errorf("%s, step %d: %v, and at the path is %s; kept is %q", mode, n, err, got, kept)
			}
			if err == nil {
				first = max(first, n-4)
				break
			}
			if _, _, err := backup.RestoreInPlace(t.Context(), snap.Path, path, backup.Options{}); err != nil || read(path) != "good" {
				t.Errorf("%s, after a stop at step %d: %v, %s", mode, n, err, read(path))
			}
		}
		if moved == 0 {
			t.Errorf("%s: no restore came to its end", mode)
		}
	}
}

// RestoreInPlace continues the revisions and the backups of the old database. It keeps the files in
// locks/ and the mode of the directory. If the path is a symbolic link, it replaces the database
// that the link points to.
func TestRestoreInPlace(t *testing.T) {
	dir := testenv.RealDir(t)
	path, link := filepath.Join(dir, "a.kv"), filepath.Join(dir, "link.kv")
	db := localtest.Open(t, path, local.Options{})
	set := func(ctx context.Context, tx engine.Tx) error { return tx.Set("k", []byte("v")) }
	fixture.Update(t, db, set)
	snap := fixture.Snapshot(t, db)
	fixture.Update(t, db, set)
	fixture.Update(t, db, set)
	lock := filepath.Join(path, manifest.LocksDir, "job")
	err := errors.Join(os.Chmod(path, 0o750), os.Mkdir(filepath.Dir(lock), 0o700), os.WriteFile(lock, nil, 0o600), os.Symlink("a.kv", link))
	if err != nil {
		t.Fatal(err)
	}
	before, _ := os.Stat(lock)
	_, kept, err := backup.RestoreInPlace(t.Context(), snap.Path, link+"/", backup.Options{})
	if err != nil || filepath.Dir(kept) != dir {
		t.Fatalf("RestoreInPlace = %q, %v", kept, err)
	}
	after, err := os.Stat(lock)
	if err != nil || !os.SameFile(before, after) {
		t.Errorf("the lock file is another one: %v", err)
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o750 {
		t.Errorf("the directory is %v, %v, want its mode to be 0750", info, err)
	}
	now := localtest.Open(t, link, local.Options{MustExist: true})
	if rev := fixture.Update(t, now, set); rev != 5 { // revision 4 is the state of the snapshot
		t.Errorf("the first write is revision %d, want 5", rev)
	}
	old := localtest.Open(t, kept, local.Options{MustExist: true})
	oldCopy, newCopy := localtest.Identity(t, kept).Copy, localtest.Identity(t, path).Copy
	if old.Source() != now.Source() || oldCopy == newCopy {
		t.Errorf("the copy %x replaces %x, want another id with the same upper half", newCopy, oldCopy)
	}
	if r, err := repair.Check(t.Context(), nil, path, true); err != nil || r.Verdict != repair.VerdictClean {
		t.Errorf("Check = %+v, %v", r, err)
	}
}

// A killedExchangeFS ends a restore right after the exchange of the names.
type killedExchangeFS struct{ vfs.FS }

func (f killedExchangeFS) Exchange(a, b string) error {
	panic(errors.Join(fixture.ErrStopped, vfs.OS.(vfs.Exchanger).Exchange(a, b)))
}

// A reader notices at once that its database was replaced, even if the restore was killed right
// after that.
func TestReaderOfReplacedDatabase(t *testing.T) {
	if runtime.GOOS != "linux" && runtime.GOOS != "darwin" {
		t.Skip("this system cannot exchange names")
	}
	path := filepath.Join(fixture.Dir(t), "a.kv")
	db := localtest.Open(t, path, local.Options{})
	if err := fixture.Set(t.Context(), db, "k"); err != nil {
		t.Fatal(err)
	}
	snap := fixture.Snapshot(t, db)
	reader := localtest.Open(t, path, local.Options{MustExist: true})
	for range 3 { // from the third read on, it only compares MARK
		if _, _, err := fixture.Dump(reader, engine.Newest); err != nil {
			t.Fatal(err)
		}
	}
	func() {
		defer func() {
			if err, _ := recover().(error); !errors.Is(err, fixture.ErrStopped) {
				t.Fatalf("the restore ended with %v", err)
			}
		}()
		_, _, _ = backup.RestoreInPlace(t.Context(), snap.Path, path, backup.Options{FS: killedExchangeFS{vfs.OS}})
	}()
	if _, _, err := fixture.Dump(reader, engine.Newest); !errors.Is(err, engine.ErrReplaced) {
		t.Errorf("View = %v, want ErrReplaced", err)
	}
}

// If a clock was wrong, a snapshot may have later stamps than the database that it replaces.
// Backups of the restored database must still work.
func TestRestoreInPlaceOfLaterStamps(t *testing.T) {
	clock := fixture.NewClock()
	o := local.Options{Now: clock.Now}
	path := filepath.Join(fixture.Dir(t), "a.kv")
	set := func(key string) {
		db := localtest.Open(t, path, o)
		fixture.Update(t, db, func(ctx context.Context, tx engine.Tx) error { return tx.Set(key, nil) })
		db.Close()
	}
	set("a")
	copied := fixture.ReadImage(t, path)
	clock.Ms -= 1e10
	set("b")
	snap := fixture.Snapshot(t, localtest.Open(t, path, o))
	clock.Ms += 1e10
	copied.Write(t, path)
	if _, _, err := backup.RestoreInPlace(t.Context(), snap.Path, path, optionsOf(o)); err != nil {
		t.Fatal(err)
	}
	again := fixture.Snapshot(t, localtest.Open(t, path, o))

	// The old database was behind the snapshot, so the restore has skipped revisions.
	if want := engine.ForkAfter(snap.Rev, snap.Stamp, clock.Now()) + 1; again.Rev != want {
		t.Errorf("the snapshot after the restore is of revision %d, want %d", again.Rev, want)
	}
}

// A meanwhileFS calls a function before the new database gets another name.
type meanwhileFS struct {
	vfs.FS
	fresh string // the directory of the new database
	do    func()
}

func (f meanwhileFS) Rename(from, to string) error {
	if from == f.fresh {
		f.do()
	}
	return f.FS.Rename(from, to)
}

func (f meanwhileFS) Exchange(a, b string) error { return vfs.OS.(vfs.Exchanger).Exchange(a, b) }

// Only one process can replace a database at a time. Otherwise a second one would remove or rename
// what the first has built.
func TestReplacedByTwo(t *testing.T) {
	if runtime.GOOS != "linux" && runtime.GOOS != "darwin" {
		t.Skip("this system cannot exchange names")
	}
	path := filepath.Join(fixture.Dir(t), "a.kv")
	db := localtest.Open(t, path, local.Options{})
	fixture.MustUpdate(t, db, map[string]*fixture.Cell{"\x00a": {Value: "1"}, "\x00b": {Value: "2"}})
	snap := fixture.Snapshot(t, db)
	calls := 0
	second := func() {
		calls++
		if _, _, err := backup.RestoreInPlace(t.Context(), snap.Path, path, backup.Options{Wait: -1}); !errors.Is(err, engine.ErrBusy) {
			t.Errorf("a second RestoreInPlace = %v, want ErrBusy", err)
		}
		if err := local.Forget(t.Context(), path, "", []string{"a"}, local.Options{Wait: -1}); !errors.Is(err, engine.ErrBusy) {
			t.Errorf("Forget during RestoreInPlace = %v, want ErrBusy", err)
		}
	}
	o := local.Options{MustExist: true, FS: meanwhileFS{vfs.OS, path + manifest.FreshSuffix, second}}
	if _, _, err := backup.RestoreInPlace(t.Context(), snap.Path, path, optionsOf(o)); err != nil {
		t.Errorf("RestoreInPlace = %v", err)
	}
	if err := local.Forget(t.Context(), path, "", []string{"b"}, o); err != nil {
		t.Errorf("Forget = %v", err)
	}
	state, _, err := fixture.Dump(localtest.Open(t, path, local.Options{MustExist: true}), engine.Newest)
	if err != nil || len(state) != 1 || state["\x00a"].Value != "1" || calls != 2 {
		t.Errorf("%v, %v after %d calls, want a alone after 2", state, err, calls)
	}
}

// With fsync "interval", a DB may have commits that are not on the disk yet when its database is
// replaced. They are synced where they are, or Forget has done that.
func TestReplacedBeforeSync(t *testing.T) {
	for _, way := range []string{"forget", "rename"} {
		path := filepath.Join(fixture.Dir(t), "a.kv")
		db := localtest.Open(t, path, local.Options{})
		err := errors.Join(fixture.Set(t.Context(), db, "a"), db.SetSetting(t.Context(), setting.Fsync, setting.Interval), fixture.Set(t.Context(), db, "b"))
		if err == nil && way == "forget" {
			err = local.Forget(t.Context(), path, "", []string{"a"}, local.Options{})
		} else if err == nil {
			err = os.Rename(path, path+".away")
		}
		if err != nil {
			t.Fatal(err)
		}
		if err := db.Close(); err != nil {
			t.Errorf("Close after %s = %v", way, err)
		}
	}
}

// Forget removes the old database file by file. A DB that syncs it in the meantime must not report that as damage.
func TestRemovedDuringSync(t *testing.T) {
	ctx, path := t.Context(), filepath.Join(fixture.Dir(t), "a.kv")
	db, other := localtest.Open(t, path, local.Options{}), localtest.Open(t, path, local.Options{})
	must(t, errors.Join(fixture.Set(ctx, db, "a"), db.SetSetting(ctx, setting.Fsync, setting.Interval)))
	must(t, errors.Join(fixture.Set(ctx, other, "b"), fixture.Set(ctx, db, "c")))
	// Forget runs on a copy, so that the test decides how much of the original is removed.
	unlock, err := manifest.LockWriters(ctx, vfs.At(vfs.OS, path), time.Minute) // A sync may fall due.
	must(t, err)
	fixture.CopyTree(t, path+".copy", path)
	must(t, local.Forget(ctx, path+".copy", "", []string{"a"}, local.Options{}))
	must(t, errors.Join(os.Rename(path, path+".old"), os.Rename(path+".copy", path)))
	segments, err := filepath.Glob(path + ".old/log/*")
	must(t, err)
	for _, segment := range segments {
		must(t, os.Remove(segment))
	}
	unlock()
	if err := errors.Join(db.Close(), other.Close()); err != nil {
		t.Errorf("Close = %v", err)
	}
}

// A restore that cannot get the write lock leaves the database as it was, and removes the new one.
func TestRestoreInPlaceYieldsToWriter(t *testing.T) {
	_, path, snapshot := amendable(t)
	dir := vfs.At(vfs.OS, path)
	defer dir.Release()
	unlock, err := manifest.LockWriters(t.Context(), dir, 0)
	must(t, err)
	_, kept, err := backup.RestoreInPlace(t.Context(), snapshot, path, backup.Options{Wait: -1})
	unlock()

	if !errors.Is(err, engine.ErrBusy) || kept != "" {
		t.Errorf("RestoreInPlace = %q, %v, want ErrBusy", kept, err)
	}
	if keys, rev := keysAt(t, path); keys != "[later saved]" || rev != 2 {
		t.Errorf("the database has %s at revision %d, want [later saved] at 2", keys, rev)
	}
	if _, err := os.Stat(path + manifest.FreshSuffix); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("Stat of the new database = %v, want ErrNotExist", err)
	}
}

// The new database gets a lock file that was not linked before the exchange, as none is on a file
// system without hard links. Here the file appears too late to be linked.
func TestRestoreInPlaceKeepsLateLockFile(t *testing.T) {
	_, path, snapshot := amendable(t)
	early, late := filepath.Join(manifest.LocksDir, "early"), filepath.Join(manifest.LocksDir, "late")
	must(t, os.MkdirAll(filepath.Join(path, manifest.LocksDir), 0o700))
	must(t, os.WriteFile(filepath.Join(path, early), nil, 0o600))

	// After the restore has linked the lock files, it reads the clock to name the old database.
	now := func() time.Time {
		if _, err := os.Stat(filepath.Join(path+manifest.FreshSuffix, early)); err == nil {
			must(t, os.WriteFile(filepath.Join(path, late), nil, 0o600))
		}
		return time.Now()
	}
	_, kept, err := backup.RestoreInPlace(t.Context(), snapshot, path, backup.Options{Now: now})
	must(t, err)

	original, err := os.Stat(filepath.Join(kept, late))
	must(t, err)
	if inherited, err := os.Stat(filepath.Join(path, late)); err != nil || !os.SameFile(original, inherited) {
		t.Errorf("the new database does not share %s with the old one: %v", late, err)
	}
}

// A kill while Replace discards the fresh database leaves nothing that the next Replace would keep.
func TestAbandonedReplaceLeavesNoDatabase(t *testing.T) {
	path := filepath.Join(fixture.Dir(t), "a.kv")
	db := localtest.Open(t, path, local.Options{})
	fixture.Update(t, db, func(_ context.Context, tx engine.Tx) error { return tx.Set("k", nil) })

	fsys := observedRemovals{vfs.OS, func(name string) {
		if manifest.IsLost(vfs.At(vfs.OS, path+manifest.FreshSuffix)) {
			t.Errorf("without %s, the directory looks like a database that has lost its manifest", name)
		}
	}}
	errAbandoned := errors.New("abandoned")
	_, err := backup.Replace(t.Context(), path, backup.Options{FS: fsys}, nil, func(fresh *vfs.Dir) error {
		return cmp.Or(manifest.MakeFolders(fresh, table.Dir), vfs.WriteNew(fresh, table.FileName(1), nil), errAbandoned)
	})
	if !errors.Is(err, errAbandoned) {
		t.Errorf("Replace = %v, want %v", err, errAbandoned)
	}
}

// observedRemovals is a file system that calls after when it has removed a file.
type observedRemovals struct {
	vfs.FS
	after func(name string)
}

func (f observedRemovals) Remove(name string) error {
	defer f.after(name)
	return f.FS.Remove(name)
}
