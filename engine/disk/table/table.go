// Package table writes and reads tables. A table is a file that holds versions of keys, sorted by
// key. The package also sorts, merges and filters versions that are not in a table. Start with
// [Writer] and [Open].
//
// Other programs should not use this package.
package table

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"runtime/debug"
	"sync/atomic"

	"kvsh/engine"
	"kvsh/engine/vfs"
)

// Table format, version 1. A table holds versions sorted by internal key, and for the same key by
// revision, newest first. No two versions have the same key and revision. A table is written once
// and never changed. Integers are little-endian, checksums are CRC-32 (IEEE).
//
//	header, 64 bytes
//	  offset  size  field
//	  0       8     0x89 "KVT" CR LF 0x1A LF: detects a transfer in text mode
//	  8       4     format version, 1
//	  12      4     flags: bit 0, a snapshot with history; bit 1, parity
//	  16      8     table id
//	  24      16    database id
//	  40      8     time of creation, Unix milliseconds
//	  48      4     kind: 1 flush, 2 merge, 3 ingest, 4 snapshot
//	  52      8     copy of the database, in a snapshot; else 0
//	  60      4     checksum of the bytes before
//
//	then, for each page of the index: its blocks, and the page
//	  block   key run, value run; see block.go
//	  page    n u32; n descriptions of a block, 52 bytes each; their n bounds,
//	          as bytes one after the other
//	            0   8  offset of the key run; the value run follows it
//	            8   4  stored length of the key run     12  4  its raw length
//	            16  4  stored length of the value run   20  4  its raw length
//	            24  4  checksum of the stored key run
//	            28  4  checksum of the stored value run
//	            32  4  number of versions, from 1
//	            36  8  revision of the bound
//	            44  4  end of the bound's key, counted from the first bound's
//	            48  1  codec of the key run: 0 none, 1 DEFLATE
//	            49  1  codec of the value run
//	            50  2  zeros
//
//	in a snapshot with history, two sections: see history.go
//
//	top index: n u32; n descriptions of a page, 36 bytes each; their n bounds
//	  0   8  offset of the page
//	  8   4  length of the page             12  4  checksum of the page
//	  16  8  number of blocks before the page's first
//	  24  8  revision of the bound          32  4  end of the bound's key
//
//	properties: see info.go
//
//	footer, 64 bytes
//	  0       8     offset of the end of the footer
//	  8       8     table id
//	  16      8     offset of the top index; the properties follow it
//	  24      8     length of the top index
//	  32      4     checksum of the top index
//	  36      4     length of the properties; the footer follows them
//	  40      4     checksum of the properties
//	  44      4     copy of the checksum in the header
//	  48      4     format version, 1
//	  52      4     checksum of the preceding bytes of the footer
//	  56      8     0x89 "kvt" CR LF 0x1A LF
//
//	in a table with parity: zeros, the parity and more checksums; see parity.go
//
// The bound of a block is a position, given by a key and a revision. No version of the block is
// after it, and every version of later blocks is. If the versions of a key continue in the next
// block, the bound is the last version of this block. Otherwise its revision is 0, and its key
// separates the two blocks and may be shorter than any of their keys. The bound of a page is that
// of its last block.
//
// The parts follow each other without gaps, so checksums cover every byte. A run's checksum is in
// its page, a page's checksum is in the top index, a history section's checksum is in the
// properties, and the remaining checksums are in the footer. If a run is stored with codec 0, its
// raw and its stored length are equal.
//
// If a table is written before its revision is known, all its versions have revision, stamp and
// origin 0. The caller of Open passes the real ones.
const (
	tableVersion    = 1
	tableHeaderSize = 64
	tableFooterSize = 64
	blockEntrySize  = 52
	pageEntrySize   = 36
)

// Magic begins the header of every table, and FootMagic ends its footer.
const (
	Magic     = "\x89KVT\r\n\x1a\n"
	FootMagic = "\x89kvt\r\n\x1a\n"
)

// A Kind says what a table was made from.
type Kind uint32

// The kinds of tables. The numbers are part of the file format.
const (
	KindFlush    Kind = 1 // made from the end of the log
	KindMerge    Kind = 2 // made from other tables
	KindIngest   Kind = 3 // made by a bulk load
	KindSnapshot Kind = 4 // a backup: everything up to one revision
)

// KindOf returns the kind of the table whose file begins with head, without verifying the header.
func KindOf(head []byte) (_ Kind, isTable bool) {
	if !bytes.HasPrefix(head, []byte(Magic)) || len(head) <= headerKindAt {
		return 0, false
	}
	return Kind(head[headerKindAt]), true
}

// Assigned is the revision, stamp and origin of all versions of a table that was written before its
// transaction had a revision. A bulk load does that: it writes its tables first, and then commits
// them. For other tables, Assigned is zero.
type Assigned struct {
	Rev    engine.Rev
	Stamp  engine.Stamp
	Origin uint64
}

// revOf returns the real revision of a version that has the given revision in the file.
func (a Assigned) revOf(stored uint64) engine.Rev {
	if stored == 0 {
		return a.Rev
	}
	return engine.Rev(stored)
}

// apply gives a version that was stored without a revision its real revision, stamp and origin.
func (a Assigned) apply(v *Version) {
	if v.Rev == 0 {
		v.Rev, v.Stamp, v.Origin = a.Rev, a.Stamp, a.Origin
	}
}

// A Table is an open table. Any number of goroutines may call its methods while they hold a
// reference. It still works after its file is deleted.
//
// Opening a table reads its header, its footer, its properties and the top index. Each
// page and run is verified when it is first used, and not again.
type Table struct {
	Name  string   // the name of the table in errors
	as    Assigned // stands in for revisions that are stored as 0
	Data  []byte   // the file, mapped
	unmap func() error
	refs  atomic.Int64

	reader *io.SectionReader // replaces Data in a table that cannot be mapped; see OpenReader

	adviseScan func() // turns on the operating system's read-ahead for Data

	Info    Info
	top     boundList // the top index
	topOff  int64     // offset of the top index
	PropOff int64     // offset of the properties

	footerEnd int64 // the size of the file, unless parity follows the footer

	// Each part of the table has a bit, which is set when the part has been verified.
	pageOK   []atomic.Uint64 // pages of the index
	keysOK   []atomic.Uint64 // key runs, by the number of their block
	valuesOK []atomic.Uint64 // value runs

	lastKeys, lastValues atomic.Pointer[inflatedRun] // the runs that were decompressed last

	misses atomic.Uint64               // how often Get has searched in vain
	filter atomic.Pointer[bloomFilter] // nil until there have been many misses; see bloom.go
}

// Open opens the table at path. name is its name in errors. If the file is damaged, Open returns a
// *engine.CorruptError. If the format is newer than this program, it returns engine.ErrNewer.
// The caller gets the only reference and must call Release.
func Open(fsys vfs.FS, path, name string, as Assigned) (*Table, error) {
	f, err := fsys.OpenFile(path, os.O_RDONLY|vfs.NoFollow, 0)
	if err != nil {
		return nil, err
	}
	t, err := mapTable(f, name, as, false)
	if errors.Is(err, vfs.ErrPatched) {
		return openUnmapped(f, name, as)
	}
	f.Close() // A database may have more tables than the limit on open files.
	return t, err
}

// mapTable opens the table in an open file. The caller still has to close the file, and may
// do so at once. whole says that the table will be read from start to end.
func mapTable(f vfs.File, name string, as Assigned, whole bool) (*Table, error) {
	t := &Table{Name: name, as: as}
	if err := t.mapFile(f, whole); err != nil {
		return nil, err
	}
	if err := t.readEnds(); err != nil {
		t.Release()
		return nil, err
	}
	return t, nil
}

// Retain adds a reference. It returns false if the table was already closed. That cannot
// happen if the caller holds a reference.
func (t *Table) Retain() bool {
	for {
		n := t.refs.Load()
		if n <= 0 {
			return false
		}
		if t.refs.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

// Release drops a reference. The last one closes the table, and then all slices from it
// are invalid.
func (t *Table) Release() {
	switch n := t.refs.Add(-1); {
	case n == 0:
		// An error of munmap would be a bug and changes nothing here.
		_ = t.unmap()
	case n < 0:
		panic("engine: table released once too often")
	}
}

// IsCompressed reports whether the blocks of the table may be compressed.
func (t *Table) IsCompressed() bool { return t.Info.Kind == KindSnapshot }

// Corrupt returns the error for damage at an offset of the table.
func (t *Table) Corrupt(offset int64, reason string) error {
	return &engine.CorruptError{File: t.Name, Offset: offset, Reason: reason}
}

const noFooterReason = "the footer is not at the end of the file; it is probably truncated"

// readEnds reads and verifies the two ends of the file: the header at its start, and the top index,
// the properties and the footer at its end.
func (t *Table) readEnds() (err error) {
	defer CatchFault(&err, debug.SetPanicOnFault(true))
	size := t.size()
	if size < tableHeaderSize+tableFooterSize {
		return t.Corrupt(size, "too short for a table")
	}

	header := t.bytesAt(0, tableHeaderSize)
	if string(header[:len(Magic)]) != Magic {
		return t.Corrupt(0, "not a table")
	}
	le := binary.LittleEndian
	headerCRC := le.Uint32(header[headerChecksumAt:])
	if crc32.ChecksumIEEE(header[:headerChecksumAt]) != headerCRC {
		return t.Corrupt(0, "checksum mismatch in the header")
	}
	// Every later format must keep the version and the flags at these offsets.
	if v := le.Uint32(header[headerVersionAt:]); v != tableVersion {
		return fmt.Errorf("%s: table format %d: %w", t.Name, v, engine.ErrNewer)
	}
	flags := le.Uint32(header[headerFlagsAt:])
	if flags&^(flagHistory|flagParity) != 0 {
		return fmt.Errorf("%s: table flags %#x: %w", t.Name, flags, engine.ErrNewer)
	}

	if t.footerEnd, err = t.locateFooter(flags); err != nil {
		return err
	}
	footOff := t.footerEnd - tableFooterSize
	foot := t.bytesAt(footOff, tableFooterSize)
	switch {
	case string(foot[footerMagicAt:]) != FootMagic:
		return t.Corrupt(footOff, noFooterReason)
	case crc32.ChecksumIEEE(foot[:footerChecksumAt]) != le.Uint32(foot[footerChecksumAt:]):
		return t.Corrupt(footOff, "checksum mismatch in the footer")
	case le.Uint64(foot) != uint64(t.footerEnd):
		return t.Corrupt(footOff, "the size of the file differs from the one in its footer")
	case le.Uint32(foot[footerVersionAt:]) != tableVersion,
		le.Uint64(foot[footerIDAt:]) != le.Uint64(header[headerIDAt:]),
		le.Uint32(foot[footerHeadSumAt:]) != headerCRC:
		return t.Corrupt(footOff, "the footer belongs to another table")
	}

	// The top index and the properties must exactly fill the space up to the footer.
	topOff, topLen := le.Uint64(foot[footerTopAt:]), le.Uint64(foot[footerTopLengthAt:])
	propLen := uint64(le.Uint32(foot[footerPropLengthAt:]))
	if topOff < tableHeaderSize || topOff > uint64(footOff) || topLen > uint64(footOff)-topOff ||
		propLen != uint64(footOff)-topOff-topLen {
		return t.Corrupt(footOff, "the parts do not fill the file")
	}
	t.topOff, t.PropOff = int64(topOff), int64(topOff+topLen)
	top, props := t.bytesAt(t.topOff, int64(topLen)), t.bytesAt(t.PropOff, int64(propLen))
	if crc32.ChecksumIEEE(top) != le.Uint32(foot[footerTopSumAt:]) {
		return t.Corrupt(t.topOff, "checksum mismatch in the top index")
	}
	if crc32.ChecksumIEEE(props) != le.Uint32(foot[footerPropSumAt:]) {
		return t.Corrupt(t.PropOff, "checksum mismatch in the properties")
	}

	if err := t.readHeaderInfo(header); err != nil {
		return err
	}
	if err := t.Info.parse(props); err != nil {
		return t.Corrupt(t.PropOff, err.Error())
	}
	t.Info.Sum = le.Uint32(foot[footerChecksumAt:])
	t.Info.assign(t.as)
	return t.readTop(top)
}

func (t *Table) readHeaderInfo(header []byte) error {
	le := binary.LittleEndian
	t.Info = Info{
		ID:      le.Uint64(header[headerIDAt:]),
		Size:    t.size(),
		Created: int64(le.Uint64(header[headerCreatedAt:])),
		Kind:    Kind(le.Uint32(header[headerKindAt:])),
		flags:   le.Uint32(header[headerFlagsAt:]),
	}
	copy(t.Info.Database[:], header[headerDatabaseAt:])
	t.Info.Copy = le.Uint64(header[headerCopyAt:])
	if t.Info.Kind < KindFlush || t.Info.Kind > KindSnapshot || (t.Info.Copy != 0 && t.Info.Kind != KindSnapshot) {
		return t.Corrupt(headerKindAt, "unknown kind of table")
	}
	return nil
}

// readTop reads the top index. It checks that the pages are in order and that the last one
// ends where the history or the top index begins, so later code need not check that.
func (t *Table) readTop(raw []byte) error {
	if err := t.checkHistory(); err != nil {
		return err
	}
	if err := t.top.parse(raw, pageEntrySize, pageBoundAt); err != nil {
		return t.Corrupt(t.topOff, "top index: "+err.Error())
	}
	if t.top.end() != len(t.top.keys) {
		return t.Corrupt(t.topOff, "top index: bytes left over")
	}

	// The pages must ascend in the file, and each must have at least one block.
	end, blocks := int64(tableHeaderSize), uint64(0)
	for i := range t.top.n {
		p := t.pageEntry(i)
		if p.off < end || p.off > t.topOff || int64(p.size) > t.topOff-p.off {
			return t.Corrupt(t.topOff, "top index: a page is in the wrong place")
		}
		end = p.off + int64(p.size)
		if (i == 0 && p.firstBlock != 0) || (i > 0 && p.firstBlock <= blocks) || p.firstBlock >= t.Info.blocks {
			return t.Corrupt(t.topOff, "top index: wrong number of blocks")
		}
		blocks = p.firstBlock
	}

	// Each block has an entry in the index. So the size of the file limits the memory
	// that is allocated below.
	if end != t.SectionOffset(LogSection) || t.Info.blocks > uint64(t.size()/blockEntrySize) || (t.top.n == 0) != (t.Info.blocks == 0) {
		return t.Corrupt(t.topOff, "top index: the pages do not fill the file")
	}

	t.pageOK = newBits(uint64(t.top.n))
	t.keysOK = newBits(t.Info.blocks)
	t.valuesOK = newBits(t.Info.blocks)
	return nil
}

// newBits returns a set of n bits that goroutines can test and set concurrently.
func newBits(n uint64) []atomic.Uint64 { return make([]atomic.Uint64, (n+63)/64) }

func hasBit(b []atomic.Uint64, i uint64) bool { return b[i/64].Load()>>(i%64)&1 != 0 }

func setBit(b []atomic.Uint64, i uint64) { b[i/64].Or(1 << (i % 64)) }

// Get finds the newest version of an internal key with a revision of at most at, and sets dst
// to it. The version may be a delete. Get returns false if there is no such version. The slices
// of dst point into the table.
func (t *Table) Get(key []byte, at engine.Rev, dst *Version) (bool, error) {
	if t.lacks(key) {
		return false, nil
	}
	ok, err := t.search(key, at, dst)
	if !ok && err == nil {
		t.countMiss()
	}
	return ok, err
}

// search is Get without the Bloom filter.
func (t *Table) search(key []byte, at engine.Rev, dst *Version) (bool, error) {
	pageNo := t.top.search(key, at)
	if pageNo == t.top.n {
		return false, nil
	}
	var page indexPage
	if err := t.page(pageNo, &page); err != nil {
		return false, err
	}
	b := page.search(key, at)
	if b == page.n {
		return false, t.Corrupt(page.off, "index page ends before its bound")
	}

	// If the table has the version, it is in this block, which is the first whose bound does not
	// sort before the key at revision at.
	e := page.block(b)
	var run KeyRun
	if err := t.keyRun(&e, &run); err != nil {
		return false, err
	}
	i := run.search(key, at, t.as)
	if i == run.N || !bytes.Equal(run.Key(i), key) {
		return false, nil
	}

	begin, end := run.load(i, t.as, dst)
	if dst.Deleted {
		return true, nil
	}
	values, err := t.valueRun(&e)
	if err != nil {
		return false, err
	}
	dst.Value = values[begin:end:end]
	return true, nil
}
