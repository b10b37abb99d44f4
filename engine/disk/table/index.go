package table

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"runtime/debug"
	"sync/atomic"

	"kvsh/engine"
)

// The index of a table has two levels (table.go has the byte layout). The top index has an entry
// for each page of the index, and a page has an entry for each of its blocks. A block consists of a
// key run and a value run (see block.go).
//
// Each entry has a bound: a key and a revision that separate its block or page from the next one.
// The versions of a block sort at or before its bound, and all later versions sort after it. So a
// lookup is a binary search on each level, for the first bound that does not sort before its
// target.
//
// The top index is verified when the table is opened. Pages and runs are verified when they are
// first read. A bit in the Table then marks them as trusted, and later reads skip the checks.

// A boundList reads the top index or a page of the index without copying it. Both consist of a
// count n, then n entries of a fixed size, and then the keys of their bounds.
type boundList struct {
	n       int
	entries []byte
	size    int    // the size of an entry
	at      int    // the offset of the bound in an entry: revision u64, end of its key u32
	keys    []byte // the keys of the bounds, and the bytes after them
}

// parse reads the list from raw and checks that the keys of all bounds are inside raw. size and at
// are as in boundList.
func (l *boundList) parse(raw []byte, size, at int) error {
	if err := l.trust(raw, size, at); err != nil {
		return err
	}
	last := uint32(0)
	for i := range l.n {
		end := l.keyEnd(i)
		if end < last || int64(end) > int64(len(l.keys)) {
			return errors.New("a bound is outside of the list")
		}
		last = end
	}
	return nil
}

// trust is like parse but does not check the bounds. Call it only if parse has accepted raw before.
func (l *boundList) trust(raw []byte, size, at int) error {
	if len(raw) < countSize {
		return errors.New("cut short")
	}
	n := int64(binary.LittleEndian.Uint32(raw))
	raw = raw[countSize:]
	if n*int64(size) > int64(len(raw)) {
		return errors.New("cut short")
	}
	*l = boundList{n: int(n), entries: raw[:n*int64(size)], keys: raw[n*int64(size):], size: size, at: at}
	return nil
}

func (l *boundList) entry(i int) []byte { return l.entries[i*l.size:][:l.size] }

func (l *boundList) keyEnd(i int) uint32 {
	return binary.LittleEndian.Uint32(l.entries[i*l.size+l.at+boundKeyEndAt:])
}

// end returns the total length of the keys of the bounds.
func (l *boundList) end() int {
	if l.n == 0 {
		return 0
	}
	return int(l.keyEnd(l.n - 1))
}

// bound returns the bound of entry i, with the revision as stored.
func (l *boundList) bound(i int) (key []byte, rev uint64) {
	from := uint32(0)
	if i > 0 {
		from = l.keyEnd(i - 1)
	}
	return l.keys[from:l.keyEnd(i)], binary.LittleEndian.Uint64(l.entry(i)[l.at:])
}

// search returns the index of the first entry whose bound does not sort before key at revision at,
// or n if there is none. For equal keys, a higher revision sorts first.
func (l *boundList) search(key []byte, at engine.Rev) int {
	lo, hi := 0, l.n
	for lo < hi {
		m := int(uint(lo+hi) / 2)
		bound, rev := l.bound(m)
		if c := bytes.Compare(bound, key); c < 0 || (c == 0 && engine.Rev(rev) > at) {
			lo = m + 1
		} else {
			hi = m
		}
	}
	return lo
}

// A pageEntry describes a page of the index in the top index.
type pageEntry struct {
	off        int64
	size       int
	crc        uint32
	firstBlock uint64 // the number of blocks in all earlier pages
}

func (t *Table) pageEntry(i int) pageEntry {
	b, le := t.top.entry(i), binary.LittleEndian
	// If the offset does not fit into an int64, it is negative here, and readTop reports damage.
	return pageEntry{
		off:        int64(le.Uint64(b)),
		size:       int(le.Uint32(b[pageLengthAt:])),
		crc:        le.Uint32(b[pageSumAt:]),
		firstBlock: le.Uint64(b[pageBlocksAt:]),
	}
}

// blocksBefore returns the number of blocks before page i. If there is no page i, it
// returns the number of all blocks.
func (t *Table) blocksBefore(i int) uint64 {
	if i == t.top.n {
		return t.Info.blocks
	}
	return t.pageEntry(i).firstBlock
}

// A blockEntry describes a block in its page of the index.
type blockEntry struct {
	no           uint64 // number of the block in the table
	n            uint32 // number of versions in the block
	reserved     uint16 // must be 0
	keys, values runEntry
}

// A runEntry describes one run of a block.
type runEntry struct {
	off            int64
	size, raw, crc uint32 // stored length, decompressed length, and checksum of the stored bytes
	codec          uint8
}

func (e *runEntry) end() int64 { return e.off + int64(e.size) }

// An indexPage reads a page of the index without copying it.
type indexPage struct {
	boundList
	off   int64  // position in the file
	first uint64 // number of its first block in the table
}

func (p *indexPage) block(i int) blockEntry {
	b, le := p.entry(i), binary.LittleEndian
	e := blockEntry{no: p.first + uint64(i), n: le.Uint32(b[blockVersionsAt:]), reserved: le.Uint16(b[blockZerosAt:])}
	e.keys = runEntry{
		off:   int64(le.Uint64(b)),
		size:  le.Uint32(b[blockKeyStoredAt:]),
		raw:   le.Uint32(b[blockKeyLengthAt:]),
		crc:   le.Uint32(b[blockKeySumAt:]),
		codec: b[blockKeyCodecAt],
	}
	e.values = runEntry{
		off:   e.keys.end(),
		size:  le.Uint32(b[blockValStoredAt:]),
		raw:   le.Uint32(b[blockValLengthAt:]),
		crc:   le.Uint32(b[blockValSumAt:]),
		codec: b[blockValCodecAt],
	}
	return e
}

// page reads page i of the index into p. It verifies the page the first time.
func (t *Table) page(i int, p *indexPage) error {
	if !hasBit(t.pageOK, uint64(i)) {
		if err := t.checkPage(i, p); err != nil {
			return err
		}
		setBit(t.pageOK, uint64(i))
		return nil
	}
	d := t.pageEntry(i)
	p.off, p.first = d.off, d.firstBlock
	return p.trust(t.bytesAt(d.off, int64(d.size)), blockEntrySize, blockBoundAt)
}

// checkPage verifies page i of the index and reads it into p.
func (t *Table) checkPage(i int, p *indexPage) (err error) {
	defer CatchFault(&err, debug.SetPanicOnFault(true))
	d := t.pageEntry(i)
	raw := t.bytesAt(d.off, int64(d.size))
	p.off, p.first = d.off, d.firstBlock
	if crc32.ChecksumIEEE(raw) != d.crc {
		return t.Corrupt(d.off, "checksum mismatch in an index page")
	}

	if err := p.parse(raw, blockEntrySize, blockBoundAt); err != nil {
		return t.Corrupt(d.off, "index page: "+err.Error())
	}
	if p.end() != len(p.keys) {
		return t.Corrupt(d.off, "index page: bytes left over")
	}
	if uint64(p.n) != t.blocksBefore(i+1)-d.firstBlock {
		return t.Corrupt(d.off, "index page: wrong number of blocks")
	}
	bound, rev := p.bound(p.n - 1)
	if top, topRev := t.top.bound(i); !bytes.Equal(top, bound) || topRev != rev {
		return t.Corrupt(d.off, "index page: the top index has another bound")
	}

	// The blocks must exactly fill the space between the previous page, or the header, and this
	// page.
	end := int64(tableHeaderSize)
	if i > 0 {
		before := t.pageEntry(i - 1)
		end = before.off + int64(before.size)
	}
	for b := range p.n {
		e := p.block(b)
		switch {
		case e.keys.off != end:
			return t.Corrupt(d.off, "index page: the blocks do not follow each other")
		case e.keys.raw > maxRunSize || e.values.raw > maxRunSize || e.n == 0:
			return t.Corrupt(d.off, "index page: a block has an impossible size")
		case e.keys.codec > codecDeflate || e.values.codec > codecDeflate || e.reserved != 0:
			return t.Corrupt(d.off, "index page: unknown codec")
		case e.keys.codec == codecNone && e.keys.size != e.keys.raw, e.values.codec == codecNone && e.values.size != e.values.raw:
			return t.Corrupt(d.off, "index page: an uncompressed run has two different lengths")
		}
		if end = e.values.end(); end > d.off {
			return t.Corrupt(d.off, "index page: a block is in the wrong place")
		}
	}
	if end != d.off {
		return t.Corrupt(d.off, "index page: the blocks do not end where the page begins")
	}
	return nil
}

// keyRun makes r read the key run of a block. It verifies the run the first time.
func (t *Table) keyRun(e *blockEntry, r *KeyRun) error {
	trusted := hasBit(t.keysOK, e.no)
	raw, err := t.readRun(e.keys, trusted, &t.lastKeys)
	if err == nil {
		err = t.parseKeyRun(e, raw, r, trusted)
	}
	if err == nil && !trusted {
		setBit(t.keysOK, e.no)
	}
	return err
}

// parseKeyRun makes r read the decompressed key run of a block. It verifies the structure of the run unless trusted is set.
func (t *Table) parseKeyRun(e *blockEntry, raw []byte, r *KeyRun, trusted bool) error {
	err := r.parse(raw, int(e.n))
	if err == nil && !trusted {
		err = r.check(int(e.values.raw))
	}
	if err != nil {
		return t.Corrupt(e.keys.off, err.Error())
	}
	return nil
}

// valueRun reads the value run of a block. It verifies the run the first time.
func (t *Table) valueRun(e *blockEntry) ([]byte, error) {
	trusted := hasBit(t.valuesOK, e.no)
	raw, err := t.readRun(e.values, trusted, &t.lastValues)
	if err == nil && !trusted {
		setBit(t.valuesOK, e.no)
	}
	return raw, err
}

// An inflatedRun is a compressed run in decompressed form. A table caches the last key run and the last value run that it
// inflated, because undo, diff and import look keys up in ascending order. Snapshots are compressed, and so are the tables
// of databases that older releases restored.
type inflatedRun struct {
	off  int64 // the offset of the compressed run in the file
	data []byte
}

// maxCachedRun is the size in bytes of the largest inflatedRun that is cached.
const maxCachedRun = 1 << 20

// readRun returns the decompressed bytes of a run, which must not be modified. It verifies the
// checksum unless trusted is set. last is the cache to use: t.lastKeys or t.lastValues.
func (t *Table) readRun(e runEntry, trusted bool, last *atomic.Pointer[inflatedRun]) ([]byte, error) {
	data := t.bytesAt(e.off, int64(e.size))
	if !trusted {
		if err := t.checkRun(&e, data); err != nil {
			return nil, err
		}
	}
	if e.codec == codecNone {
		return data, nil
	}

	cached := last.Load()
	if trusted && cached != nil && cached.off == e.off {
		return cached.data, nil
	}
	out := make([]byte, e.raw)
	if err := decompressRun(out, data); err != nil {
		return nil, t.Corrupt(e.off, err.Error())
	}
	if len(out) <= maxCachedRun {
		last.Store(&inflatedRun{e.off, out})
	}
	return out, nil
}

// checkRun verifies the checksum of data, the stored bytes of a run.
func (t *Table) checkRun(e *runEntry, data []byte) (err error) {
	defer CatchFault(&err, debug.SetPanicOnFault(true))
	if crc32.ChecksumIEEE(data) != e.crc {
		return t.Corrupt(e.off, "checksum mismatch in a block")
	}
	return nil
}
