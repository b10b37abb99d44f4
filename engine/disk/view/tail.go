package view

import (
	"bytes"
	"errors"
	"io/fs"
	"slices"
	"sync"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/table"
	"kvsh/engine/ospath"
	"kvsh/engine/vfs"
)

// A Tail is the part of the log that is newer than the tables. It has versions in three places:
//
//	files     the records that were in the log's segment files when the tail was opened
//	Mem       the records that were committed after that
//	Ingested  the tables of bulk loads, whose records only refer to those tables
//
// A command in a script reads one key and exits. So at first, each read searches the files for its
// keys, which takes 0.2 ms per MiB. After a few reads (MaxPasses), it is faster to load all their
// versions into memory.
//
// Any number of goroutines may read a Tail, while one calls Add.
type Tail struct {
	from  log.Position // after the last record that is in the tables
	to    log.Position // end of the log when the tail was opened
	files []tailFile   // the open segments that hold the records between from and to
	cache *table.Cache

	// Mem holds the records added since the tail was opened.
	Mem table.Memtable

	loading sync.Mutex // held by the goroutine that loads the tail; the others wait for it

	scanning sync.Mutex // held while lastScan is filled, so that a concurrent scan can reuse it

	mu       sync.Mutex      // guards everything below
	passes   int             // how often the files were searched
	lastScan *collectedRange // the result of the latest scan of the files; may be nil
	loaded   *table.Batch    // all versions in the files; nil: not loaded yet
	loadErr  error           // why the tail could not be loaded; it is not tried again
	Ingested []ingestedTable // the tables added by the records that have been read so far
}

// tailFile is an open segment. It stays readable after it moves to history/ or is deleted.
type tailFile struct {
	first engine.Rev
	file  vfs.File
}

// ingestedTable is a table that a record of the tail added to the database.
type ingestedTable struct {
	rev   engine.Rev
	Table *table.Table
}

// MaxPasses is how often the files of a tail are searched before it is loaded into memory.
const MaxPasses = 4

// openTail opens the segments that hold the records between two positions. firsts are the first
// revisions of all segments in log/.
func openTail(dir *vfs.Dir, firsts []engine.Rev, from, to log.Position, cache *table.Cache) (*Tail, error) {
	t := &Tail{from: from, to: to, cache: cache}
	if from.Rev >= to.Rev {
		t.loaded = table.NewBatch()
		return t, nil
	}

	for i, first := range firsts {
		// Skip the segments that begin after the tail or end before it.
		if first > to.Rev || (i+1 < len(firsts) && firsts[i+1] <= from.Rev+1) {
			continue
		}
		f, err := dir.Open(ospath.Join(log.Dir, log.SegmentName(first)))
		if err != nil {
			t.close()
			return nil, err
		}
		t.files = append(t.files, tailFile{first, f})
	}
	return t, nil
}

func (t *Tail) close() {
	for _, f := range t.files {
		f.file.Close()
	}
	for _, i := range t.Ingested {
		i.Table.Release()
	}
}

// open returns the open file of a segment, for log.Scan.
func (t *Tail) open(first engine.Rev) (vfs.File, error) {
	i := slices.IndexFunc(t.files, func(f tailFile) bool { return f.first == first })
	return keptFile{t.files[i].file}, nil
}

// keptFile is a file that Close leaves open, because the tail needs it again.
type keptFile struct{ vfs.File }

func (keptFile) Close() error { return nil }

// stream calls f with each record in the files up to revision at, in order. It ignores damage
// after that revision, which cannot affect a reader of the revision. Damage before it is always
// an error, because the unreadable record may have changed any key.
func (t *Tail) stream(at engine.Rev, f func(*log.Record) error) error {
	firsts := make([]engine.Rev, len(t.files))
	for i := range t.files {
		firsts[i] = t.files[i].first
	}
	if at <= t.from.Rev {
		return nil
	}

	_, err := log.Scan(t.open, firsts, t.from, &t.to, func(r *log.Record, _ log.Position) error {
		if err := f(r); err != nil {
			return err
		}
		// Do not stop at the last record of the tail. log.Scan must go on to compare that record
		// with t.to, which normally comes from MARK.
		if r.Rev >= at && at < t.to.Rev {
			return log.ErrStop
		}
		return nil
	})
	if err == log.ErrStop {
		return nil
	}
	if bad, ok := errors.AsType[*log.BadPlace](err); ok {
		return bad.Corrupt(log.Dir)
	}
	return err
}

// Add adds a record to the end of the tail. It must not be called from two goroutines at once.
func (t *Tail) Add(r *log.Record) error {
	return r.Each(func(o *log.Operation) error {
		if o.Op == log.OpIngest {
			return t.addIngest(r, o.Table)
		}
		t.Mem.Add(CopyVersion(VersionOf(r, o)))
		return nil
	})
}

// addIngest opens a table that a record adds to the database, unless the tail already has it.
func (t *Tail) addIngest(r *log.Record, ref table.Ref) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, i := range t.Ingested {
		if i.Table.Info.ID == ref.ID {
			return nil
		}
	}

	tab, err := t.cache.Open(ref, table.Assigned{Rev: r.Rev, Stamp: r.Stamp, Origin: r.Origin})
	if errors.Is(err, fs.ErrNotExist) {
		return ErrVanished // normally, a merge has removed the table
	}
	if err != nil {
		return err
	}

	// The keys of the table bypass the memtable, so Passed makes it discard its dead range.
	t.Ingested = append(t.Ingested, ingestedTable{r.Rev, tab})
	t.Mem.Passed(r.Rev)
	return nil
}

// openIngested opens the tables that records up to revision at have added. It leaves damage to be
// reported by the reads that it affects.
func (t *Tail) openIngested(at engine.Rev) error {
	if t.loadedVersions() != nil {
		return nil // Loading has opened them.
	}
	// operations opens the tables as it meets their records.
	err := t.operations(at, func(*log.Record, *log.Operation) error { return nil })
	if errors.Is(err, engine.ErrDamaged) {
		return nil
	}
	return err
}

// loadIfDue counts a read of the files. It returns all their versions, or nil if the caller must
// search the files itself. After MaxPasses calls it loads the tail.
func (t *Tail) loadIfDue() (*table.Batch, error) {
	t.mu.Lock()
	t.passes++
	loaded, isDue := t.loaded, t.passes > MaxPasses && t.loadErr == nil
	t.mu.Unlock()
	if loaded != nil || !isDue {
		return loaded, nil
	}

	loaded, err := t.load()
	if errors.Is(err, engine.ErrDamaged) {
		return nil, nil // the records before the damage can still be read from the files
	}
	return loaded, err
}

// load reads all versions in the files, once. The files stay open, because another goroutine may
// be reading them.
func (t *Tail) load() (*table.Batch, error) {
	t.loading.Lock()
	defer t.loading.Unlock()

	t.mu.Lock()
	loaded, err := t.loaded, t.loadErr
	t.mu.Unlock()
	if loaded != nil || err != nil {
		return loaded, err
	}

	loaded, err = t.collect(new(table.Query), t.to.Rev)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.loaded, t.loadErr, t.lastScan = loaded, err, nil
	return loaded, err
}

// get returns the newest version of a key whose revision is at most at. It is valid until the tail
// is closed.
func (t *Tail) get(ikey []byte, at engine.Rev) (v table.Version, ok bool, err error) {
	// Everything in the memtable is newer than the files.
	if v, ok = t.Mem.Get(ikey, at); !ok {
		loaded, err := t.loadIfDue()
		if err != nil {
			return v, false, err
		}
		if loaded == nil {
			v, ok, err = t.find(ikey, at)
		} else {
			v, ok = loaded.Get(ikey, at)
		}
		if err != nil {
			return v, false, err
		}
	}

	// An ingested table may have a newer version. All versions in it have the revision in.rev.
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, in := range t.Ingested {
		if in.rev > at || (ok && in.rev < v.Rev) {
			continue
		}
		var w table.Version
		found, err := in.Table.Get(ikey, at, &w)
		if err != nil {
			return v, false, err
		}
		if found {
			v, ok = w, true
		}
	}
	return v, ok, nil
}

// find searches the files for the newest version of a key whose revision is at most at.
func (t *Tail) find(ikey []byte, at engine.Rev) (v table.Version, ok bool, err error) {
	family, key := table.SplitKey(ikey)
	err = t.operations(at, func(r *log.Record, o *log.Operation) error {
		if len(o.Key) == len(key) && bytes.Equal(o.Key, key) && bytes.Equal(o.Family, family) {
			v, ok = CopyVersion(VersionOf(r, o)), true
			return errNextRecord // A key occurs only once in a record.
		}
		return nil
	})
	return v, ok, err
}

// errNextRecord makes operations skip the rest of the current record.
var errNextRecord = errors.New("continue with the next record")

// operations calls f with the sets and deletes in the files up to revision at. It handles ingests
// itself, by opening their tables. f may return errNextRecord.
func (t *Tail) operations(at engine.Rev, f func(*log.Record, *log.Operation) error) error {
	var r *log.Record
	each := func(o *log.Operation) error {
		if o.Op == log.OpIngest {
			return t.addIngest(r, o.Table)
		}
		return f(r, o)
	}
	return t.stream(at, func(next *log.Record) error {
		r = next
		if err := r.Each(each); err != errNextRecord {
			return err
		}
		return nil
	})
}

// Sources returns sources that together yield all versions of a range in the tail up to revision at.
func (t *Tail) Sources(o *table.Query, at engine.Rev) ([]table.Source, error) {
	sources, err := t.WrittenSources(o, at)
	if err != nil {
		return nil, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, i := range t.Ingested {
		if i.rev <= at {
			sources = append(sources, i.Table.Iter(*o))
		}
	}
	return sources, nil
}

// WrittenSources is like Sources, but leaves out the tables that records have ingested.
func (t *Tail) WrittenSources(o *table.Query, at engine.Rev) ([]table.Source, error) {
	inFiles, err := t.versionsFor(o, at)
	if err != nil {
		return nil, err
	}
	return []table.Source{t.Mem.Source(o, at), inFiles.Source(o, at)}, nil
}

// versionsFor returns a batch with at least the versions in the files that a query needs at a
// revision.
func (t *Tail) versionsFor(o *table.Query, at engine.Rev) (*table.Batch, error) {
	if loaded := t.loadedVersions(); loaded != nil {
		return loaded, nil
	}

	// Match is the caller's code, so no lock may be held while it runs. Its results are of no use to
	// other queries either.
	if o.Match != nil {
		versions, _, err := t.reuseOrCollect(o, at)
		return versions, err
	}

	// A scan is often followed by scans of parts of its range, so keep what it collects.
	t.scanning.Lock()
	defer t.scanning.Unlock()
	versions, isCollected, err := t.reuseOrCollect(o, at)
	if isCollected {
		t.setLastScan(&collectedRange{versions: versions, lo: bytes.Clone(o.Lo), hi: bytes.Clone(o.Hi), keysOnly: o.KeysOnly, at: at})
	}
	return versions, err
}

// reuseOrCollect returns the batch of the last scan if that covers the query, or the whole tail if
// it is due to be loaded. Otherwise it searches the files. isCollected reports whether the result
// is a new batch from that search.
func (t *Tail) reuseOrCollect(o *table.Query, at engine.Rev) (versions *table.Batch, isCollected bool, err error) {
	t.mu.Lock()
	last := t.lastScan
	t.mu.Unlock()
	if last != nil && last.covers(o, at) {
		return last.versions, false, nil
	}

	versions, err = t.loadIfDue()
	if versions != nil || err != nil {
		return versions, false, err
	}
	versions, err = t.collect(o, at)
	return versions, err == nil, err
}

func (t *Tail) setLastScan(scan *collectedRange) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lastScan = scan
}

// loadedVersions returns all versions in the files, or nil if they have not been loaded.
func (t *Tail) loadedVersions() *table.Batch {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.loaded
}

// collect reads the versions of a range up to revision at from the files.
func (t *Tail) collect(o *table.Query, at engine.Rev) (*table.Batch, error) {
	collector := NewCollector(o)
	err := t.operations(at, func(r *log.Record, op *log.Operation) error {
		collector.Add(r, op)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return collector.Finish(), nil
}

// empty reports whether the tail is known to have no versions. Once it has returned true, a
// transaction can ignore the tail, because later commits are newer than the revision that it reads.
func (t *Tail) empty() bool {
	t.mu.Lock()
	none := t.loaded != nil && t.loaded.Len() == 0 && len(t.Ingested) == 0
	t.mu.Unlock()
	return none && t.Mem.Empty()
}
