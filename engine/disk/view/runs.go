package view

import (
	"cmp"
	"errors"
	"io/fs"
	"slices"
	"sort"
	"strings"
	"sync"
	"sync/atomic"

	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
)

// A Run is a sorted run of the LSM tree: a list of tables whose ranges of keys ascend and do not
// overlap. A key is therefore in at most one table of a run, but may have versions in several runs.
type Run struct {
	ID     uint64
	MaxRev engine.Rev // the greatest revision in its tables
	Tables []*LazyTable
}

// NewRuns groups the tables of a manifest by run, and sorts the runs by descending MaxRev. It opens
// no table.
func NewRuns(lines []manifest.TableLine, cache *table.Cache) []*Run {
	byID := make(map[uint64]*Run)
	var runs []*Run
	for _, line := range lines {
		r := byID[line.Run]
		if r == nil {
			r = &Run{ID: line.Run}
			byID[line.Run] = r
			runs = append(runs, r)
		}
		r.MaxRev = max(r.MaxRev, line.MaxRev)
		r.Tables = append(r.Tables, &LazyTable{Line: line, cache: cache})
	}

	for _, r := range runs {
		slices.SortFunc(r.Tables, func(a, b *LazyTable) int { return strings.Compare(a.Line.First, b.Line.First) })
	}
	slices.SortStableFunc(runs, func(a, b *Run) int { return cmp.Compare(b.MaxRev, a.MaxRev) })
	return runs
}

// A LazyTable is a table that is opened when it is first used: a database of ten gigabytes has
// hundreds of tables, and a command needs a few. It is safe for concurrent use.
type LazyTable struct {
	Line  manifest.TableLine // the table in MANIFEST
	cache *table.Cache
	mu    sync.Mutex                  // held to open the table
	Table atomic.Pointer[table.Table] // nil until it is opened
}

// Open returns the table, and opens it at the first call. It returns ErrVanished if the file is
// gone. The reference to the table belongs to l, and Base.Release drops it.
func (l *LazyTable) Open() (*table.Table, error) {
	if t := l.Table.Load(); t != nil {
		return t, nil
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	if t := l.Table.Load(); t != nil {
		return t, nil
	}

	t, err := l.cache.Open(l.Line.Ref, l.Line.As)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, ErrVanished
	}
	if err != nil {
		return nil, err
	}
	l.Table.Store(t)
	return t, nil
}

// bounded narrows a query to the keys that are still read from this table. A merge proceeds in
// steps, and has already moved the keys up to and including Line.Lower to other tables.
func (l *LazyTable) bounded(o table.Query) table.Query {
	if l.Line.Lower != "" && l.Line.Lower >= string(o.Lo) {
		o.Lo = append([]byte(l.Line.Lower), 0) // the smallest key after Lower
	}
	return o
}

// ErrVanished means that a table of a Base was gone before it was opened. Normally a merge has
// removed it. The tables that replaced it are then in the new MANIFEST, so the caller must load a
// new base. If MANIFEST still lists the table, its file has been lost.
var ErrVanished = errors.New("a merge removed a table during the read")

// get finds the table of the run that may have a key, and calls its Table.Get.
func (r *Run) get(ikey []byte, at engine.Rev, dst *table.Version) (bool, error) {
	i := sort.Search(len(r.Tables), func(i int) bool { return r.Tables[i].Line.Last >= string(ikey) })
	if i == len(r.Tables) {
		return false, nil
	}

	l := r.Tables[i]
	beginsAfterKey := l.Line.First > string(ikey) || (l.Line.Lower != "" && l.Line.Lower >= string(ikey))
	if beginsAfterKey || l.Line.MinRev > at {
		return false, nil
	}
	t, err := l.Open()
	if err != nil {
		return false, err
	}
	return t.Get(ikey, at, dst)
}

// source returns a source for a range of the run, or nil if none of its tables overlaps that range.
func (r *Run) source(o *table.Query) table.Source {
	in := r.Tables
	in = in[sort.Search(len(in), func(i int) bool { return in[i].Line.Last >= string(o.Lo) }):]
	if o.Hi != nil {
		in = in[:sort.Search(len(in), func(i int) bool { return in[i].Line.First >= string(o.Hi) })]
	}

	switch {
	case len(in) == 0:
		return nil
	case len(in) == 1:
		// A single table that is already open needs no runIter.
		if t := in[0].Table.Load(); t != nil {
			return t.Iter(in[0].bounded(*o))
		}
	case o.Reverse:
		in = slices.Clone(in)
		slices.Reverse(in)
	}
	return &runIter{o: *o, tables: in}
}

// runIter yields the versions in the tables of a run, one table after the other. It opens each
// table when it needs it.
type runIter struct {
	o            table.Query
	tables       []*LazyTable   // not started yet
	table.Source                // reads the current table; nil at the start
	begun        []table.Source // the sources of all tables so far, for Close
	failed       error
}

func (s *runIter) Next() bool {
	for {
		if s.Source != nil {
			if s.Source.Next() {
				return true
			}
			if s.failed = s.Source.Err(); s.failed != nil {
				return false
			}
		}
		if s.failed != nil || len(s.tables) == 0 {
			return false
		}

		l := s.tables[0]
		s.tables = s.tables[1:]
		t, err := l.Open()
		if err != nil {
			s.failed = err
			return false
		}
		// Versions stay valid until Close, so do not close the sources of earlier tables.
		s.Source = t.Iter(l.bounded(s.o))
		s.begun = append(s.begun, s.Source)
	}
}

func (s *runIter) Err() error { return s.failed }

func (s *runIter) Close() {
	for _, t := range s.begun {
		t.Close()
	}
}
