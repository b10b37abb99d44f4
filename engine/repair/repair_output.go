package repair

import (
	"bytes"
	"cmp"
	"context"
	"path/filepath"
	"slices"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/disk/view"
	"kvsh/engine/vfs"
)

// A tableSet holds the tables of the repaired database while a repair collects them. The intact
// tables are still in the damaged database, and the others are written to dir.
//
// A table is a sorted file of versions (single writes of keys), and a manifest.TableLine describes
// it. New tables are written a run at a time. A run is a group of tables whose keys do not overlap,
// and has a number. The methods that write a run take a function fill, which must add the versions
// in the order of a table: ascending by key, and descending by revision within a key.
type tableSet struct {
	man *manifest.Manifest // of the damaged database
	dir *vfs.Dir           // the new database
	now func() time.Time

	intact  []manifest.TableLine // tables that the repaired database takes over unchanged
	written []manifest.TableLine // new tables
	staged  []manifest.TableLine // new tables that are set aside until adoptStaged decides what stays

	damagedCache  table.Cache // open tables of the damaged database
	repairedCache table.Cache // open tables in dir
}

// newTableSet returns an empty set for the repair of the database in the directory damaged, whose
// manifest is man. The caller must close it.
func newTableSet(damaged *vfs.Dir, man *manifest.Manifest, target *vfs.Dir, now func() time.Time) *tableSet {
	return &tableSet{man: man, dir: target, now: now, damagedCache: table.Cache{Dir: damaged}, repairedCache: table.Cache{Dir: target}}
}

// close closes the open tables. It removes no file.
func (t *tableSet) close() {
	t.damagedCache.Keep(func(uint64) bool { return false })
	t.repairedCache.Keep(func(uint64) bool { return false })
}

// writeRun writes a run with the given number, and adds its tables to t.written.
func (t *tableSet) writeRun(run uint64, fill func(add func(*table.Version) error) error) error {
	tables, err := t.writeTables(run, fill)
	t.written = append(t.written, tables...)
	return err
}

// writeNewRun is writeRun with an unused run number.
func (t *tableSet) writeNewRun(fill func(add func(*table.Version) error) error) error {
	return t.writeRun(t.nextRun(), fill)
}

// stageRun is like writeNewRun, but adds the tables to t.staged.
func (t *tableSet) stageRun(fill func(add func(*table.Version) error) error) error {
	tables, err := t.writeTables(t.nextRun(), fill)
	t.staged = append(t.staged, tables...)
	return err
}

// writeAndStageRuns combines writeNewRun and stageRun, so that one pass over a table can fill both.
func (t *tableSet) writeAndStageRuns(fill func(write, stage func(*table.Version) error) error) error {
	// stageRun is about to take the number that nextRun returns. nextRun does not see that run
	// until it is complete, so the other run needs the number after it.
	writtenRun := t.nextRun() + 1
	return t.stageRun(func(stage func(*table.Version) error) error {
		return t.writeRun(writtenRun, func(write func(*table.Version) error) error { return fill(write, stage) })
	})
}

// keepStaged makes all staged tables part of the repaired database.
func (t *tableSet) keepStaged() {
	t.written, t.staged = append(t.written, t.staged...), nil
}

// removeStaged deletes the staged tables.
func (t *tableSet) removeStaged() error {
	staged := t.staged
	t.staged = nil
	return t.remove(staged)
}

// remove deletes the files of some new tables.
func (t *tableSet) remove(lines []manifest.TableLine) error {
	for _, line := range lines {
		if err := t.dir.Remove(filepath.FromSlash(table.FileName(line.Ref.ID))); err != nil {
			return err
		}
	}
	return nil
}

// writeTables is like writeRun, but returns the tables instead of adding them to t.written.
func (t *tableSet) writeTables(run uint64, fill func(add func(*table.Version) error) error) ([]manifest.TableLine, error) {
	w := manifest.RunWriter{Dir: t.dir, Database: t.man.Ident.ID, Kind: table.KindMerge, Created: t.now(), Run: run}
	defer w.Close()
	if err := fill(w.Add); err != nil {
		return nil, err
	}
	err := w.Rename()
	return w.Tables, err
}

// nextRun returns an unused run number.
func (t *tableSet) nextRun() uint64 {
	all := manifest.Manifest{Tables: slices.Concat(t.man.Tables, t.intact, t.written, t.staged), Merge: t.man.Merge}
	return all.NextRun()
}

// viewAll returns a view of the tables that have been gathered so far. The caller must release it.
func (t *tableSet) viewAll() *view.Base {
	return t.viewOf(t.intact, slices.Concat(t.written, t.staged))
}

// viewStaged is like viewAll, but has only the staged tables.
func (t *tableSet) viewStaged() *view.Base { return t.viewOf(nil, t.staged) }

// viewUnstaged is like viewAll, but leaves out the staged tables.
func (t *tableSet) viewUnstaged() *view.Base { return t.viewOf(t.intact, t.written) }

// viewOf returns a view of some tables of the damaged database (intact) and some new tables
// (written). The caller must release it.
func (t *tableSet) viewOf(intact, written []manifest.TableLine) *view.Base {
	runs := append(view.NewRuns(intact, &t.damagedCache), view.NewRuns(written, &t.repairedCache)...)
	// A lookup stops as soon as the next run cannot have a newer version, so the newest run must
	// come first.
	slices.SortStableFunc(runs, func(a, b *view.Run) int { return cmp.Compare(b.MaxRev, a.MaxRev) })
	return view.NewBase(t.man, runs, &t.damagedCache)
}

// scan calls f with every version that the query selects, in the order of a table.
func scan(ctx context.Context, tables *view.Base, o table.Query, f func(*table.Version) error) error {
	iterators, err := tables.Sources(&o, table.Newest)
	if err != nil {
		return err
	}
	return table.Each(ctx, table.Merge(iterators, false), f)
}

// scanState calls f with the newest version of each key up to a revision, unless that version is a
// tombstone. It includes expired versions, and does not read the values.
func scanState(ctx context.Context, tables *view.Base, rev engine.Rev, f func(*table.Version) error) error {
	var key []byte
	return scan(ctx, tables, table.Query{KeysOnly: true}, func(v *table.Version) error {
		if v.Rev > rev || bytes.Equal(v.Key, key) {
			return nil
		}
		key = append(key[:0], v.Key...)
		if v.Deleted {
			return nil
		}
		return f(v)
	})
}
