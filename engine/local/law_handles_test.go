package local

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/repair"
	"kvsh/engine/setting"
	"kvsh/engine/vfs"
	"kvsh/scripts/search"
)

// In these tests, several processes have a database open. Meanwhile one of them is killed, or
// somebody changes settings, restores a snapshot, repairs the database, or copies, renames and
// replaces its files.

// A savedState is a copy of the directory, with its model.
type savedState struct {
	files fixture.Image
	model fixture.Model
	from  engine.Rev
	ident manifest.Identity

	skipped map[engine.Rev]engine.Rev
}

// A savedSnapshot is a snapshot file, with its expected state. If clocks were wrong, the file may
// also have expired keys.
type savedSnapshot struct {
	path  string
	state fixture.State
	rev   engine.Rev
	stamp engine.Stamp
}

type handlesRun struct {
	*modelRun
	saved []savedState
	snaps []savedSnapshot
	torn  bool // MARK was damaged, and maybe nobody has written since then
}

var disturbances = []struct {
	name string
	do   func(*handlesRun)
}{
	{"kill", (*handlesRun).kill},
	{"kill", (*handlesRun).kill},
	{"setting", (*handlesRun).setting},
	{"undo", (*handlesRun).takeBack},
	{"snapshot", (*handlesRun).snapshot},
	{"restore", (*handlesRun).restore},
	{"repair", (*handlesRun).repair},
	{"save", (*handlesRun).save},
	{"copy back", (*handlesRun).copyBack},
	{"replace", (*handlesRun).replace},
	{"rename", (*handlesRun).rename},
	{"mark", (*handlesRun).newMark},
	{"log", (*handlesRun).newLog},
	{"clock", (*handlesRun).wrongClock},
}

func (h *handlesRun) disturb() {
	d := disturbances[h.r.IntN(len(disturbances))]
	h.did("%s", d.name)
	d.do(h)
}

func (h *handlesRun) must(what string, err error) {
	h.t.Helper()
	if err != nil {
		h.failf("%s = %v", what, err)
	}
}

// kill runs an operation in another process and kills it at one of its calls. The process is
// simulated: it has its own DB, and its files are closed when it is killed.
func (h *handlesRun) kill() {
	fsys := &fixture.FaultFS{FS: h.fsys, Fault: fixture.Fault{At: 1 + h.r.IntN(60), Times: fixture.Forever, Part: fixture.Part(h.r.IntN(5))}}
	o := h.options()
	o.FS, o.openAppender, o.Notice = fsys, faultyAppenderOn(fsys), nil
	db := mustOpen(h.t, h.dir, o)
	var open map[string]*fixture.Cell // the writes that the killed process may have committed
	operation := h.r.IntN(5)
	err := func() (err error) {
		defer func() {
			if r := recover(); r != nil && r != (fixture.Killed{}) {
				panic(r)
			}
		}()
		switch operation {
		case 0:
			open = h.writes(1 + h.r.IntN(4))
			_, err = fixture.UpdateAll(db, open)
		case 1:
			items := h.writes(40)
			open = h.changes(items, engine.Replace)
			_, err = db.Load(h.ctx, itemsOf(items, h.shuffled(items)), engine.Replace)
		case 2:
			err = db.maintain(h.ctx, 3)
		case 3:
			err = db.Compact(h.ctx, CompactOptions{})
		case 4:
			err = h.set(db)
		}
		return err
	}()
	if db.writer.fsyncTimer != nil {
		db.writer.fsyncTimer.Stop()
	}
	call := "the end"
	if fsys.Dead.Load() {
		call = fsys.Names[fsys.Fault.At-1]
	} else if err != nil {
		h.failf("operation %d = %v", operation, err)
	}
	fsys.End()
	h.did("  operation %d, at %s, with %d keys", operation, call, len(open))
	for range h.r.IntN(3) {
		h.afterKill(&open)
	}
	writes := h.writes(1 + h.r.IntN(4))
	db = h.db()
	var rev engine.Rev
	err = db.Update(h.ctx, func(tx engine.Tx) error {
		tx.OnCommit(func(r engine.Rev) { rev = r })
		h.settle(tx, &open)
		return fixture.Put(tx, writes)
	})
	h.committed(db, rev, err, writes)
}

// afterKill lets another process do something that is not a write.
func (h *handlesRun) afterKill(open *map[string]*fixture.Cell) {
	db := h.db()
	switch h.r.IntN(4) {
	case 0:
		h.did("  maintain")
		h.must("maintain", db.maintain(h.ctx, 2))
	case 1:
		h.did("  compact")
		err := db.Compact(h.ctx, CompactOptions{})
		h.must("Compact", err)
	case 2:
		h.did("  setting")
		h.must("SetSetting", h.set(db))
	default:
		h.did("  read")
		h.must("View", db.View(h.ctx, func(tx engine.Tx) error {
			h.settle(tx, open)
			return nil
		}))
	}
}

// settle compares the newest state with the model. If the state has the writes of the killed
// process, they are committed from then on.
func (h *handlesRun) settle(tx engine.Tx, open *map[string]*fixture.Cell) {
	if len(*open) > 0 && tx.Rev() == h.model.Rev()+1 {
		h.committed(tx.(*familyTx).db, tx.Rev(), nil, *open)
		*open = nil
	}
	got, err := fixture.ReadAll(tx)
	if d := fixture.Differ(got, h.want(engine.Newest)); err != nil || d != "" || tx.Rev() != h.model.Rev() {
		h.failf("after a kill: revision %d, want %d: %v, %s", tx.Rev(), h.model.Rev(), err, d)
	}
}

func (h *handlesRun) set(db *DB) error {
	if h.r.IntN(2) == 0 {
		return db.SetSetting(h.ctx, setting.Keep, []string{"1s", "1m", "7d"}[h.r.IntN(3)])
	}
	return db.SetSetting(h.ctx, setting.Fsync, []string{setting.Always, setting.Interval, setting.Never}[h.r.IntN(3)])
}

func (h *handlesRun) setting() { h.must("SetSetting", h.set(h.db())) }

func (h *handlesRun) takeBack() {
	db := h.db()
	first, _, err := db.Beginning(h.ctx)
	h.must("Beginning", err)
	h.undo(db, first)
}

func (h *handlesRun) snapshot() {
	path := filepath.Join(filepath.Dir(h.dir), fmt.Sprintf("%d.kvs", len(h.steps)))
	info, err := h.db().Snapshot(h.ctx, path)
	if err != nil || info.Rev != h.model.Rev() {
		h.failf("Snapshot = revision %d, %v, want %d", info.Rev, err, h.model.Rev())
	}
	h.snaps = append(h.snaps, savedSnapshot{path, h.model.Newest(), info.Rev, h.model.Stamps[info.Rev]})
}

// restore replaces the database with a snapshot.
func (h *handlesRun) restore() {
	if len(h.snaps) == 0 {
		return
	}
	snap := h.snaps[h.r.IntN(len(h.snaps))]
	now := h.clock.Now
	if snap.rev > h.model.Rev() {
		// The restore skips a revision for each millisecond since the snapshot, and the model has no room for years of them.
		now = snap.stamp.Time
	}
	_, kept, err := backup.RestoreInPlace(h.ctx, snap.path, h.dir, backup.Options{FS: h.fsys, Now: now})
	h.must("RestoreInPlace", err)
	h.follow(true)
	h.must("RemoveAll", manifest.RemoveTree(h.fsys, kept))
	rev, stamp, err := h.db().Beginning(h.ctx)
	if err != nil || rev <= h.model.Rev() || stamp <= h.model.Stamps[h.model.Rev()] {
		h.failf("after a restore history begins at revision %d, %v, want more than %d", rev, err, h.model.Rev())
	}
	if h.model.Rev() < rev-1 { // the snapshot may be newer than the database, if an older copy was restored
		h.skipTo(rev - 1)
	}
	writes := make(map[string]*fixture.Cell)
	for ikey := range h.model.Newest() {
		writes[ikey] = nil
	}
	for ikey, c := range snap.state {
		writes[ikey] = &c
	}
	h.model.Commit(writes, stamp)
	h.from = rev
}

// repair repairs an intact database, or one with a damaged MARK.
func (h *handlesRun) repair() {
	if h.r.IntN(2) == 0 {
		h.must("writeFile", writeFile(h.fsys, filepath.Join(h.dir, log.MarkFile), make([]byte, h.r.IntN(log.MarkSize+1))))
		h.torn = true // the repair leaves MARK to the next writer
	}
	_, err := repair.InPlace(h.ctx, h.fsys, h.dir, repair.Options{Now: h.clock.Now})
	h.must("Repair", err)
}

func (h *handlesRun) save() {
	man, err := manifest.Read(vfs.At(h.fsys, h.dir))
	h.must("readManifest", err)
	files, err := readTree(h.fsys, h.dir)
	h.must("readTree", err)
	m := h.model
	n := len(m.States)
	h.saved = append(h.saved, savedState{
		files: files, from: h.from, ident: man.Ident, skipped: h.skipped,
		model: fixture.Model{States: m.States[:n:n], Stamps: m.Stamps[:n:n], Writes: m.Writes[:n:n]},
	})
}

func (h *handlesRun) isNow(s savedState) {
	h.model, h.from, h.skipped = &s.model, s.from, s.skipped
}

// copyBack copies a saved state over the present one, like rsync --delete. (After cp -r, files of
// the newer state remain, and can look like a part of the copy.)
func (h *handlesRun) copyBack() {
	if len(h.saved) == 0 {
		return
	}
	s := h.saved[h.r.IntN(len(h.saved))]
	man, err := manifest.Read(vfs.At(h.fsys, h.dir))
	h.must("readManifest", err)
	now, err := readTree(h.fsys, h.dir)
	h.must("readTree", err)
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(now))) { // delete files before their directory
		if _, ok := s.files[name]; !ok {
			h.must("Remove", h.fsys.Remove(filepath.Join(h.dir, name)))
		}
	}
	h.must("writeTree", writeTree(h.fsys, h.dir, s.files))
	h.did("  to revision %d", len(s.model.Stamps)-1)
	h.isNow(s)
	h.follow(man.Ident != s.ident)
}

// replace renames the directory and copies the present state or an earlier one to its path.
func (h *handlesRun) replace() {
	if len(h.saved) == 0 || h.r.IntN(2) == 0 {
		h.save()
	}
	s := h.saved[h.r.IntN(len(h.saved))]
	away := h.dir + ".away"
	h.must("Rename", h.fsys.Rename(h.dir, away))
	h.must("writeTree", writeTree(h.fsys, h.dir, s.files))
	h.isNow(s)
	h.follow(true)
	h.must("removeTree", manifest.RemoveTree(h.fsys, away))
}

// rename renames the directory, and sometimes renames it back.
func (h *handlesRun) rename() {
	away := h.dir + ".away"
	h.must("Rename", h.fsys.Rename(h.dir, away))
	if h.r.IntN(2) == 0 {
		h.follow(true)
	}
	h.must("Rename", h.fsys.Rename(away, h.dir))
}

// newMark replaces MARK with another file with the same content, like rsync and tar.
func (h *handlesRun) newMark() {
	path := filepath.Join(h.dir, log.MarkFile)
	b, err := manifest.ReadFile(h.fsys, path)
	h.must("readSmall", err)
	h.must("writeFile", writeFile(h.fsys, path+".new", b))
	h.must("Rename", h.fsys.Rename(path+".new", path))
	for _, db := range h.dbs {
		if db != nil {
			db.markChecked = time.Time{} // as after a second
		}
	}
}

// newLog replaces log/ with a copy, as somebody does who puts back a folder of a backup.
func (h *handlesRun) newLog() {
	path := filepath.Join(h.dir, log.Dir)
	files, err := readTree(h.fsys, path)
	h.must("readTree", err)
	h.must("Rename", h.fsys.Rename(path, path+".away"))
	h.must("writeTree", writeTree(h.fsys, path, files))
	h.must("RemoveTree", manifest.RemoveTree(h.fsys, path+".away"))
}

// wrongClock writes with a clock that is wrong by years.
func (h *handlesRun) wrongClock() {
	o := h.options()
	wrong := []int{-20, -3, 17}[h.r.IntN(3)]
	o.Now = func() time.Time { return h.clock.Now().AddDate(wrong, 0, 0) }
	o.sizes.flush = 1 << 30 // this DB does not flush
	db := mustOpen(h.t, h.dir, o)
	defer db.Close()
	writes := h.writes(3)
	for _, c := range writes {
		if c != nil {
			c.Expires = 0
		}
	}
	rev, err := fixture.UpdateAll(db, writes)
	h.committed(db, rev, err, writes)
}

// follow lets every DB notice that the files have changed. If the database was replaced, each DB
// must return ErrReplaced.
func (h *handlesRun) follow(replaced bool) {
	for i, db := range h.dbs {
		if db == nil || (replaced && !db.exists.Load()) { // this DB was opened before the database existed
			continue
		}
		var err error
		operation := h.r.IntN(4)
		switch operation {
		case 0:
			err = db.maintain(h.ctx, 1)
			if errors.Is(err, fs.ErrNotExist) {
				err = db.checkNotReplaced()
			}
			if err == nil { // the operation did not need the files
				operation = 3
			}
		case 1:
			err = db.Compact(h.ctx, CompactOptions{})
		case 2:
			err = db.Update(h.ctx, func(tx engine.Tx) error { return log.ErrStop })
			if err == log.ErrStop {
				err = nil
			}
		}
		if operation == 3 {
			db.markChecked = time.Time{} // as after a second
			_, _, err = fixture.Dump(db, engine.Newest)
		}
		if replaced != errors.Is(err, engine.ErrReplaced) || (!replaced && err != nil) {
			h.failf("operation %d of DB %d = %v, was the database replaced? %t", operation, i, err, replaced)
		}
		if replaced {
			if err := db.Close(); err != nil && !errors.Is(err, engine.ErrReplaced) {
				h.failf("Close = %v", err)
			}
			h.dbs[i] = nil
		}
	}
}

// If several processes have a database open, they see the same order of transactions, with
// everything that was acknowledged. That holds whatever happens to the other processes and to the
// files.
func TestLawHandles(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(1000)) // little memory is in use at any time
	tmp := fixture.Dir(t)
	kinds := make(map[string]int)
	steps := 0
	search.Rounds(t, 20, func(t *testing.T, r *rand.Rand) {
		seeds := make([]uint64, 20+r.IntN(200))
		for i := range seeds {
			seeds[i] = r.Uint64()
		}
		steps += len(seeds)
		// On Linux, the engine uses /proc to stay in the directory that it has opened. A file
		// system in memory is much faster, but looks up the path for each call. So test both.
		dir := "/round"
		if r.IntN(40) == 0 {
			dir = filepath.Join(tmp, "round")
		}
		failure := runHandles(t, dir, seeds, kinds)
		if failure == "" {
			return
		}
		for start, n := time.Now(), len(seeds)/2; n > 0 && time.Since(start) < 3*time.Second; {
			shorter := false
			for i := 0; i+n <= len(seeds) && time.Since(start) < 3*time.Second; {
				fewer := slices.Delete(slices.Clone(seeds), i, i+n)
				if f := runHandles(t, dir, fewer, nil); f != "" {
					failure, seeds, shorter = f, fewer, true
				} else {
					i += n
				}
			}
			if !shorter || n > 1 {
				n /= 2
			}
		}
		t.Fatalf("after %d steps: %s", len(seeds), failure)
	})
	t.Logf("%d steps: %v", steps, kinds)
}

// runHandles runs one step for each seed. It returns the first failure, or "".
func runHandles(t *testing.T, dir string, seeds []uint64, kinds map[string]int) (failure string) {
	fsys := vfs.FS(vfs.NewMemory())
	if dir != "/round" {
		fsys = vfs.OS
	}
	if err := errors.Join(manifest.RemoveTree(fsys, dir), fsys.Mkdir(dir, 0o700)); err != nil {
		t.Fatal(err)
	}
	h := &handlesRun{modelRun: newModelRun(&attempt{TB: t}, nil, filepath.Join(dir, "a.kv"))}
	h.fsys = fsys
	h.disturbed = true
	defer func() {
		if r := recover(); r != nil { // the DBs may not work any more, so do not close them
			f, ok := r.(failed)
			if !ok {
				f = failed(fmt.Sprintf("panic: %v\n%s", r, strings.Join(h.steps[max(0, len(h.steps)-12):], "\n  ")))
			}
			failure = string(f)
		}
	}()
	for _, seed := range seeds {
		h.r = rand.New(rand.NewPCG(seed, 0))
		if h.model.Rev() > 0 && h.r.IntN(4) == 0 {
			h.disturb()
		} else {
			h.step()
		}
		if h.model.Rev() > 0 {
			h.look()
		}
	}
	h.close()
	if h.model.Rev() == 0 {
		return ""
	}
	h.everything()
	if h.torn {
		db := mustOpen(t, h.dir, h.options())
		h.must("a write", db.withWriteLock(h.ctx, func() error { return nil }))
		h.must("Close", db.Close())
	}
	if report, err := repair.Check(h.ctx, h.fsys, h.dir, true); err != nil || report.Verdict != repair.VerdictClean {
		h.failf("Check = %v %v, %v", report.Verdict, report.Faults, err)
	} else if report.Digest == repair.DigestDiffers {
		h.failf("the stored digest differs from the tables")
	}
	for _, s := range h.steps {
		if kinds != nil {
			_, kind, _ := strings.Cut(s, ": ")
			kind, _, _ = strings.Cut(strings.TrimSpace(kind), " ")
			kinds[strings.Trim(kind, ",:")]++
		}
	}
	return ""
}

// An attempt is a test that panics when it fails, so that the caller can repeat it with fewer
// steps.
type attempt struct{ testing.TB }

type failed string

func (a *attempt) Fatalf(format string, args ...any) { panic(failed(fmt.Sprintf(format, args...))) }
func (a *attempt) Errorf(format string, args ...any) { panic(failed(fmt.Sprintf(format, args...))) }
func (a *attempt) Fatal(args ...any)                 { panic(failed(fmt.Sprint(args...))) }
func (a *attempt) Error(args ...any)                 { panic(failed(fmt.Sprint(args...))) }
