package table

import (
	"context"
	"hash/maphash"
)

// A write to a new key looks in every table for a value to replace, and finds none. Table files
// have no filter that could answer that. So a Table builds a Bloom filter in memory once its
// misses have taken about as long as reading all its keys would. A command that looks up only a few
// keys never pays for one.

const (
	keysPerMiss = 16   // a miss in Get takes as long as adding about this many keys to a filter
	minMisses   = 1024 // fewer misses take no time that anyone could notice
	keysPerWord = 4    // 16 bits for each key, which lets about 1% of the other keys pass
)

// A bloomFilter is a set of keys with false positives. A key sets three bits of one word, so that a
// test costs one cache miss (Putze et al., "Cache-, Hash- and Space-Efficient Bloom Filters", 2007).
type bloomFilter []uint64

// bitsOf returns the word of a key, and its bits in that word.
func (f bloomFilter) bitsOf(ikey []byte) (word *uint64, bits uint64) {
	h := maphash.Bytes(keySeed, ikey)
	return &f[(h>>18)%uint64(len(f))], 1<<(h&63) | 1<<(h>>6&63) | 1<<(h>>12&63)
}

// lacks reports whether the table is known to have no version of a key.
func (t *Table) lacks(ikey []byte) bool {
	filter := t.filter.Load()
	if filter == nil {
		return false
	}
	word, bits := filter.bitsOf(ikey)
	return *word&bits != bits
}

// countMiss records that Get has found nothing, and builds the filter when it is due. A table whose
// keys cannot all be read gets no filter, so Get still reports the damage.
func (t *Table) countMiss() {
	if t.misses.Add(1) != max(t.Info.Entries/keysPerMiss, minMisses) {
		return
	}
	filter := make(bloomFilter, t.Info.Entries/keysPerWord+1)
	err := Each(context.Background(), t.Iter(Query{KeysOnly: true}), func(v *Version) error {
		word, bits := filter.bitsOf(v.Key)
		*word |= bits
		return nil
	})
	if err == nil {
		t.filter.Store(&filter)
	}
}
