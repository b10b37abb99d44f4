package table

import (
	"bytes"
	"hash/maphash"
)

// A WriteBuffer holds the last write of each key in a transaction. It has no allocation and no
// pointer for each key, so a million writes cost the garbage collector next to nothing. The zero
// value is empty, and so is a nil pointer, which cannot be added to. Use it from one goroutine.
type WriteBuffer struct {
	// records has the writes in the order of Put, including some that have been replaced since.
	records arena

	// index finds the last record of a key by the key's hash. If another key has taken that number,
	// the key gets the next free one (linear probing).
	index map[uint32]recordAt

	liveBytes int // the size of the records in index
}

// A recordAt is the position of a record in an arena.
type recordAt struct{ chunk, off uint32 }

// maxWriteChunk is the size up to which the chunks of a WriteBuffer grow. They begin small, because
// most transactions have one write.
const maxWriteChunk = 64 << 10

var keySeed = maphash.MakeSeed()

// Len returns the number of keys.
func (b *WriteBuffer) Len() int {
	if b == nil {
		return 0
	}
	return len(b.index)
}

// Get sets v to the last write of an internal key, if there is one. The slices of v never change.
func (b *WriteBuffer) Get(ikey []byte, v *Version) bool {
	if b.Len() == 0 {
		return false
	}
	_, record := b.find(ikey)
	if record != nil {
		parseRecord(record, v)
	}
	return record != nil
}

// find returns the number that a key has or would get in the index, and its record or nil.
func (b *WriteBuffer) find(ikey []byte) (number uint32, record []byte) {
	for number = uint32(maphash.Bytes(keySeed, ikey)); ; number++ {
		at, ok := b.index[number]
		if !ok {
			return number, nil
		}
		record = b.records.chunks[at.chunk][at.off:]
		if bytes.Equal(recordKey(record), ikey) {
			return number, record
		}
	}
}

// Put replaces any earlier write of v.Key with a copy of the key, value, expiry and tombstone flag.
func (b *WriteBuffer) Put(v *Version) {
	if b.index == nil {
		b.index, b.records.sorted = map[uint32]recordAt{}, true
	}
	number, old := b.find(v.Key)
	if old != nil {
		b.liveBytes -= parseRecord(old, new(Version))
	}

	size := recordSize(len(v.Key), len(v.Value), v.Expires)
	b.records.chunkSize = int(min(b.records.bytes, maxWriteChunk))
	b.records.add(v.Key, v.Value, v.Expires, v.Deleted)
	last := len(b.records.chunks) - 1
	b.index[number] = recordAt{uint32(last), uint32(len(b.records.chunks[last]) - size)}
	b.liveBytes += size

	// Without replaced records, the chunks are at least about half full.
	isMostlyReplaced := b.records.bytes > 3*int64(b.liveBytes)+4*maxWriteChunk
	if old != nil && isMostlyReplaced {
		b.dropReplaced()
	}
}

// dropReplaced moves the last write of each key to new memory.
func (b *WriteBuffer) dropReplaced() {
	old := *b
	*b = WriteBuffer{}
	for writes := old.Source(); writes.Next(); {
		b.Put(writes.Cur())
	}
}

// Reset empties the buffer. That is cheaper than making a new one.
func (b *WriteBuffer) Reset() {
	clear(b.index)
	b.liveBytes = 0
	b.records.chunkSize = 0 // No chunk is reused, because Get has handed out slices of them.
	b.records.reset()
}

// Source yields the last write of each key, in key order and without a revision. It cannot fail,
// need not be closed, and is valid until the next call of Put or Source.
func (b *WriteBuffer) Source() Source {
	if b.Len() == 0 {
		return FromSlice(nil, false)
	}
	return b.records.source()
}
