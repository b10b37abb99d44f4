package table

import (
	"bytes"
	"encoding/binary"
	"sort"

	"kvsh/engine"
)

// A Batch holds copies of versions that were read from the log. Call Add for each version, in the
// order of the revisions, and then Sort. From then on, any number of goroutines may read it.
//
// A Batch is several times cheaper to fill than a Memtable or a slice of versions, because it has
// no allocation and no pointer for each version.
type Batch struct{ arena *arena }

// A batch stores its versions as records in an arena (see sorter_arena.go). A record has a key, a
// value, an expiry and a tombstone flag. The other fields of the Version follow it in a trailer, as
// little-endian integers:
//
//	offset  size  field
//	0       8     revision
//	8       8     stamp
//	16      8     origin
//	24      4     size of the value, even if the record leaves the value out
const batchTrailerSize = 28

const batchChunkSize = 64 << 10

// NewBatch returns an empty batch.
func NewBatch() *Batch { return &Batch{newArena(batchChunkSize)} }

// Add adds a copy of v. If the batch will be read only with Query.KeysOnly, v.Value may be nil.
func (b *Batch) Add(v *Version) {
	chunk := b.arena.reserve(v.Key, recordSize(len(v.Key), len(v.Value), v.Expires)+batchTrailerSize)
	data := appendRecord(*chunk, v.Key, v.Value, v.Expires, v.Deleted)
	data = binary.LittleEndian.AppendUint64(data, uint64(v.Rev))
	data = binary.LittleEndian.AppendUint64(data, uint64(v.Stamp))
	data = binary.LittleEndian.AppendUint64(data, v.Origin)
	*chunk = binary.LittleEndian.AppendUint32(data, uint32(v.Size))
}

// Sort sorts the versions as in a table: by key, then newest first.
func (b *Batch) Sort() { b.arena.sortItems(batchTrailerSize) }

// Len returns the number of versions.
func (b *Batch) Len() int { return b.arena.count }

// Key returns the internal key of version i.
func (b *Batch) Key(i int) []byte { return recordKey(b.arena.record(b.arena.items[i])) }

// Load sets v to version i. Its slices point into the batch.
func (b *Batch) Load(i int, v *Version) {
	record := b.arena.record(b.arena.items[i])
	trailer := record[parseRecord(record, v):][:batchTrailerSize]
	v.Rev = engine.Rev(binary.LittleEndian.Uint64(trailer))
	v.Stamp = engine.Stamp(binary.LittleEndian.Uint64(trailer[8:]))
	v.Origin = binary.LittleEndian.Uint64(trailer[16:])
	v.Size = int(binary.LittleEndian.Uint32(trailer[24:]))
}

// search returns the index of the newest version of ikey with a revision of at most at. If there is
// none, it returns the index of the first version of a greater key, or Len.
func (b *Batch) search(ikey []byte, at engine.Rev) int {
	return sort.Search(b.Len(), func(i int) bool {
		if c := bytes.Compare(b.Key(i), ikey); c != 0 {
			return c > 0
		}
		var v Version
		b.Load(i, &v)
		return v.Rev <= at
	})
}

// Get returns the newest version of an internal key with a revision of at most at.
func (b *Batch) Get(ikey []byte, at engine.Rev) (v Version, ok bool) {
	i := b.search(ikey, at)
	if i == b.Len() || !bytes.Equal(b.Key(i), ikey) {
		return Version{}, false
	}
	b.Load(i, &v)
	return v, true
}

// Source returns a source of the versions that o selects and whose revision is at most at.
func (b *Batch) Source(o *Query, at engine.Rev) Source {
	from, to := b.search(o.Lo, Newest), b.Len()
	if o.Hi != nil {
		to = b.search(o.Hi, Newest)
	}
	if from >= to {
		return FromSlice(nil, o.Reverse)
	}

	s := &batchSource{batch: b, match: o.Match, keysOnly: o.KeysOnly, at: at, i: from, stop: to, step: 1}
	if o.Reverse {
		s.i, s.stop, s.step = to-1, from-1, -1
	}
	return s
}

// A batchSource reads the versions from i up to but not including stop, in steps of 1 or -1.
type batchSource struct {
	batch    *Batch
	match    func(userKey []byte) bool // may be nil
	keysOnly bool
	at       engine.Rev

	i, stop, step int
	v             Version
}

func (s *batchSource) Cur() *Version { return &s.v }
func (s *batchSource) Err() error    { return nil }
func (s *batchSource) Close()        {}

func (s *batchSource) Next() bool {
	for s.i != s.stop {
		s.batch.Load(s.i, &s.v)
		s.i += s.step
		if s.v.Rev > s.at {
			continue
		}
		if s.keysOnly {
			s.v.Value = nil
		}
		if s.match == nil || s.match(UserKey(s.v.Key)) {
			return true
		}
	}
	return false
}
