package table

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"runtime"
	"runtime/debug"

	"kvsh/engine"
)

// This file salvages the end of a truncated table. A page of the index follows the blocks that it
// describes (see table.go), so a truncated table ends with blocks that no page lists:
//
//	header | block block block | page | block block blo
//	         read by Each               read by EachUnverified
//
// A block is a key run followed by a value run (see block.go). The key run gives the uncompressed
// length of both, but only the missing page had their checksums and said whether they are
// compressed. These rules stand in for the page:
//
//   - Blocks are followed one by one from the end of the last page, and never searched for. So a
//     value that holds a table cannot pass for a block.
//   - A block must have valid keys in the right order. Reading ends at the first block that does
//     not.
//   - A value run must end where another block or the page begins. That also shows whether it is
//     compressed. valuesAt has the exceptions.
//   - A value is left out if a sector of its stored bytes is all zeros, because that is how a hole
//     in a copy of the file looks.
//
// No rule notices a changed byte in a value.

const (
	sectorSize = 512

	// No Writer exceeds these limits. It ends a block at the latest when its weight reaches
	// minBlockKeys*maxIKeySize, and a column of a key run takes at most 8 bytes per version.
	maxBlockVersions = minBlockKeys * maxIKeySize / VersionWeight
	maxKeyRunSize    = keyRunHeaderSize + maxBlockVersions*blockColumns*8 + minBlockKeys*maxIKeySize
)

// EachUnverified calls f with the versions in the blocks that follow the last page of the index. No
// checksum confirms these versions. It must be called after Each has succeeded, and updates Read
// and Lost. It does nothing if the table still has its footer.
func (t *Damaged) EachUnverified(ctx context.Context, f func(*Version) error) (err error) {
	defer CatchFault(&err, debug.SetPanicOnFault(true))
	if t.hasTopIndex || len(t.Data) <= tableHeaderSize || t.hasFooter() {
		return nil
	}

	// Each has reported everything after the last page as one lost span. Take that span back, and
	// report only what cannot be read at the end.
	start := int(t.Lost[len(t.Lost)-1].Offset)
	r := t.followBlocksFrom(start)
	t.Lost = t.Lost[:len(t.Lost)-1]
	for ctx.Err() == nil {
		b, ok := r.next()
		if !ok {
			break
		}
		if err := t.unverifiedBlock(&b, f); err != nil {
			return err
		}
	}
	t.Lost = append(t.Lost, t.openSpanAt(int64(r.off)))
	return ctx.Err()
}

// followBlocksFrom returns a reader of the blocks from offset start on. It reads up to the first
// unreadable sector, and ignores trailing zeros, because they were probably never written.
func (t *Damaged) followBlocksFrom(start int) blockFollower {
	end, _ := t.readableEnd(start, len(t.Data))
	written := bytes.TrimRight(t.Data[start:end], "\x00")
	return blockFollower{
		data:            t.Data[:start+len(written)],
		start:           start,
		as:              t.as,
		mayBeCompressed: t.MayBeSnapshot(),
		off:             start,
		last:            Version{Key: t.search.lastKey, Rev: t.search.lastRev},
	}
}

// unverifiedBlock calls f with the versions of a block whose values are complete. If a value may
// overlap a sector of zeros, its version is added to t.Lost instead.
func (t *Damaged) unverifiedBlock(b *followedBlock, f func(*Version) error) error {
	values := &b.values
	hole := Span{Lo: t.search.lastKey, Offset: int64(values.off)}
	hasHole := t.touchesZeroSector(values.off, values.end)
	for i := range b.keys.N {
		var v Version
		from, to := b.keys.load(i, t.as, &v)
		if to > uint64(len(values.raw)) {
			break // the file ends before the end of this value
		}
		t.advanceSearch(&v)

		// In a compressed run, a hole may have affected any value.
		mayBeInHole := hasHole && v.Size > 0
		if mayBeInHole && (values.isCompressed || t.touchesZeroSector(values.off+int(from), values.off+int(to))) {
			v.Key = t.search.lastKey
			hole.Versions = append(hole.Versions, v)
			continue
		}

		if !v.Deleted {
			v.Value = values.raw[from:to:to]
		}
		t.Read++
		if err := f(&v); err != nil {
			return err
		}
	}

	hole.Entries = int64(len(hole.Versions))
	if hole.Entries > 0 {
		t.Lost = append(t.Lost, hole)
	}
	return nil
}

// readableEnd returns the offset of the first sector from off on that the disk cannot read, or limit if there is none before it.
func (t *Table) readableEnd(off, limit int) (end int, err error) {
	defer CatchFault(&err, debug.SetPanicOnFault(true))
	for end = off; end < limit; {
		next := min(end-end%sectorSize+sectorSize, limit)
		runtime.KeepAlive(bytes.Count(t.Data[end:next], []byte{0})) // This reads the sector.
		end = next
	}
	return end, nil
}

// touchesZeroSector reports whether any of the bytes from..to-1 lie in a sector of zeros.
func (t *Table) touchesZeroSector(from, to int) bool {
	for off := from - from%sectorSize; off < to && off+sectorSize <= len(t.Data); off += sectorSize {
		if bytes.Count(t.Data[off:off+sectorSize], []byte{0}) == sectorSize {
			return true
		}
	}
	return false
}

// hasFooter reports whether the file has its own footer, either before its parity or at its end. A
// footer that the disk cannot read counts as missing.
func (t *Table) hasFooter() (ok bool) {
	var unreadable error
	defer CatchFault(&unreadable, debug.SetPanicOnFault(true))
	if _, ok = t.footerInLastSector(); !ok {
		_, ok = t.footerNearEnd()
	}
	return ok
}

// MayBeSnapshot reports whether the table may be a snapshot, and so may have compressed blocks. It
// returns false only if an intact header shows another kind.
func (t *Damaged) MayBeSnapshot() bool {
	end, _ := t.readableEnd(0, min(tableHeaderSize, len(t.Data)))
	hasHeader := end == tableHeaderSize && isIntactHeader(t.Data)
	return !hasHeader || Kind(binary.LittleEndian.Uint32(t.Data[headerKindAt:])) == KindSnapshot
}

// A blockFollower reads consecutive blocks without their page of the index.
type blockFollower struct {
	data            []byte // the file, without any zeros at its end
	start           int    // the offset of the first block
	as              Assigned
	mayBeCompressed bool

	off    int     // the offset of the next block
	last   Version // the last version of the previous block
	wasRaw bool    // the previous value run was not compressed
}

// A followedBlock is a block that a blockFollower has read. Its last values are missing if the file ends in it.
type followedBlock struct {
	keys   KeyRun
	values followedRun
}

// A followedRun is a run, or the beginning of one.
type followedRun struct {
	raw          []byte
	off, end     int // the range of the stored bytes in the file
	isCompressed bool
}

// next returns the next block. ok is false if there is none that can be read.
func (r *blockFollower) next() (b followedBlock, ok bool) {
	keysEnd, ok := r.keysAt(r.off, &b.keys)
	if !ok || !r.acceptKeys(&b.keys) {
		return b, false
	}
	b.values, ok = r.valuesAt(keysEnd, &b.keys)
	if ok {
		r.off, r.wasRaw = b.values.end, !b.values.isCompressed
	}
	return b, ok
}

// keysAt makes keys read the key run at an offset, and returns where the run ends. It first tries
// the bytes as they are, and then as a compressed run.
func (r *blockFollower) keysAt(off int, keys *KeyRun) (end int, ok bool) {
	if size, ok := keys.parsePrefix(r.data[off:]); ok {
		return off + size, true
	}
	run, err := r.inflate(off, maxKeyRunSize)
	if err != nil {
		return 0, false
	}
	size, ok := keys.parsePrefix(run.raw)
	return run.end, ok && size == len(run.raw)
}

// acceptKeys reports whether a Writer could have written these versions after r.last, which it advances.
func (r *blockFollower) acceptKeys(keys *KeyRun) bool {
	for i := range keys.N {
		var v Version
		keys.load(i, r.as, &v)
		order := bytes.Compare(v.Key, r.last.Key)
		isInOrder := order > 0 || (order == 0 && v.Rev < r.last.Rev)
		if !isInOrder || !isPlausible(&v) {
			return false
		}
		r.last = v
	}
	return true
}

// isPlausible reports whether a database can hold a version, and still has revisions left after it.
func isPlausible(v *Version) bool {
	family, key := SplitKey(v.Key)
	isKeyValid := engine.CheckFamily(string(family)) == nil && engine.CheckKey(string(key)) == nil
	isSizeValid := v.Size <= engine.MaxValueSize && (!v.Deleted || v.Size == 0)
	// A repair continues from the highest revision that it finds, so reject one that is absurdly
	// high.
	isRevValid := v.Rev > 0 && v.Rev < 1<<48
	return isKeyValid && isSizeValid && isRevValid
}

// valuesAt returns the value run at an offset. Nothing says whether the run is compressed, so it
// tries both readings, and prefers the one that ends where the next block or the page begins.
//
// If the file ends or is damaged soon after the run, neither reading ends at such a boundary. The
// bytes alone cannot decide then, because a raw value can look like a compressed run, and a damaged
// compressed run looks like a raw one. So the run is accepted only if it is stored like the
// previous one.
func (r *blockFollower) valuesAt(off int, keys *KeyRun) (run followedRun, ok bool) {
	size := int(keys.cols[colValueEnd].at(keys.N - 1))
	inflated, err := r.inflate(off, size)
	isWholeStream := err == nil && len(inflated.raw) == size
	isTruncatedStream := err == io.ErrUnexpectedEOF

	rawEnd := min(off+size, len(r.data))
	raw := followedRun{raw: r.data[off:rawEnd], off: off, end: rawEnd}

	switch {
	case isWholeStream && r.isBoundary(inflated.end):
		return inflated, true
	case r.isBoundary(raw.end):
		return raw, true
	case isWholeStream:
		return inflated, !r.wasRaw
	case isTruncatedStream:
		return inflated, !r.wasRaw && spansManyValues(keys, inflated.end-inflated.off)
	}

	// The run is raw, or it is compressed and damaged. Accept it only if the end of the file or a
	// truncated block or page follows. Any other bytes are damage, which may have overwritten the
	// end of this run too.
	expectsRaw := r.wasRaw || !r.mayBeCompressed
	return raw, expectsRaw && r.mayBeCutBoundary(raw.end)
}

// spansManyValues guards against mistaking a truncated raw run for a truncated DEFLATE stream of n
// bytes. It reports whether the first n bytes of a raw run would hold so many values that they are
// very unlikely to decode as one stream, either by chance or because the user stores compressed
// values.
func spansManyValues(keys *KeyRun, n int) bool {
	const minBytes, minValues = 256, 16
	values := 0
	for i := range keys.N {
		from, to := keys.cols[colValueEnd].span(i)
		if from < to && to <= uint64(n) {
			values++
		}
	}
	return n >= minBytes && values >= minValues
}

// isBoundary reports whether a block or the page of the index begins at an offset. The page is
// recognized by its first entry, which holds the offset r.start.
func (r *blockFollower) isBoundary(off int) bool {
	rest := r.data[off:]
	if len(rest) >= countSize+8 && binary.LittleEndian.Uint64(rest[countSize:]) == uint64(r.start) {
		return true
	}
	_, ok := r.keysAt(off, new(KeyRun))
	return ok
}

// mayBeCutBoundary is a weaker isBoundary for a block or page that is truncated. It reports whether
// the file ends at an offset, or continues like the beginning of a key run or a page.
func (r *blockFollower) mayBeCutBoundary(off int) bool {
	rest := r.data[off:]
	if len(rest) < countSize || startsWithCount(rest) {
		return true
	}
	_, err := r.inflate(off, maxKeyRunSize)
	return err == io.ErrUnexpectedEOF
}

var errNotCompressed = errors.New("not a compressed run")

// inflate decompresses the run at an offset, which may yield at most limit bytes. If the file ends
// inside the run, inflate returns the beginning of the run and io.ErrUnexpectedEOF. The only other
// error is errNotCompressed.
func (r *blockFollower) inflate(off, limit int) (followedRun, error) {
	if !r.mayBeCompressed {
		return followedRun{}, errNotCompressed
	}

	// The inflater consumes no byte after the end of the stream, so the unread bytes show where the
	// run ends.
	stored := r.data[off:min(off+limit, len(r.data))]
	in := bytes.NewReader(stored)
	raw, err := io.ReadAll(io.LimitReader(newInflater(in), int64(limit)+1))
	used := len(stored) - in.Len()

	// A run is compressed only if that makes it shorter, so a stream of limit bytes is not a run.
	isCorrupt := err != nil && err != io.ErrUnexpectedEOF
	if isCorrupt || len(raw) > limit || used == limit {
		return followedRun{}, errNotCompressed
	}
	return followedRun{raw: raw, off: off, end: off + used, isCompressed: true}, err
}

// startsWithCount reports whether raw begins with a possible number of versions in a block, or of blocks in a page.
func startsWithCount(raw []byte) bool {
	if len(raw) < countSize {
		return false
	}
	n := binary.LittleEndian.Uint32(raw)
	return n > 0 && n <= maxBlockVersions
}

// parsePrefix is parse and check for a key run that other bytes may follow. It returns the size of the run.
func (r *KeyRun) parsePrefix(raw []byte) (size int, ok bool) {
	if !startsWithCount(raw) || r.parse(raw, int(binary.LittleEndian.Uint32(raw))) != nil {
		return 0, false
	}
	keysSize, valuesSize := r.cols[colKeyEnd].at(r.N-1), r.cols[colValueEnd].at(r.N-1)
	if keysSize > uint64(len(r.keys)) || valuesSize > maxRunSize {
		return 0, false
	}
	size = len(raw) - len(r.keys) + int(keysSize)
	r.keys = r.keys[:keysSize]
	return size, r.check(int(valuesSize)) == nil
}
