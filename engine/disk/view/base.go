// Package view reads the database for transactions: the tables, and the end of the log, whose
// records are not in the tables yet.
//
// Other programs should not use this package.
package view

import (
	"errors"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/recovery"
	"kvsh/engine/disk/table"
	"kvsh/engine/vfs"
)

// The state of a database is in two places. The file MANIFEST lists the tables, which hold every
// commit up to the flushed revision. The later commits are only in the log, and are called its
// tail. MARK says where the tail ends. If MARK may be out of date, as after a reboot, the log is
// read to find its end.
//
//	revision 1 ........... Man.Flushed.Rev | Man.Flushed.Rev+1 ........... MARK
//	         tables (Base.Runs)            |          log (Base.Tail)
//
// Readers take no lock, so another process may flush or merge at any time. Load tries again if that
// makes it fail. Tables are opened on first use, so a later read can still fail with ErrVanished.

// A Base is the data that transactions read: the tables of one MANIFEST, and the tail of the log,
// which holds the later commits. The tables never change, and the tail only grows. So many
// transactions can share a base, and each reads the state at its own revision.
type Base struct {
	Man       *manifest.Manifest
	Runs      []*Run // the run with the greatest revision first
	Tail      *Tail
	deadRange func() manifest.DeadRange   // returns Man.DeadRange, which is parsed once
	commits   atomic.Pointer[commitCache] // nil while a call of Commit is using it
	refs      atomic.Int64                // how many use the base; the last Release closes it
}

// NewBase returns a base with the given tables and an empty tail. The caller must release it.
func NewBase(man *manifest.Manifest, runs []*Run, cache *table.Cache) *Base {
	return newBase(man, runs, &Tail{cache: cache, loaded: table.NewBatch()})
}

func newBase(man *manifest.Manifest, runs []*Run, tail *Tail) *Base {
	// Tell the memtable of the commits that it does not hold, so that a scan at an older revision
	// records no dead range in it.
	tail.Mem.Passed(max(man.Flushed.Rev, tail.to.Rev))
	b := &Base{Man: man, Runs: runs, Tail: tail, deadRange: sync.OnceValue(man.DeadRange)}
	b.refs.Store(1)
	return b
}

// Retain adds a reference, which a later Release drops.
func (b *Base) Retain() { b.refs.Add(1) }

// Release drops a reference. It closes the base if that was the last one.
func (b *Base) Release() {
	if b.refs.Add(-1) > 0 {
		return
	}
	b.commits.Swap(nil).close()
	b.Tail.close()
	for _, r := range b.Runs {
		for _, l := range r.Tables {
			if t := l.Table.Load(); t != nil {
				t.Release()
			}
		}
	}
}

// Get returns the newest version of an internal key with a revision of at most at. The version may
// be a tombstone, or have expired.
func (b *Base) Get(ikey []byte, at engine.Rev) (v table.Version, ok bool, err error) {
	if at > b.Man.Flushed.Rev && !b.Tail.empty() {
		v, ok, err = b.Tail.get(ikey, at)
		if ok || err != nil {
			return v, ok, err
		}
	}

	// The revisions of different runs may overlap, so the first version found need not be the
	// newest. The runs are sorted by MaxRev, so stop at the first run that cannot have a newer one.
	for _, r := range b.Runs {
		if ok && v.Rev >= r.MaxRev {
			break
		}
		var w table.Version
		found, err := r.get(ikey, at, &w)
		if err != nil {
			return v, false, err
		}
		if found && (!ok || w.Rev > v.Rev) {
			v, ok = w, true
		}
	}
	return v, ok, nil
}

// Sources returns sources that together yield all versions in a range up to revision at. The
// sources of tables may yield newer versions too, which the caller must ignore.
func (b *Base) Sources(o *table.Query, at engine.Rev) ([]table.Source, error) {
	return b.withTail(o, at, b.inTables(o))
}

// LiveSources is like Sources, but may leave out keys that are deleted or expired for a reader at
// revision at and at the time nowMillis.
func (b *Base) LiveSources(o *table.Query, at engine.Rev, nowMillis int64) ([]table.Source, error) {
	return b.withTail(o, at, b.LiveInTables(o, at, nowMillis))
}

// withTail adds the sources of the tail to the sources of the tables. If it fails, it closes the
// sources of the tables.
func (b *Base) withTail(o *table.Query, at engine.Rev, tables []table.Source) ([]table.Source, error) {
	if b.Tail.empty() {
		return tables, nil
	}
	tail, err := b.Tail.Sources(o, at)
	if err != nil {
		table.Merge(tables, false).Close()
		return nil, err
	}
	return append(tail, tables...), nil
}

// LiveInTables is LiveSources without the tail. It skips the dead range that MANIFEST records: a
// range of keys that are all deleted or expired in the tables. It skips nothing if the reader wants
// tombstones, reads a revision before the flushed one, or reads at a time when some of those keys
// may not have expired yet.
func (b *Base) LiveInTables(o *table.Query, at engine.Rev, nowMillis int64) []table.Source {
	if o.Ended || at < b.Man.Flushed.Rev {
		return b.inTables(o)
	}
	dead := b.deadRange()
	if nowMillis < dead.Now || !dead.Overlaps(o.Lo, o.Hi) {
		return b.inTables(o)
	}

	// Read the parts before and after the dead range.
	first, second := *o, *o
	first.Hi, second.Lo = []byte(dead.Lo), []byte(dead.Hi)
	if o.Reverse {
		first, second = second, first
	}
	switch {
	case first.IsEmpty() && second.IsEmpty():
		return nil
	case first.IsEmpty():
		return b.inTables(&second)
	case second.IsEmpty():
		return b.inTables(&first)
	}
	return []table.Source{table.Concat(table.Merge(b.inTables(&first), o.Reverse), table.Merge(b.inTables(&second), o.Reverse))}
}

func (b *Base) inTables(o *table.Query) []table.Source { return sourcesOf(b.Runs, o) }

// sourcesOf returns a source for each run that may have keys in a range.
func sourcesOf(runs []*Run, o *table.Query) (sources []table.Source) {
	for _, r := range runs {
		if s := r.source(o); s != nil {
			sources = append(sources, s)
		}
	}
	return sources
}

// Load returns the base of the newest state of a database, and the position after its newest
// record. It takes no lock. It returns an error if the database does not have the identity id.
//
// mk is the content of MARK if that is known to be exact (see log.Mark.Current). Otherwise mk must
// be nil, and Load reads the log to find its end.
func Load(dir *vfs.Dir, id manifest.Identity, boot vfs.BootID, mk *log.Mark, cache *table.Cache) (*Base, log.Position, error) {
	for {
		man, err := manifest.Read(dir)
		if err == nil && !man.Ident.Is(&id) {
			err = &engine.CorruptError{File: manifest.File, Reason: "belongs to another database"}
		}
		if err != nil {
			return nil, log.Position{}, err
		}

		b, end, err := loadBaseOf(dir, boot, mk, man, cache)
		if err == nil {
			return b, end, nil
		}

		// Another process may have moved a segment or removed a table since MANIFEST was read. In
		// that case MANIFEST has changed too, so try again. Otherwise the error is real.
		now, errNow := manifest.Read(dir)
		if errNow != nil {
			return nil, log.Position{}, errNow
		}
		if now.Generation == man.Generation {
			if errors.Is(err, fs.ErrNotExist) {
				err = &engine.CorruptError{File: log.Dir, Reason: err.Error()}
			}
			return nil, log.Position{}, err
		}
	}
}

// LoadKnown is like Load for a caller that has read the manifest earlier. It saves reading MANIFEST again if MARK shows that
// known is still current. known may be nil.
func LoadKnown(dir *vfs.Dir, id manifest.Identity, boot vfs.BootID, mk *log.Mark, known *manifest.Manifest, cache *table.Cache) (*Base, log.Position, error) {
	if known != nil && mk != nil && mk.Generation == known.Generation {
		b, end, err := loadBaseOf(dir, boot, mk, known, cache)
		if err == nil {
			return b, end, nil
		}
		// Either a writer has just moved a segment, or there is damage. Load can tell which.
	}
	return Load(dir, id, boot, mk, cache)
}

// loadBaseOf is one attempt of Load, for the tables of man. It finds the end of the log, and opens
// the tail.
func loadBaseOf(dir *vfs.Dir, boot vfs.BootID, mk *log.Mark, man *manifest.Manifest, cache *table.Cache) (*Base, log.Position, error) {
	var end log.Position
	var firsts []engine.Rev // the first revision of each segment in log/
	switch {
	case mk != nil && mk.Pos.Rev <= man.Flushed.Rev:
		// The tables hold every commit. MARK may be older than the tables.
		end = man.Flushed
		if mk.Pos.Rev == end.Rev {
			end = mk.Pos
		}
	case mk != nil:
		end = mk.Pos
		var err error
		if firsts, _, err = log.ListSegments(dir, log.Dir); err != nil {
			return nil, end, err
		}
		// Some segment must begin at or before the first revision of the tail.
		if i, ok := slices.BinarySearch(firsts, man.Flushed.Rev+1); !ok && i == 0 {
			return nil, end, engine.Errorf(fs.ErrNotExist, "the segment with revision %d is missing", man.Flushed.Rev+1)
		}
	default:
		e, err := recovery.Inspect(dir, boot)
		switch {
		case errors.Is(err, engine.ErrDamaged) && e != nil && e.MarkBad == "" && e.Mark.Pos.Rev > e.End.Rev:
			// The log is damaged before the end that an intact MARK records. Use that end anyway.
			// States before the damage can still be read, and reads of later ones return an error.
			e.End = e.Mark.Pos
		case err != nil:
			return nil, end, err
		}
		if e.Man.Generation != man.Generation {
			// Inspect has read another MANIFEST, so its result does not fit the tables of man.
			return nil, end, ErrVanished
		}
		end, firsts = e.End, e.Firsts
	}

	t, err := openTail(dir, firsts, man.Flushed, end, cache)
	if err != nil {
		return nil, end, err
	}
	return newBase(man, NewRuns(man.Tables, cache), t), end, nil
}
