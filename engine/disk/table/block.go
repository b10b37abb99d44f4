package table

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"sort"

	"kvsh/engine"
)

// A block holds consecutive versions of a table in two byte sequences, called runs. The key run has
// their keys and metadata, and the value run has their values. A scan that needs no values reads
// key runs only.
//
// The value run is the values, one after the other. The key run has seven columns, with one number
// per version in each, and then the keys. All integers are little-endian:
//
//	size   field
//	4      number n of versions, at least 1
//	7×13   for each column: base u64, slope i32, width u8
//	7×n×w  for each column: n deltas of its width w, which is 0, 1, 2, 4 or 8
//	-      the internal keys, one after the other, to the end of the run
//
// Number i of a column is base + slope×i + delta i, modulo 2^64. So any number can be read without
// the others, and a column takes no space per version if it is constant or grows evenly:
//
//	numbers    base  slope  width  deltas
//	7, 7, 7    7     0      0      none
//	5, 10, 15  5     5      0      none (the ends of three keys of 5 bytes)
//	7, 9, 8    7     0      1      0, 2, 1
//
// These are the columns, in the order of the file.
const (
	colKeyEnd    = iota // end of the key, counted from the start of the first key
	colRev              // Version.Rev
	colStamp            // Version.Stamp
	colOrigin           // Version.Origin
	colExpires          // expiry in Unix milliseconds; 0 means never
	colDeleted          // 1 for a tombstone, else 0
	colValueEnd         // end of the value in the value run
	blockColumns        // the number of columns
)

const (
	columnHeaderSize = 13
	keyRunHeaderSize = 4 + blockColumns*columnHeaderSize

	// maxRunSize is the limit on the size of a run in bytes, before compression. It leaves room for
	// a block with a value of engine.MaxValueSize.
	maxRunSize = engine.MaxValueSize + 4<<20
)

// A codec says how a run is stored. The index of the table has the codec of each run.
const (
	codecNone    = 0 // not compressed
	codecDeflate = 1 // DEFLATE (RFC 1951); only used if it makes the run shorter
)

// A blockBuilder collects the versions of one block.
type blockBuilder struct {
	cols   [blockColumns][]uint64
	keys   []byte
	values []byte
}

func (b *blockBuilder) len() int { return len(b.cols[colRev]) }

// weight returns the bytes of the keys and values, plus VersionWeight for each version. A Writer
// compares it with the block size to decide where a block ends.
func (b *blockBuilder) weight() int { return len(b.keys) + len(b.values) + VersionWeight*b.len() }

// VersionWeight is how many bytes a version counts in addition to its key and value. It limits
// the number of versions with short keys in a block.
const VersionWeight = 8

func (b *blockBuilder) add(v *Version) {
	b.keys = append(b.keys, v.Key...)
	b.values = append(b.values, v.Value...)
	deleted := uint64(0)
	if v.Deleted {
		deleted = 1
	}
	b.put(colKeyEnd, uint64(len(b.keys)))
	b.put(colRev, uint64(v.Rev))
	b.put(colStamp, uint64(v.Stamp))
	b.put(colOrigin, v.Origin)
	b.put(colExpires, uint64(v.Expires))
	b.put(colDeleted, deleted)
	b.put(colValueEnd, uint64(len(b.values)))
}

func (b *blockBuilder) put(col int, x uint64) { b.cols[col] = append(b.cols[col], x) }

func (b *blockBuilder) reset() {
	for i := range b.cols {
		b.cols[i] = b.cols[i][:0]
	}
	b.keys, b.values = shrink(b.keys), shrink(b.values)
}

// shrink empties a buffer for reuse. It returns nil if a huge value has made the buffer large, so
// that the memory can be freed.
func shrink(b []byte) []byte {
	if cap(b) > 1<<20 {
		return nil
	}
	return b[:0]
}

// appendKeyRun appends the key run of the block to dst.
func (b *blockBuilder) appendKeyRun(dst []byte) []byte {
	dst = binary.LittleEndian.AppendUint32(dst, uint32(b.len()))
	var plans [blockColumns]columnPlan
	for i, col := range b.cols {
		p := planColumn(col)
		plans[i] = p
		dst = binary.LittleEndian.AppendUint64(dst, p.base)
		dst = binary.LittleEndian.AppendUint32(dst, uint32(int32(p.slope)))
		dst = append(dst, p.width)
	}
	for i, col := range b.cols {
		dst = plans[i].appendDeltas(dst, col)
	}
	return append(dst, b.keys...)
}

// keyRunSize returns the number of bytes that appendKeyRun would append.
func (b *blockBuilder) keyRunSize() int {
	size := keyRunHeaderSize + len(b.keys)
	for _, col := range b.cols {
		size += len(col) * int(planColumn(col).width)
	}
	return size
}

// A columnPlan says how to encode a column.
type columnPlan struct {
	base  uint64
	slope int64 // within int32
	width uint8
}

// planColumn chooses the encoding with the narrower deltas: without a slope, or with the slope of
// the line from the first to the last number. col must not be empty.
func planColumn(col []uint64) columnPlan {
	lo, hi := col[0], col[0]
	for _, x := range col {
		lo, hi = min(lo, x), max(hi, x)
	}
	flat := columnPlan{base: lo, width: widthOf(hi - lo)}
	if flat.width == 0 {
		return flat
	}

	slope := int64(col[len(col)-1]-col[0]) / int64(len(col)-1)
	if slope == 0 || slope != int64(int32(slope)) {
		return flat
	}

	// Find how far the numbers lie below and above the line. The base is then lowered so that no
	// delta is negative. These sums may overflow. Reading overflows in the same way, so base +
	// slope×i + delta always gives the original number.
	var least, most int64
	for i, x := range col {
		d := int64(x - col[0] - uint64(slope)*uint64(i))
		least, most = min(least, d), max(most, d)
	}
	sloped := columnPlan{base: col[0] + uint64(least), slope: slope, width: widthOf(uint64(most - least))}
	if sloped.width < flat.width {
		return sloped
	}
	return flat
}

// widthOf returns the number of bytes that a delta takes.
func widthOf(delta uint64) uint8 {
	switch {
	case delta == 0:
		return 0
	case delta < 1<<8:
		return 1
	case delta < 1<<16:
		return 2
	case delta < 1<<32:
		return 4
	}
	return 8
}

func (p columnPlan) appendDeltas(dst []byte, col []uint64) []byte {
	if p.width == 0 {
		return dst
	}
	for i, x := range col {
		d := x - p.base - uint64(p.slope)*uint64(i)
		switch p.width {
		case 1:
			dst = append(dst, byte(d))
		case 2:
			dst = binary.LittleEndian.AppendUint16(dst, uint16(d))
		case 4:
			dst = binary.LittleEndian.AppendUint32(dst, uint32(d))
		default:
			dst = binary.LittleEndian.AppendUint64(dst, d)
		}
	}
	return dst
}

// A column reads one column of an encoded key run.
type column struct {
	base   uint64
	slope  uint64 // two's complement
	deltas []byte
	width  uint8
}

// at returns number i of the column.
func (c *column) at(i int) uint64 {
	x := c.base + c.slope*uint64(i)
	switch c.width {
	case 0:
	case 1:
		x += uint64(c.deltas[i])
	case 2:
		x += uint64(binary.LittleEndian.Uint16(c.deltas[2*i:]))
	case 4:
		x += uint64(binary.LittleEndian.Uint32(c.deltas[4*i:]))
	default:
		x += binary.LittleEndian.Uint64(c.deltas[8*i:])
	}
	return x
}

// constant reports whether all numbers of the column are equal.
func (c *column) constant() bool { return c.width == 0 && c.slope == 0 }

// A KeyRun reads the keys and metadata of the versions of a block.
type KeyRun struct {
	N    int // number of versions
	cols [blockColumns]column
	keys []byte
}

// parse reads the column headers of raw, which must hold n versions. The KeyRun
// points into raw. Call check before reading any version.
func (r *KeyRun) parse(raw []byte, n int) error {
	if len(raw) < keyRunHeaderSize {
		return errors.New("key run is cut short")
	}
	if n < 1 || int64(binary.LittleEndian.Uint32(raw)) != int64(n) {
		return errors.New("key run and index differ in the number of entries")
	}

	r.N = n
	rest := raw[keyRunHeaderSize:]
	for i := range r.cols {
		h := raw[4+i*columnHeaderSize:][:columnHeaderSize]
		c := &r.cols[i]
		c.base = binary.LittleEndian.Uint64(h)
		c.slope = uint64(int64(int32(binary.LittleEndian.Uint32(h[8:]))))
		c.width = h[12]
		switch c.width {
		case 0, 1, 2, 4, 8:
		default:
			return fmt.Errorf("column of width %d", c.width)
		}

		size := int64(n) * int64(c.width)
		if size > int64(len(rest)) {
			return errors.New("column is cut short")
		}
		c.deltas, rest = rest[:size:size], rest[size:]
	}
	r.keys = rest
	return nil
}

// check verifies that every key lies within the key run, and every value within the
// value run of valuesSize bytes. After that, reading needs no bounds checks.
func (r *KeyRun) check(valuesSize int) error {
	if err := checkEnds(&r.cols[colKeyEnd], r.N, 1, len(r.keys)); err != nil {
		return fmt.Errorf("keys: %w", err)
	}
	if err := checkEnds(&r.cols[colValueEnd], r.N, 0, valuesSize); err != nil {
		return fmt.Errorf("values: %w", err)
	}
	if d := &r.cols[colDeleted]; !d.constant() || d.base > 1 {
		for i := range r.N {
			if d.at(i) > 1 {
				return errors.New("delete mark is neither 0 nor 1")
			}
		}
	}
	return nil
}

// checkEnds verifies a column with the end offsets of n items. Each item must have a length of
// least bytes or more, and the last item must end at size.
func checkEnds(c *column, n, least, size int) error {
	if c.at(n-1) != uint64(size) {
		return errors.New("the last one does not end with the run")
	}

	// A column without deltas needs no loop: the first item has the length base, and all others
	// have the length slope.
	if c.width == 0 && c.base <= uint64(size) && c.slope <= 1<<31 && c.base >= uint64(least) &&
		(c.slope >= uint64(least) || n == 1) {
		return nil
	}

	last := uint64(0)
	for i := range n {
		end := c.at(i)
		if end > uint64(size) || end < last || end-last < uint64(least) {
			return errors.New("the ends are not in order")
		}
		last = end
	}
	return nil
}

// span returns where item i begins and ends. The column must hold end offsets.
func (c *column) span(i int) (from, to uint64) {
	if i > 0 {
		from = c.at(i - 1)
	}
	return from, c.at(i)
}

// Key returns the internal key of version i.
func (r *KeyRun) Key(i int) []byte {
	from, to := r.cols[colKeyEnd].span(i)
	return r.keys[from:to:to]
}

// search returns the index of the newest version of key with a revision of at most at. If there is
// none, it returns the index of the first version of a greater key, or r.N. as supplies the
// revision of versions that are stored without one.
func (r *KeyRun) search(key []byte, at engine.Rev, as Assigned) int {
	lo, hi := 0, r.N
	for lo < hi {
		m := int(uint(lo+hi) / 2)
		if c := bytes.Compare(r.Key(m), key); c < 0 || (c == 0 && as.revOf(r.cols[colRev].at(m)) > at) {
			lo = m + 1
		} else {
			hi = m
		}
	}
	return lo
}

// gallop returns the index of the first of the versions from..to-1 whose key is at least key, or to
// if there is none. It is an exponential search, which is faster than search if the result is close
// to from.
func (r *KeyRun) gallop(key []byte, from, to int) int {
	isReached := func(i int) bool { return bytes.Compare(r.Key(from+i), key) >= 0 }
	stride := 1
	for from+stride <= to && !isReached(stride-1) {
		from += stride
		stride *= 2
	}
	return from + sort.Search(min(stride-1, to-from), isReached)
}

// nextKey skips the versions of key from index from on. It returns the index of the first version
// of another key, or to if there is none before it. from must not be 0.
func (r *KeyRun) nextKey(key []byte, from, to int) int {
	ends := &r.cols[colKeyEnd]
	start := ends.at(from - 1)
	for ; from < to; from++ {
		end := ends.at(from)
		if !bytes.Equal(r.keys[start:end], key) {
			break
		}
		start = end
	}
	return from
}

// match calls ok with the user keys of the versions from..to-1. It appends to hits the
// indexes of the versions for which ok returns true.
func (r *KeyRun) match(from, to int, ok func([]byte) bool, hits []uint32) []uint32 {
	if from >= to {
		return hits
	}

	ends := &r.cols[colKeyEnd]
	start, _ := ends.span(from)
	if ends.width == 0 {
		// The ends of the keys grow evenly, so an addition gives the next one. A search for a
		// suffix spends most of its time in this loop.
		end := ends.at(from)
		for i := from; i < to; i++ {
			if ok(UserKey(r.keys[start:end:end])) {
				hits = append(hits, uint32(i))
			}
			start, end = end, end+ends.slope
		}
		return hits
	}

	for i := from; i < to; i++ {
		end := ends.at(i)
		if ok(UserKey(r.keys[start:end:end])) {
			hits = append(hits, uint32(i))
		}
		start = end
	}
	return hits
}

// load sets v to version i, without its value. It returns where the value begins and ends in
// the value run.
func (r *KeyRun) load(i int, as Assigned, v *Version) (from, to uint64) {
	from, to = r.cols[colValueEnd].span(i)
	// Set the fields one by one: a composite literal would be built elsewhere and then copied.
	v.Key, v.Value, v.Size = r.Key(i), nil, int(to-from)
	v.Rev, v.Stamp = engine.Rev(r.cols[colRev].at(i)), engine.Stamp(r.cols[colStamp].at(i))
	v.Origin = r.cols[colOrigin].at(i)
	v.Expires, v.Deleted = int64(r.cols[colExpires].at(i)), r.cols[colDeleted].at(i) != 0
	as.apply(v)
	return from, to
}
