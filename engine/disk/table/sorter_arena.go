package table

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"
)

// An arena is the in-memory buffer of a Sorter or a Batch. It appends records to large chunks,
// where they never move. To sort them, it builds an array of small items that point to the records,
// and sorts the items. Each item has 8 bytes of its key, taken after the prefix that all keys
// share:
//
//	key           shared  arenaItem.prefix
//	user/1234567  user/   "1234567\x00"
//	user/89       user/   "89\x00\x00\x00\x00\x00\x00"
//
// A radix sort orders the items by those bytes, so a record has to be read only to break a tie. If
// the keys were added in strictly ascending order, nothing needs to be sorted.

// This is the format of a record. Integers are little-endian:
//
//	size  field
//	4     length of the key in the low 24 bits; flags in the high bits
//	4     length of the value
//	8     expiry in Unix milliseconds, only with the flag recordExpires
//	n     key
//	-     value
const (
	recordDeleted = 1 << 24
	recordExpires = 1 << 25

	sorterRecordHeaderSize = 8
)

// recordSize returns the length of a record whose key and value have the given lengths.
func recordSize(key, value int, expires int64) int {
	n := sorterRecordHeaderSize + key + value
	if expires != 0 {
		n += 8
	}
	return n
}

// appendRecord appends a record to dst.
func appendRecord(dst, key, value []byte, expires int64, deleted bool) []byte {
	head := uint32(len(key))
	if deleted {
		head |= recordDeleted
	}
	if expires != 0 {
		head |= recordExpires
	}
	dst = binary.LittleEndian.AppendUint32(dst, head)
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(value)))
	if expires != 0 {
		dst = binary.LittleEndian.AppendUint64(dst, uint64(expires))
	}
	dst = append(dst, key...)
	return append(dst, value...)
}

// parseRecord reads the complete record at the start of b and returns its length. The
// slices of v point into b.
func parseRecord(b []byte, v *Version) int {
	head, size := binary.LittleEndian.Uint32(b), int(binary.LittleEndian.Uint32(b[4:]))
	at := sorterRecordHeaderSize
	*v = Version{Deleted: head&recordDeleted != 0, Size: size}
	if head&recordExpires != 0 {
		v.Expires = int64(binary.LittleEndian.Uint64(b[at:]))
		at += 8
	}
	end := at + int(head&(1<<24-1))
	v.Key = b[at:end:end]
	at, end = end, end+size
	if !v.Deleted {
		v.Value = b[at:end:end]
	}
	return end
}

// recordKey returns the key of the record at the start of b.
func recordKey(b []byte) []byte {
	head := binary.LittleEndian.Uint32(b)
	at := sorterRecordHeaderSize
	if head&recordExpires != 0 {
		at += 8
	}
	return b[at : at+int(head&(1<<24-1))]
}

// An arena holds records in memory, one after the other in large chunks. So it grows
// without copying and without an allocation for each record.
type arena struct {
	chunkSize int
	chunks    [][]byte
	spare     [][]byte    // empty chunks to use again
	bytes     int64       // the total capacity of chunks
	count     int         // the number of records
	shared    []byte      // the common prefix of all keys
	last      []byte      // the last key that was added, while sorted is true
	sorted    bool        // the keys were added in strictly ascending order
	items     []arenaItem // set by sortItems
}

// An arenaItem says where a record is. Items are sorted in place of records. An item has the first
// bytes of the key, so that most comparisons need not read the record.
type arenaItem struct {
	prefix     uint64 // the 8 bytes after the common prefix in big-endian order, padded with zeros
	chunk, off uint32
}

const arenaItemSize = 16

// minChunkSize is the size of the first chunk of an arena.
const minChunkSize = 1 << 10

func newArena(chunkSize int) *arena { return &arena{chunkSize: chunkSize, sorted: true} }

// reset empties the arena and keeps its memory for new records.
func (a *arena) reset() {
	spare := a.spare
	for _, c := range a.chunks {
		if cap(c) == a.chunkSize {
			spare = append(spare, c[:0])
		}
	}
	*a = arena{chunkSize: a.chunkSize, spare: spare, chunks: a.chunks[:0], last: a.last[:0], shared: a.shared[:0], sorted: true, items: a.items[:0]}
}

// memory returns how much memory the arena would use with one more record of the given
// size.
func (a *arena) memory(record int) int64 {
	return a.bytes + int64(record) + int64(a.count+1)*arenaItemSize
}

func (a *arena) add(key, value []byte, expires int64, deleted bool) {
	c := a.reserve(key, recordSize(len(key), len(value), expires))
	*c = appendRecord(*c, key, value, expires, deleted)
}

// reserve accounts for a new record with the given key, and returns a chunk with room for size
// bytes. The caller must append the record to that chunk.
func (a *arena) reserve(key []byte, size int) *[]byte {
	if a.count == 0 {
		a.shared = append(a.shared[:0], key...)
	} else {
		if a.sorted && bytes.Compare(key, a.last) <= 0 {
			a.sorted = false
		}
		if !bytes.HasPrefix(key, a.shared) {
			n := 0
			for n < len(key) && key[n] == a.shared[n] {
				n++
			}
			a.shared = a.shared[:n]
		}
	}
	if a.sorted {
		a.last = append(a.last[:0], key...)
	}
	a.count++
	return a.room(size)
}

// room returns the last chunk if it has room for n more bytes, and otherwise adds a chunk. A record
// that is larger than chunkSize gets a chunk of its own.
func (a *arena) room(n int) *[]byte {
	if i := len(a.chunks) - 1; i >= 0 && cap(a.chunks[i])-len(a.chunks[i]) >= n {
		return &a.chunks[i]
	}

	var c []byte
	switch last := len(a.spare) - 1; {
	case n > a.chunkSize:
		c = make([]byte, 0, n)
	case last >= 0:
		c, a.spare = a.spare[last], a.spare[:last]
	default:
		// Until chunks reach their full size, each doubles the arena, so a few records cost little.
		c = make([]byte, 0, min(max(n, int(a.bytes), minChunkSize), a.chunkSize))
	}
	a.bytes += int64(cap(c))
	a.chunks = append(a.chunks, c)
	return &a.chunks[len(a.chunks)-1]
}

// record returns the bytes from the start of a record to the end of its chunk.
func (a *arena) record(it arenaItem) []byte { return a.chunks[it.chunk][it.off:] }

// source sorts the arena and yields each key once, with the record that was added last.
// The slices are valid until the next reset.
func (a *arena) source() Source {
	if !a.sorted {
		a.sortItems(0)
	}
	return &arenaSource{a: a}
}

// sortItems sets a.items to the records in order. Each record is followed by trailerSize bytes.
func (a *arena) sortItems(trailerSize int) {
	a.items = slices.Grow(a.items[:0], a.count)
	skip := len(a.shared)
	for i, c := range a.chunks {
		var v Version
		for off := 0; off < len(c); {
			n := parseRecord(c[off:], &v)
			a.items = append(a.items, arenaItem{prefix: keyPrefix(v.Key[skip:]), chunk: uint32(i), off: uint32(off)})
			off += n + trailerSize
		}
	}
	if !a.sorted {
		a.sort(a.items, 56) // start with the most significant byte of the prefix
	}
}

// sort sorts items by key with an in-place radix sort (American flag sort; McIlroy et al.,
// "Engineering Radix Sort", 1993). It distributes the items into 256 buckets by the byte
// prefix>>shift, and then sorts each bucket by the next byte. It falls back on comparisons if there
// are few items, or if the prefix is used up.
func (a *arena) sort(items []arenaItem, shift int) {
	const few = 64
	if len(items) < few || shift < 0 {
		slices.SortFunc(items, a.compare)
		return
	}

	// Count the items for each byte. Bucket b is then items[next[b]:end[b]].
	var next, end [256]int
	for i := range items {
		end[byte(items[i].prefix>>shift)]++
	}
	n := 0
	for b := range end {
		next[b], n = n, n+end[b]
		end[b] = n
	}

	// Fill one bucket after the other. An item that belongs elsewhere is swapped into its own
	// bucket, and the displaced item is placed in the same way, until one belongs in bucket b.
	for b := range end {
		for ; next[b] < end[b]; next[b]++ {
			it := items[next[b]]
			for to := int(byte(it.prefix >> shift)); to != b; to = int(byte(it.prefix >> shift)) {
				it, items[next[to]] = items[next[to]], it
				next[to]++
			}
			items[next[b]] = it
		}
	}

	n = 0
	for _, end := range end {
		a.sort(items[n:end], shift-8)
		n = end
	}
}

// keyPrefix returns the first 8 bytes of b as a number that sorts in the same order.
func keyPrefix(b []byte) uint64 {
	if len(b) >= 8 {
		return binary.BigEndian.Uint64(b)
	}
	var p [8]byte
	copy(p[:], b)
	return binary.BigEndian.Uint64(p[:])
}

// compare orders items by key. For the same key, the later record comes first.
func (a *arena) compare(x, y arenaItem) int {
	if x.prefix != y.prefix {
		return cmp.Compare(x.prefix, y.prefix)
	}
	if c := bytes.Compare(recordKey(a.record(x)), recordKey(a.record(y))); c != 0 {
		return c
	}
	if x.chunk != y.chunk {
		return cmp.Compare(y.chunk, x.chunk)
	}
	return cmp.Compare(y.off, x.off)
}

// An arenaSource reads the records through the sorted items. If they were added in order, there are
// no items, and it reads the chunks directly (nextSorted).
type arenaSource struct {
	a     *arena
	i     int // the index of the next item, or in nextSorted of the current chunk
	off   int // in nextSorted, the offset of the next record in the chunk
	v     Version
	begun bool // v is set

	touched byte // stops the compiler from removing the reads in touch
}

func (s *arenaSource) Cur() *Version { return &s.v }
func (s *arenaSource) Err() error    { return nil }
func (s *arenaSource) Close()        {}

func (s *arenaSource) Next() bool {
	if s.a.sorted {
		return s.nextSorted()
	}
	for s.i < len(s.a.items) {
		if s.i%touchAhead == 0 {
			s.touch()
		}
		b := s.a.record(s.a.items[s.i])
		s.i++
		if s.begun && bytes.Equal(recordKey(b), s.v.Key) {
			continue // an earlier record of the same key
		}
		s.begun = true
		parseRecord(b, &s.v)
		return true
	}
	return false
}

// touchAhead is how many records touch loads into the cache.
const touchAhead = 16

// touch prefetches the next records, by reading one byte from each of their first three cache
// lines. After sorting, neighbouring records are far apart in memory. If each were read only when
// it is needed, the processor would wait for each one. Here it loads many at the same time. This
// saves a third of the time of a random import.
func (s *arenaSource) touch() {
	const line = 64
	sum := byte(0)
	for _, it := range s.a.items[s.i:min(s.i+touchAhead, len(s.a.items))] {
		b := s.a.record(it)
		sum += b[0]
		for at := line; at < min(len(b), 3*line); at += line {
			sum += b[at]
		}
	}
	s.touched += sum
}

func (s *arenaSource) nextSorted() bool {
	for s.i < len(s.a.chunks) {
		if c := s.a.chunks[s.i]; s.off < len(c) {
			s.off += parseRecord(c[s.off:], &s.v)
			return true
		}
		s.i, s.off = s.i+1, 0
	}
	return false
}
