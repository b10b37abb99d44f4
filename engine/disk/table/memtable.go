package table

import (
	"slices"
	"sort"
	"sync"
	"sync/atomic"

	"kvsh/engine"
)

// A Memtable holds versions that are in the log but not in a table yet. Versions are added in the
// order of their revisions and never change. Each read names a revision, and ignores the versions
// that were added after it. The zero value is ready to use, and is safe for concurrent use.
//
// The versions are kept in a hash map, so Add and Get do no sorting. The keys are sorted only when
// a scan needs them: new keys wait in fresh until sort merges them into sorted.
type Memtable struct {
	filled atomic.Bool // lets Empty answer without the lock

	mu        sync.RWMutex         // guards everything below
	keys      map[string][]Version // by internal key; the versions of a key from the oldest to the newest
	sorted    []string             // replaced but never modified, so that scans can keep slices of it
	fresh     []string             // keys that are not in sorted yet
	newest    engine.Rev           // the highest revision given to Add or Passed
	deadRange deadRange            // a range without live keys, which scans skip; see deadrange.go
}

// Add adds v. The caller must not change the slices of v afterwards.
func (m *Memtable) Add(v Version) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.keys == nil {
		m.keys = make(map[string][]Version)
	}
	m.filled.Store(true)
	m.newest = max(m.newest, v.Rev)
	if !v.Deleted {
		m.deadRange.shorten(v.Key)
	}
	key := string(v.Key)
	vs, ok := m.keys[key]
	if !ok {
		m.fresh = append(m.fresh, key)
	}
	m.keys[key] = append(vs, v)
}

// Empty reports whether the memtable has no versions.
func (m *Memtable) Empty() bool {
	return !m.filled.Load()
}

// Get returns the newest version of an internal key with a revision of at most at.
func (m *Memtable) Get(ikey []byte, at engine.Rev) (Version, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	vs := m.keys[string(ikey)]
	n := sort.Search(len(vs), func(i int) bool { return vs[i].Rev > at })
	if n == 0 {
		return Version{}, false
	}
	return vs[n-1], true
}

// Versions returns the versions that o selects and whose revision is at most at, sorted as in a
// table. It ignores o.Reverse and o.KeysOnly.
func (m *Memtable) Versions(o *Query, at engine.Rev) []Version {
	return m.collect(nil, m.inRange(o), o, at)
}

// inRange returns the internal keys from o.Lo up to but not including o.Hi, in order. The caller
// may keep the slice without the lock, but must not modify it.
func (m *Memtable) inRange(o *Query) []string {
	m.mu.RLock()
	defer m.mu.RUnlock()

	// Sorting needs the write lock. This is a loop because other goroutines may add keys while no
	// lock is held.
	for len(m.fresh) > 0 {
		m.mu.RUnlock()
		m.sort()
		m.mu.RLock()
	}

	lo, hi := 0, len(m.sorted)
	if o.Lo != nil {
		lo = sort.SearchStrings(m.sorted, string(o.Lo))
	}
	if o.Hi != nil {
		hi = max(lo, sort.SearchStrings(m.sorted, string(o.Hi)))
	}
	return m.sorted[lo:hi]
}

// collect appends to vs the versions of the given keys whose revision is at most at, newest first
// for each key. It leaves out the keys that o.Match rejects.
func (m *Memtable) collect(vs []Version, keys []string, o *Query, at engine.Rev) []Version {
	if o.Match != nil { // Match is the caller's code, so no lock may be held while it runs.
		keys = matchingKeys(keys, o.Match)
	}

	m.mu.RLock()
	defer m.mu.RUnlock()
	for _, key := range keys {
		all := m.keys[key]
		for i := len(all) - 1; i >= 0; i-- {
			if all[i].Rev <= at {
				vs = append(vs, all[i])
			}
		}
	}
	return vs
}

// matchingKeys returns the internal keys whose user keys match, in a new slice.
func matchingKeys(keys []string, match func(userKey []byte) bool) (matching []string) {
	var ikey []byte
	for _, key := range keys {
		ikey = append(ikey[:0], key...)
		if match(UserKey(ikey)) {
			matching = append(matching, key)
		}
	}
	return matching
}

// Source yields the same versions as Versions, in the order of o. It reads a few keys at a time,
// because most scans end long before the end of the range.
func (m *Memtable) Source(o *Query, at engine.Rev) Source {
	keys := m.inRange(o)
	if len(keys) == 0 {
		return FromSlice(nil, o.Reverse)
	}
	return &memSource{m: m, o: *o, at: at, keys: keys}
}

// A memSource copies versions out of the memtable in steps, so it holds no lock between calls of
// Next. Each step covers four times as many keys as the previous one, up to a limit.
type memSource struct {
	m    *Memtable
	o    Query
	at   engine.Rev
	keys []string  // not read yet
	some int       // how many keys the last step has read
	vs   []Version // versions of those keys, in the order of the source
	i    int       // index in vs of the current version
}

const (
	memSourceFirst = 16   // keys in the first step
	memSourceMost  = 1024 // keys in the largest step
)

func (s *memSource) Cur() *Version { return &s.vs[s.i] }
func (s *memSource) Err() error    { return nil }
func (s *memSource) Close()        {}

func (s *memSource) Next() bool {
	for s.i++; s.i >= len(s.vs); s.i = 0 {
		if len(s.keys) == 0 {
			return false
		}
		s.some = min(max(4*s.some, memSourceFirst), memSourceMost, len(s.keys))
		rest := len(s.keys) - s.some
		if s.o.Reverse {
			s.vs = s.m.collect(s.vs[:0], s.keys[rest:], &s.o, s.at)
			slices.Reverse(s.vs)
			s.keys = s.keys[:rest]
		} else {
			s.vs = s.m.collect(s.vs[:0], s.keys[:s.some], &s.o, s.at)
			s.keys = s.keys[s.some:]
		}
	}
	return true
}

// sort merges the fresh keys into the sorted ones. Usually only a few are fresh, so merging is
// faster than sorting all.
func (m *Memtable) sort() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.fresh) == 0 {
		return
	}
	slices.Sort(m.fresh)
	merged := make([]string, 0, len(m.sorted)+len(m.fresh))
	i := 0
	for _, key := range m.fresh {
		n := sort.SearchStrings(m.sorted[i:], key)
		merged = append(merged, m.sorted[i:i+n]...)
		merged = append(merged, key)
		i += n
	}
	m.sorted = append(merged, m.sorted[i:]...)
	m.fresh = nil
}
