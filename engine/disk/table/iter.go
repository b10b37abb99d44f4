package table

import (
	"bytes"
	"context"

	"kvsh/engine"
)

// A Query selects the versions that [Table.Iter] and [Memtable.Source] yield.
type Query struct {
	Lo, Hi   []byte // range of internal keys: Lo is inclusive, Hi exclusive; nil: no limit
	Reverse  bool
	KeysOnly bool // no values are needed, so a source may leave them nil

	// Ended asks a forward scan of a transaction for tombstones and expired versions too. The
	// sources of this package ignore it: their caller chooses between Visible and Latest.
	Ended bool

	// At, if not 0, is the revision of the reader. A source may then leave out the versions that
	// are newer than At, and the versions that had been overwritten by At.
	At engine.Rev

	// Match, if not nil, reports whether to yield the versions of a user key. It must not keep
	// or change the bytes. Several goroutines may call it at the same time.
	Match func(userKey []byte) bool

	// Wanted, if not nil, lets a table leave out the versions for which it returns false, without
	// decoding them. Other sources ignore it. It cannot be combined with Skip.
	Wanted func(rev engine.Rev, expires int64) bool

	// OnlyDeletes lets a table leave out the blocks that have no delete. Other sources ignore it.
	OnlyDeletes bool

	// Ctx, if not nil, can cancel the scan inside a call of Next. One call may read the whole table
	// if it finds nothing to yield.
	Ctx context.Context

	// Skip, if not nil, lets the reader jump ahead to a later key. It requires forward order and no
	// Match.
	Skip *Skip
}

// A Skip tells the sources of a scan which key their reader is looking for. The reader may change it between calls of Next.
//
// A source may leave out any version before that key, so the reader must ignore those that it still gets. A table skips only within
// its current block, which is in memory. The reader decides when a new scan is cheaper than reading more blocks.
type Skip struct {
	To      []byte // an internal key; nil: leave out nothing
	Skipped int    // the sources add the number of versions that they leave out
}

// Has reports whether o selects the versions of an internal key.
func (o *Query) Has(ikey []byte) bool {
	isIn := bytes.Compare(ikey, o.Lo) >= 0 && (o.Hi == nil || bytes.Compare(ikey, o.Hi) < 0)
	return isIn && (o.Match == nil || o.Match(UserKey(ikey)))
}

// IsEmpty reports whether no key can be in the range of o.
func (o *Query) IsEmpty() bool { return o.Hi != nil && bytes.Compare(o.Lo, o.Hi) >= 0 }

// ended returns the error of o.Ctx, if that is done. It has nothing to do with o.Ended.
func (o *Query) ended() error {
	if o.Ctx == nil {
		return nil
	}
	return o.Ctx.Err()
}

// Newest is higher than every revision. Reading at Newest returns the newest versions.
const Newest = engine.Rev(1<<64 - 1)

// Iter returns a source of the versions that o selects. The source holds a reference to
// the table until it is closed.
func (t *Table) Iter(o Query) Source {
	if !t.Retain() {
		return errorSource{engine.ErrClosed}
	}

	it := &tableIter{t: t, o: o, step: 1}
	it.last = o.OnlyDeletes && t.Info.Deletes == 0
	if o.Reverse {
		it.step = -1
	}
	if o.Match != nil {
		it.feed = t.newMatchFeed(o)
	}

	// Looking for overwritten versions costs a comparison for each key. That pays only if there are
	// many of them: more than one for every four keys.
	hasManyVersions := t.Info.Entries > t.Info.Keys+t.Info.Keys/4
	readsInOrder := !o.Reverse && o.Match == nil
	it.skipsOverwritten = o.At != 0 && readsInOrder && hasManyVersions
	return it
}

// A tableIter is the source that Table.Iter returns. It follows the two-level index of the table
// (see index.go) from page to page, and within a page from block to block:
//
//   - seek and move choose the next block.
//   - isPageHidden and isBlockHidden use the index to skip what a reader at o.At cannot see.
//   - read loads the keys of the block, and narrows them down to the query.
//   - Next yields the remaining versions. The values are read when the first one is needed.
//
// If a matchFeed searches the table in parallel, it takes the place of the first three steps.
type tableIter struct {
	t    *Table
	o    Query
	step int // 1, or -1 in reverse order
	e    error

	// These fields are the position in the index.
	started bool
	last    bool // no further block has versions to yield
	pageNo  int
	page    indexPage
	blockNo int // within the page
	blocks  int // how many blocks have been read
	block   blockEntry

	// These fields describe the current block. Next yields its versions from i up to but not
	// including stop. If the query has a Match, i and stop are indexes into hits instead.
	run     KeyRun
	values  []byte
	hasVals bool // values is set
	i, stop int
	hits    []uint32 // the versions of the block that match, if the query has a Match
	v       Version

	skipsOverwritten bool // leave out the versions that were overwritten by revision o.At

	feed *matchFeed // finds the blocks with matches; may be nil
}

func (it *tableIter) Cur() *Version { return &it.v }
func (it *tableIter) Err() error    { return it.e }

func (it *tableIter) Close() {
	if it.feed != nil {
		it.feed.close()
	}
	it.t.Release()
}

func (it *tableIter) Next() bool {
	for it.e == nil {
		if it.i != it.stop {
			if skip := it.o.Skip; skip != nil && skip.To != nil {
				// Never skip the last version of the block. Yielding it lets the reader decide
				// whether to read the next block or to start a new scan.
				it.skipTo(it.run.gallop(skip.To, it.i, it.stop-1))
			}
			i := it.i
			it.i += it.step
			if it.o.Match != nil {
				i = int(it.hits[i])
			}
			if it.o.Wanted != nil && !it.isWanted(i) {
				continue
			}
			return it.load(i)
		}
		if it.last || !it.nextBlock() {
			return false
		}
	}
	return false
}

// isWanted reports whether o.Wanted accepts version i of the block.
func (it *tableIter) isWanted(i int) bool {
	cols := &it.run.cols
	return it.o.Wanted(it.t.as.revOf(cols[colRev].at(i)), int64(cols[colExpires].at(i)))
}

// isBlockUnwanted reports whether all versions of the block have the same revision and expiry, as
// after an import, and o.Wanted rejects that pair.
func (it *tableIter) isBlockUnwanted() bool {
	cols := &it.run.cols
	return cols[colRev].constant() && cols[colExpires].constant() && !it.isWanted(0)
}

func (it *tableIter) hasDeletesInBlock() bool {
	deleted := &it.run.cols[colDeleted]
	return !deleted.constant() || deleted.at(0) != 0
}

// skipTo leaves out the versions of the block before version i.
func (it *tableIter) skipTo(i int) {
	if it.o.Skip != nil {
		it.o.Skip.Skipped += i - it.i
	}
	it.i = i
}

// load makes version i of the block the current one. It returns false if the value cannot be read.
func (it *tableIter) load(i int) bool {
	from, to := it.run.load(i, it.t.as, &it.v)
	if it.skipsOverwritten && it.v.Rev <= it.o.At {
		// The reader can see this version, which hides the older versions of its key.
		it.skipTo(it.run.nextKey(it.v.Key, it.i, it.stop))
	}

	if it.o.KeysOnly || it.v.Deleted {
		return true
	}
	if !it.hasVals {
		if it.values, it.e = it.t.valueRun(&it.block); it.e != nil {
			return false
		}
		it.hasVals = true
	}
	it.v.Value = it.values[from:to:to]
	return true
}

// nextBlock goes to the next block that may have versions to yield. It returns false if
// there is none.
func (it *tableIter) nextBlock() bool {
	if it.feed != nil {
		var found *blockHits
		if found, it.e = it.feed.next(); found == nil {
			it.last = true
			return false
		}
		it.block, it.run, it.hits = found.block, found.run, found.hits
		it.enter(0, len(it.hits))
		return true
	}

	hasBlock := it.move()
	for hasBlock && it.isBlockHidden() {
		hasBlock = it.move()
	}
	if !hasBlock {
		it.last = true
		return false
	}
	if bound, _ := it.page.bound(it.blockNo); it.o.Reverse && bytes.Compare(bound, it.o.Lo) < 0 {
		it.last = true // this block and all earlier ones are below the range
		return false
	}
	return it.read()
}

// isBlockHidden reports whether the index shows that the reader sees no version in block blockNo.
// The block begins after the previous bound, which for the first block of a page is in the top
// index.
func (it *tableIter) isBlockHidden() bool {
	if it.blockNo > 0 {
		return it.o.hidesBetween(&it.page.boundList, it.blockNo-1, &it.page.boundList, it.blockNo)
	}
	return it.pageNo > 0 && it.o.hidesBetween(&it.t.top, it.pageNo-1, &it.page.boundList, 0)
}

// isPageHidden reports whether page pageNo exists, and the top index shows that the reader sees no version in it.
func (it *tableIter) isPageHidden() bool {
	top := &it.t.top
	if it.pageNo <= 0 || it.pageNo >= top.n {
		return false
	}
	return it.o.hidesBetween(top, it.pageNo-1, top, it.pageNo)
}

// hidesBetween reports whether a reader at o.At sees none of the versions after bound i of starts,
// up to and including bound j of ends.
//
// The bounds can prove that only if all those versions belong to one key. Where the versions of a
// key continue in the next block, the bound is the last version of its block; any other bound has
// revision 0. For example, the bounds (k, 90) and (k, 50) enclose the versions of k from revision
// 89 down to 50. They are all overwritten if At >= 90, and all too new if At < 50.
func (o *Query) hidesBetween(starts *boundList, i int, ends *boundList, j int) bool {
	startKey, startRev := starts.bound(i)
	keyContinues := startRev != 0
	if o.At == 0 || !keyContinues {
		return false
	}
	endKey, endRev := ends.bound(j)
	areOverwritten := engine.Rev(startRev) <= o.At
	areTooNew := engine.Rev(endRev) > o.At
	return (areOverwritten || areTooNew) && bytes.Equal(startKey, endKey)
}

// scanBlocks is how many blocks an iterator reads before it turns on read-ahead. Tables are mapped for random access,
// so a scan of a table that is not in the page cache would otherwise wait for the disk every 4 KiB.
const scanBlocks = 4

// read reads the keys of block blockNo and finds the versions to yield, which may be none. It
// returns false after an error.
func (it *tableIter) read() bool {
	it.blocks++
	if it.blocks == scanBlocks {
		it.t.adviseScan()
	}
	it.block = it.page.block(it.blockNo)
	if it.e = it.t.keyRun(&it.block, &it.run); it.e != nil {
		return false
	}
	if it.e = it.o.ended(); it.e != nil {
		return false
	}

	from, to := it.clip()
	if it.o.OnlyDeletes && !it.hasDeletesInBlock() {
		to = from
	}
	if it.o.Wanted != nil && it.isBlockUnwanted() {
		to = from
	}
	if it.o.Match != nil {
		it.hits = it.run.match(from, to, it.o.Match, it.hits[:0])
		from, to = 0, len(it.hits)
	}
	it.enter(from, to)
	return true
}

// enter prepares the iteration over the versions, or hits, from..to-1 of the block.
func (it *tableIter) enter(from, to int) {
	it.hasVals = false
	it.i, it.stop = from, to
	if it.o.Reverse {
		it.i, it.stop = to-1, from-1
	}
}

// move goes to the next block in the order of the scan, or at the first call to the first block. It
// returns false at the end of the table, or after an error.
func (it *tableIter) move() bool {
	if !it.started {
		it.started = true
		return it.seek()
	}

	it.blockNo += it.step
	if it.blockNo >= 0 && it.blockNo < it.page.n {
		return true
	}

	it.pageNo += it.step
	for it.isPageHidden() {
		it.pageNo += it.step
	}
	if it.pageNo < 0 || it.pageNo >= it.t.top.n {
		return false
	}
	if it.e = it.t.page(it.pageNo, &it.page); it.e != nil {
		return false
	}
	it.blockNo = 0
	if it.o.Reverse {
		it.blockNo = it.page.n - 1
	}
	return true
}

// seek goes to the first block that may have versions to yield, by searching the index for o.Lo, or
// for o.Hi in reverse order. In reverse order, the last key before o.Hi is in that block or in the
// block before it.
func (it *tableIter) seek() bool {
	key := it.o.Lo
	if it.o.Reverse {
		key = it.o.Hi
	}

	n := it.t.top.n
	switch {
	case n == 0:
		return false
	case key != nil:
		it.pageNo = it.t.top.search(key, Newest)
	case it.o.Reverse:
		it.pageNo = n
	}

	past := it.pageNo == n // the scan starts after the last block
	if past {
		if !it.o.Reverse {
			return false
		}
		it.pageNo--
	}

	if it.e = it.t.page(it.pageNo, &it.page); it.e != nil {
		return false
	}
	switch {
	case past:
		it.blockNo = it.page.n - 1
	case key != nil:
		it.blockNo = min(it.page.search(key, Newest), it.page.n-1)
	}
	return true
}

// clip returns the versions from..to-1 of the block that are between o.Lo and o.Hi. It sets it.last
// if the range ends in this block.
func (it *tableIter) clip() (from, to int) {
	from, to = 0, it.run.N
	if it.o.Hi != nil {
		if bound, _ := it.page.bound(it.blockNo); bytes.Compare(bound, it.o.Hi) >= 0 {
			to = it.run.search(it.o.Hi, Newest, it.t.as)
			it.last = !it.o.Reverse
		}
	}
	if it.o.Lo != nil && bytes.Compare(it.run.Key(0), it.o.Lo) < 0 {
		from = it.run.search(it.o.Lo, Newest, it.t.as)
		it.last = it.last || it.o.Reverse
	}
	return from, max(from, to)
}
