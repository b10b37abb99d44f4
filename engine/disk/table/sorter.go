package table

import (
	"fmt"
	"math/rand/v2"
	"os"
	"runtime/debug"
	"sync"

	"kvsh/engine"
	"kvsh/engine/internal/tempname"
	"kvsh/engine/memlimit"
	"kvsh/engine/ospath"
	"kvsh/engine/vfs"
)

// A Sorter sorts any number of records by key with a fixed amount of memory: it is an external
// merge sort. It collects the records in two arenas (in-memory buffers), each with half of the
// budget. As long as they fit there, it writes no file. After that, a full arena is sorted and
// written in the background to a temporary table, called a run, while the other arena takes new
// records. Finish merges the runs and the arenas.
//
// Call Add any number of times, then Finish, read the source, and call Close. Only one goroutine
// may use a Sorter.
type Sorter struct {
	FS     vfs.FS
	Dir    string // the directory of the temporary files
	budget int64  // about how much memory the sorter may use, in bytes

	// Nameless deletes the names of the temporary files at once, so that none are left over after
	// a crash. Set it if no cleanup ever looks into Dir.
	Nameless bool

	// FallbackDir takes the temporary files that cannot be created in Dir. It may be empty.
	FallbackDir string

	arena   *arena       // takes the new records
	full    *arena       // the previous arena; empty once it has been written to a run
	writing func() error // waits for the background write of full; nil if there is none
	runs    []sorterRun  // oldest first
	done    bool         // Finish or Close has been called
	e       error
}

// A sorterRun is a table that the sorter deletes when it is closed.
type sorterRun struct {
	t    *Table
	file vfs.File // locked, so that other processes see that it is in use
	path string   // empty: the file has no name
}

// NewSorter returns a sorter that creates its temporary files in dir when it needs them. budget is
// about how much memory it may use, in bytes; a record that is larger is still accepted. It is fast
// from about 32 MiB on. A low GOMEMLIMIT reduces the budget.
func NewSorter(fsys vfs.FS, dir string, budget int64) *Sorter {
	budget = memlimit.Scale(budget)
	chunk := int(min(max(budget/16, 1<<10), 4<<20))
	return &Sorter{FS: fsys, Dir: dir, budget: budget, arena: newArena(chunk), full: newArena(chunk)}
}

// Add adds a copy of a record. If several records have the same key, the last one replaces the
// others. expires is in Unix milliseconds; 0 means never.
func (s *Sorter) Add(ikey, value []byte, expires int64, deleted bool) error {
	switch {
	case s.e != nil:
		return s.e
	case s.done:
		return engine.ErrClosed
	case deleted:
		value = nil
	}
	if s.arena.count > 0 && s.arena.memory(len(ikey)+len(value)) > s.budget/2 {
		if s.e = s.makeRoom(); s.e != nil {
			return s.e
		}
	}
	s.arena.add(ikey, value, expires, deleted)
	return nil
}

// makeRoom exchanges the arenas, so that the next records go to an empty one. The first call writes
// nothing, because the second arena is still unused. The second call must write the first arena and
// wait for it. That call and the later ones also start to write the arena that they put aside, so
// that the next call only has to wait for the write to end.
func (s *Sorter) makeRoom() error {
	if s.writing == nil && s.full.count > 0 {
		s.write()
	}
	isFirst := s.writing == nil // s.full is empty, and is not being written
	if err := s.wait(); err != nil {
		return err
	}
	s.arena, s.full = s.full, s.arena
	if !isFirst {
		s.write()
	}
	return nil
}

// write begins to write the records of s.full to a run. Until wait returns, nobody else may use s.full.
func (s *Sorter) write() {
	writing := sync.OnceValue(func() error { return s.spill(s.full) })
	s.writing = writing
	go func() {
		// OnceValue repeats a panic in wait, where the caller can recover from it.
		defer func() { _ = recover() }()
		_ = writing()
	}()
}

// wait waits until s.full is written, if it is being written.
func (s *Sorter) wait() error {
	if s.writing == nil {
		return nil
	}
	writing := s.writing
	s.writing = nil
	return writing()
}

// Flush waits for the run that is being written. If it succeeds, Finish will not fail.
func (s *Sorter) Flush() error {
	if s.e == nil {
		s.e = s.wait()
	}
	return s.e
}

// Finish returns a source that yields each key once, in order, with the last record added
// for it and revision 0. The source must not be used after the sorter is closed. Once the source
// is closed, Finish may be called again.
func (s *Sorter) Finish() (Source, error) {
	if s.e != nil {
		return nil, s.e
	}

	s.done = true

	// A few records are not worth the goroutines and buffers below, which import --batch 1 would pay
	// for with every record. s.full must not be read while it is being written.
	hasOneArena := s.writing == nil && len(s.runs) == 0 && s.full.count == 0
	if hasOneArena && s.arena.count <= aheadCount {
		return s.arena.source(), nil
	}

	// Sort both arenas at the same time. If s.full is being written, it is empty after wait.
	sorted := make(chan Source, 1)
	go func() { sorted <- s.arena.source() }()
	s.e = s.wait()
	full := s.full.source()
	sources := []Source{<-sorted, full} // newest first, because Merge yields the first of equal versions
	if s.e != nil {
		return nil, s.e
	}

	var pages []*runPages
	for i := len(s.runs) - 1; i >= 0; i-- {
		src := s.runs[i].t.Iter(Query{})
		sources = append(sources, src)
		if it, ok := src.(*tableIter); ok { // otherwise it only returns an error
			pages = append(pages, s.pagesOf(&s.runs[i], it))
		}
	}

	// Merge in another goroutine, and release the parts of the runs that the caller has consumed.
	return readAhead(Merge(sources, false), func() {
		for _, p := range pages {
			p.release()
		}
	}), nil
}

// Close deletes the temporary files and frees the memory. It may be called more than once.
func (s *Sorter) Close() {
	s.done = true
	_ = s.wait() // nobody needs the run
	for _, r := range s.runs {
		r.t.Release()
		if r.path != "" {
			_ = s.FS.Remove(r.path) // if this fails, a later cleanup will delete the file
		}
		r.file.Close()
	}
	s.runs, s.arena, s.full = nil, new(arena), new(arena)
}

// spill writes the records of an arena to a run and empties the arena.
func (s *Sorter) spill(a *arena) (err error) {
	defer CatchFault(&err, debug.SetPanicOnFault(true))
	w, err := s.createRun(s.Dir)
	if err != nil && s.FallbackDir != "" {
		w, err = s.createRun(s.FallbackDir)
	}
	if err != nil {
		return err
	}

	// An unlinked file stays usable while it is open.
	if s.Nameless {
		err, w.Path = s.FS.Remove(w.Path), ""
	}

	for src := a.source(); err == nil && src.Next(); {
		err = w.Add(src.Cur())
	}
	if err == nil {
		_, err = w.Complete()
	}
	var t *Table
	if err == nil {
		t, err = mapTable(w.file, "temporary file", Assigned{}, true)
	}
	if err != nil {
		w.Abort()
		return err
	}

	s.runs = append(s.runs, sorterRun{t, w.file, w.Path})
	a.reset()
	return nil
}

// createRun creates a temporary table in dir. Its name is random, because in a container a killed
// process with the same ID may have left its files there.
func (s *Sorter) createRun(dir string) (*Writer, error) {
	name := fmt.Sprintf("import-%d-%d.tmp", os.Getpid(), rand.Uint64())
	if s.Nameless {
		name = tempname.New()
	}
	return NewWriter(s.FS, ospath.Join(dir, name), Options{Kind: KindIngest, NoParity: true})
}

// runPages releases the memory pages of a run as the merge moves past them. Otherwise the whole
// mapped file would count as memory of the process, and a run may be large.
type runPages struct {
	it      *tableIter
	file    vfs.File
	step    int64 // how many bytes to release at a time
	dropped int64 // how many bytes from the start of the file were released
	read    int64 // the offset of the iterator's block at the last call of release
}

// pagesOf returns the runPages for a run and its iterator. The steps of all runs add up to about a
// sixteenth of the budget, but each step is at least 64 KiB.
func (s *Sorter) pagesOf(r *sorterRun, it *tableIter) *runPages {
	const unit = 64 << 10 // a multiple of the page size
	return &runPages{it: it, file: r.file, step: max(s.budget/16/int64(len(s.runs))/unit*unit, unit)}
}

// release releases, in whole steps, the memory that the iterator had passed at the previous call.
// It lags by one call because readAhead's latest batch still points into the bytes read since then.
func (p *runPages) release() {
	for ; p.read-p.dropped > p.step; p.dropped += p.step {
		if f, ok := p.file.(vfs.PageDropper); ok {
			f.DropPages(p.it.t.Data[p.dropped : p.dropped+p.step])
		}
	}
	p.read = p.it.block.keys.off
}
