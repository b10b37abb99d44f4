package local

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/table"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/repair"
	"kvsh/engine/setting"
	"kvsh/engine/vfs"
)

// A faultWork is a workload that runs with every fault. Workloads are short, because each fault
// runs one from the start.
type faultWork struct {
	name   string
	before func(f *faultRun, db *DB) // writes the database that the workload begins with; nil: there is none
	torn   bool                      // the last writer before the workload was killed
	boot   bool                      // the machine has restarted before the workload
	run    func(f *faultRun)
	also   func(f *faultRun) // checks other files afterwards; may be nil
}

// A faultStart is the database that a workload begins with.
type faultStart struct {
	img  fixture.Image // nil: there is none
	done []faultWrite
	ms   int64
}

// start creates the database that a workload begins with. It does that once for all faults.
func (w *faultWork) start(t *testing.T, dir string) *faultStart {
	t.Helper()
	f := &faultRun{t: t, work: w, fsys: &fixture.FaultFS{FS: vfs.OS}, dir: dir, beside: filepath.Dir(dir), clock: fixture.NewClock()}
	if w.before == nil {
		return &faultStart{ms: f.clock.Ms}
	}
	if err := os.MkdirAll(filepath.Dir(dir), 0o700); err != nil {
		t.Fatal(err)
	}
	db := mustOpen(t, dir, f.options())
	w.before(f, db)
	db.Close()
	start := &faultStart{img: fixture.ReadImage(t, dir), done: f.done, ms: f.clock.Ms}
	if w.torn {
		firsts, _, err := log.ListSegments(vfs.OS, filepath.Join(dir, log.Dir))
		if err != nil {
			t.Fatal(err)
		}
		last := log.Dir + "/" + log.SegmentName(firsts[len(firsts)-1])
		start.img[last] = append(start.img[last], "\x70kv\x01 torn"...)
	}
	if w.boot {
		start.img[log.MarkFile] = fixture.AsOtherBoot(t, start.img[log.MarkFile])
	}
	return start
}

// with opens the database, runs f, and closes it.
func (f *faultRun) with(work func(db *DB)) {
	db, err := Open(f.dir, f.options())
	if f.fails("Open", err) {
		return
	}
	work(db)
	if !f.fsys.Dead.Load() { // not deferred: after a panic the locks remain, so Close would hang and hide it
		f.fails("Close", db.Close())
	}
}

// set returns writes of the keys from one number up to another, with values of size bytes.
func set(from, to, size int) map[string]*fixture.Cell {
	writes := make(map[string]*fixture.Cell)
	for i := from; i < to; i++ {
		writes[fixture.UserKey(fmt.Sprintf("k%02d", i))] = &fixture.Cell{Value: strings.Repeat(string(rune('a'+i%26)), size)}
	}
	return writes
}

// write commits one transaction and records the result. A killed process has none.
func (f *faultRun) write(db *DB, writes map[string]*fixture.Cell) {
	f.clock.Ms++
	f.done = append(f.done, faultWrite{writes: writes})
	_, err := fixture.UpdateAll(db, writes)
	f.tell(err)
}

// commit is like write, with a transaction of Begin that also reads.
func (f *faultRun) commit(db *DB, writes map[string]*fixture.Cell) {
	f.clock.Ms++
	ctx := f.t.Context()
	tx, err := db.Begin(ctx)
	if f.fails("begin", err) {
		return
	}
	defer tx.Rollback()
	_, err = fixture.ReadAll(tx)
	if f.fails("read", err) || f.fails("put", fixture.Put(tx, writes)) {
		return
	}
	f.done = append(f.done, faultWrite{writes: writes})
	f.tell(tx.Commit(ctx))
}

func (f *faultRun) load(db *DB, writes map[string]*fixture.Cell) {
	f.clock.Ms++
	f.done = append(f.done, faultWrite{writes: writes})
	_, err := db.Load(f.t.Context(), itemsOf(writes, slices.Collect(maps.Keys(writes))), engine.Replace)
	f.tell(err)
}

// loadInOrder is like load, with the items in the order of their keys.
func (f *faultRun) loadInOrder(db *DB, writes map[string]*fixture.Cell) {
	f.clock.Ms++
	f.done = append(f.done, faultWrite{writes: writes})
	_, err := db.Load(f.t.Context(), itemsOf(writes, slices.Sorted(maps.Keys(writes))), engine.Replace)
	f.tell(err)
}

// try runs a call that does not change what the database must have.
func (f *faultRun) try(what string, call func(ctx context.Context) error) bool {
	f.t.Helper()
	return !f.fails(what, call(f.t.Context()))
}

func (f *faultRun) flush(db *DB) {
	if db.exists.Load() {
		f.try("flush", db.flush)
	}
}

func (f *faultRun) compact(db *DB) {
	keep := time.Duration(0)
	f.try("compact", func(ctx context.Context) error {
		err := db.Compact(ctx, CompactOptions{Keep: &keep})
		return err
	})
}

// someTables writes a few tables and some records after them.
func someTables(f *faultRun, db *DB) {
	for i := range 4 {
		f.write(db, set(3*i, 3*i+9, 40))
		f.flush(db)
	}
	f.write(db, map[string]*fixture.Cell{fixture.UserKey("k01"): nil})
}

// faultWorks lists the workloads.
var faultWorks = []faultWork{
	{name: "create", run: func(f *faultRun) {
		f.with(func(db *DB) {
			f.write(db, set(0, 2, 20))
			f.write(db, set(1, 3, 20))
			f.look(db)
		})
	}},
	{
		name:   "transactions",
		before: func(f *faultRun, db *DB) { f.write(db, set(0, 2, 20)) },
		run: func(f *faultRun) {
			f.with(func(db *DB) {
				f.write(db, set(0, 1, 20))
				f.write(db, set(5, 25, 60)) // starts a new segment
				f.write(db, map[string]*fixture.Cell{fixture.UserKey("k05"): nil})
				f.look(db)
			})
			f.with(func(db *DB) { // this is another process
				f.write(db, set(2, 5, 5))
				f.look(db)
			})
		},
	},
	{
		name:   "a process with smaller segments", // so the append first starts a new segment
		before: func(f *faultRun, db *DB) { f.write(db, set(0, 9, 60)) },
		run: func(f *faultRun) {
			f.with(func(db *DB) {
				db.opts.sizes.segment = 64
				f.write(db, set(0, 1, 20))
				f.write(db, set(1, 3, 20))
				f.look(db)
			})
		},
	},
	{
		name: "torn tail", torn: true,
		before: func(f *faultRun, db *DB) { f.write(db, set(0, 20, 60)); f.write(db, set(0, 2, 20)) },
		run: func(f *faultRun) {
			f.with(func(db *DB) {
				f.write(db, set(0, 1, 20))
				f.write(db, set(1, 2, 20))
				f.look(db)
			})
		},
	},
	{
		name:   "flush",
		before: func(f *faultRun, db *DB) { f.write(db, set(0, 20, 60)); f.write(db, set(0, 9, 20)) },
		run: func(f *faultRun) {
			f.with(func(db *DB) {
				f.flush(db)
				f.write(db, set(0, 1, 20))
				f.look(db)
			})
		},
	},
	{name: "merge", before: someTables, run: func(f *faultRun) {
		f.with(func(db *DB) {
			f.try("maintain", func(ctx context.Context) error { return db.maintain(ctx, 3) })
			f.write(db, set(0, 1, 20))
			f.look(db)
		})
	}},
	{
		name:   "import",
		before: func(f *faultRun, db *DB) { f.write(db, set(0, 9, 20)) },
		run: func(f *faultRun) {
			f.with(func(db *DB) {
				f.load(db, set(0, 3, 20)) // small enough for a record of the log
				f.load(db, set(5, 40, 30))
				f.look(db)
			})
		},
	},
	{
		name:   "import from sorted runs",
		before: func(f *faultRun, db *DB) { f.write(db, set(0, 9, 20)) },
		run: func(f *faultRun) {
			f.with(func(db *DB) {
				db.opts.sizes.loadMemory = 16 << 10
				f.load(db, set(0, 90, 400))
				f.look(db)
			})
		},
	},
	{
		name:   "import in order",
		before: func(f *faultRun, db *DB) { f.write(db, set(0, 9, 20)) },
		run: func(f *faultRun) {
			f.with(func(db *DB) {
				f.loadInOrder(db, set(10, 99, 1100)) // in several blocks
				f.look(db)
				broken := set(0, 1, 20)
				for i := range 20 {
					broken[fixture.UserKey(fmt.Sprintf("a%02d", i))] = &fixture.Cell{Value: "before one that is there"}
				}
				f.loadInOrder(db, broken)
				f.look(db)
			})
		},
	},
	{
		name: "import in order that makes the database",
		run: func(f *faultRun) {
			f.with(func(db *DB) {
				f.loadInOrder(db, set(10, 99, 1100))
				f.look(db)
			})
		},
	},
	{name: "compact", before: someTables, run: func(f *faultRun) {
		f.with(func(db *DB) {
			f.compact(db)
			f.write(db, set(0, 1, 20))
			f.look(db)
		})
	}},
	{
		name:   "settings",
		before: func(f *faultRun, db *DB) { f.write(db, set(0, 9, 20)) },
		run: func(f *faultRun) {
			f.with(func(db *DB) {
				for _, mode := range []string{setting.Never, setting.Interval, setting.Always} {
					f.try("fsync "+mode, func(ctx context.Context) error { return db.SetSetting(ctx, "fsync", mode) })
					f.write(db, set(0, 9, 60))
				}
				f.look(db)
			})
		},
	},
	{
		name:   "optimistic transactions",
		before: func(f *faultRun, db *DB) { f.write(db, set(0, 9, 20)) },
		run: func(f *faultRun) {
			f.with(func(db *DB) {
				for i := range 3 {
					f.commit(db, set(i, i+2, 30))
				}
				f.look(db)
			})
		},
	},
	{
		name: "two handles", before: someTables,
		run: func(f *faultRun) {
			f.with(func(a *DB) {
				f.with(func(b *DB) {
					for i := range 3 {
						f.write(a, set(i, i+9, 50))
						f.write(b, set(2*i, 2*i+9, 50))
						f.look(a)
					}
					f.flush(a)
					f.look(b)
				})
			})
		},
	},
	{
		name: "after another boot", torn: true, boot: true, before: someTables,
		run: func(f *faultRun) {
			f.with(func(db *DB) {
				f.look(db)
				f.write(db, set(0, 9, 20))
				f.look(db)
			})
		},
	},
	{name: "backups", before: someTables, run: makeBackup, also: backupsAreWhole},
	{name: "restore", before: someTables, run: restoreIt, also: restoredIsWhole},
	{name: "reading", before: someTables, run: readEverything},
}

// makeBackup saves two snapshots.
func makeBackup(f *faultRun) {
	f.with(func(db *DB) {
		for _, name := range []string{"a.kvs", "b.kvs"} {
			f.try("snapshot", func(ctx context.Context) error {
				_, err := db.Snapshot(ctx, filepath.Join(f.beside, name))
				return err
			})
			f.write(db, set(0, 2, 20))
		}
		f.look(db)
	})
}

// backupsAreWhole checks that every file with the name of a backup is complete. It may be empty if
// the process could not remove it, because snapshotfile.Save creates the name with an empty file.
func backupsAreWhole(f *faultRun) {
	entries, err := os.ReadDir(f.beside)
	if err != nil {
		f.errorf("%v", err)
	}
	for _, e := range entries {
		path := filepath.Join(f.beside, e.Name())
		if filepath.Ext(path) != ".kvs" {
			continue
		}
		_, err = backup.Verify(f.t.Context(), nil, path)
		left := f.fsys.Dead.Load() || f.fsys.Fault.Times > 1 || f.fsys.Fault.Part == fixture.PartAll
		if info, e := os.Stat(path); err != nil && (e != nil || info.Size() > 0 || !left) {
			f.errorf("%s: %v", filepath.Base(path), err)
		}
	}
}

// restoreIt saves a snapshot and restores it to a new database.
func restoreIt(f *faultRun) {
	snapshot := filepath.Join(f.beside, "a.kvs")
	db, err := Open(f.dir, Options{ReadOnly: true, Now: f.clock.Now})
	if err == nil {
		_, err = db.Snapshot(f.t.Context(), snapshot)
		db.Close()
	}
	if err != nil {
		f.errorf("the snapshot: %v", err)
		return
	}
	f.try("restore", func(ctx context.Context) error {
		o := f.options()
		_, err := backup.Restore(ctx, snapshot, filepath.Join(f.beside, "b.kv"), o.backupOptions())
		return err
	})
}

// restoredIsWhole checks that the target has the complete backup, or that another restore to it
// succeeds.
func restoredIsWhole(f *faultRun) {
	ctx, target := f.t.Context(), filepath.Join(f.beside, "b.kv")
	_, err := backup.Restore(ctx, filepath.Join(f.beside, "a.kvs"), target, backup.Options{Now: f.clock.Now})
	if err != nil && !errors.Is(err, engine.ErrExists) {
		f.errorf("restore again: %v", err)
		return
	}
	db, err := Open(target, Options{MustExist: true, Now: f.clock.Now})
	if err != nil {
		f.errorf("open what was restored: %v", err)
		return
	}
	defer db.Close()
	got, _, err := fixture.Dump(db, engine.Newest)
	if err != nil {
		f.errorf("read what was restored: %v", err)
	}
	f.allowed(got, "who opens what was restored")
}

// readEverything reads in all ways. No result may be wrong.
func readEverything(f *faultRun) {
	ctx := f.t.Context()
	f.with(func(db *DB) {
		f.look(db)
		want := f.states()[0]
		for i := range 12 {
			key := fmt.Sprintf("k%02d", i)
			err := db.View(ctx, func(tx engine.Tx) error {
				e, err := tx.Get(key)
				w, ok := want[fixture.UserKey(key)]
				if (errors.Is(err, engine.ErrNotFound) == ok && (err == nil || errors.Is(err, engine.ErrNotFound))) || (err == nil && fixture.CellOf(e) != w) {
					f.errorf("Get(%q) = %q, %v, want %q, %t", key, e.Value, err, w.Value, ok)
				}
				if errors.Is(err, engine.ErrNotFound) {
					err = nil
				}
				return err
			})
			f.fails("get", err)
		}
		states := fixture.State{}
		for rev := engine.Rev(1); int(rev) <= len(f.done); rev++ {
			states = fixture.Merged(states, f.done[rev-1].writes)
			got, _, err := fixture.Dump(db, rev)
			if f.fails(fmt.Sprintf("read of revision %d", rev), err) {
				continue
			}
			if d := fixture.Differ(got, states); d != "" {
				f.errorf("revision %d: %s", rev, d)
			}
		}
		f.events(db)
		report, err := repair.Check(ctx, f.fsys, f.dir, true)
		f.fails("check", err)
		if report.Digest == repair.DigestDiffers {
			f.errorf("check: the stored digest differs from the tables")
		}
		for i := range report.Faults {
			if report.Faults[i].Reason != vfs.ErrUnreadable.Error() {
				f.errorf("check: %v", &report.Faults[i])
			}
		}
	})
}

// events reads the history of the database.
func (f *faultRun) events(db *DB) {
	n := 0
	err := db.eachWrite(f.t.Context(), 1, engine.Rev(len(f.done)), func(_ *log.Record, v *table.Version) error {
		n++
		w, ok := f.done[v.Rev-1].writes[string(v.Key)]
		if !ok || v.Deleted != (w == nil) || (w != nil && w.Value != string(v.Value)) {
			f.errorf("revision %d is said to write key %q", v.Rev, v.Key)
		}
		return nil
	})
	want := 0
	for _, w := range f.done {
		want += len(w.writes)
	}
	if !f.fails("events", err) && n != want {
		f.errorf("%d events, want %d", n, want)
	}
}
