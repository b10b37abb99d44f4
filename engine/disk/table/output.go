package table

import (
	"encoding/binary"
	"hash/crc32"

	"kvsh/engine"
	"kvsh/engine/internal/pipeline"
	"kvsh/engine/vfs"
)

// A tableOutput writes the blocks of a table to its file, and builds the two-level index that
// table.go describes. A block passes through these stages:
//
//   - putBlock hands it to the encoding pipeline, which compresses several blocks in parallel.
//   - writeBlock appends it to buf, in the original order, and describes it in the current page.
//   - endPage appends that page when it is full, and describes it in the top index.
//
// The top index stays in memory until Writer.Complete writes it. The methods return no errors. The
// first write error is kept in e, and later writes do nothing.
type tableOutput struct {
	file     vfs.File
	pageSize int // the size in bytes at which a page of the index ends
	e        error

	parity *parityWriter // receives every byte that is written; nil if the table has no parity

	buf      []byte // bytes that have not been written yet
	written  int64  // how many bytes have been written to the file
	onTheWay int64  // how many of them the system was asked to start sending to the disk

	compress bool
	encoding pipeline.Pipeline[*pendingBlock] // the blocks that are not in buf yet
	spare    *pendingBlock                    // the block that was written last, whose buffers can be reused; may be nil

	blocks uint64      // number of blocks written
	page   boundWriter // the current page of the index
	top    boundWriter // the top index
}

// offset returns the position of the next byte in the file.
func (o *tableOutput) offset() int64 { return o.written + int64(len(o.buf)) }

// put appends bytes to the file.
func (o *tableOutput) put(b []byte) {
	if len(b) > tableBufferSize { // write a huge value directly, without copying it to the buffer
		o.flush()
		o.write(b)
		return
	}
	o.buf = append(o.buf, b...)
	if len(o.buf) >= tableBufferSize {
		o.flush()
	}
}

func (o *tableOutput) flush() {
	o.write(o.buf)
	o.buf = o.buf[:0]
}

// finish writes the buffered bytes, and the parity if the table has any.
func (o *tableOutput) finish() {
	o.flush()
	if parity := o.parity; parity != nil && o.e == nil {
		o.parity = nil
		o.write(parity.finish())
	}
}

func (o *tableOutput) write(b []byte) {
	if o.e != nil || len(b) == 0 {
		return
	}
	if o.parity != nil {
		o.parity.add(b)
	}
	var n int
	n, o.e = o.file.Write(b)
	o.written += int64(n)

	// Start writeback now, so that the final sync has little left to do.
	if o.written-o.onTheWay >= tableWriteAhead {
		if f, ok := o.file.(vfs.WriteStarter); ok {
			f.StartWrite(o.onTheWay, o.written-o.onTheWay)
		}
		o.onTheWay = o.written
	}
}

// A pendingBlock is a complete block on its way to the file.
type pendingBlock struct {
	versions blockBuilder
	bound    []byte
	boundRev engine.Rev

	keyRun                   []byte
	keyEncoder, valueEncoder runEncoder
	keys, values             storedRun // set by encode
}

func (b *pendingBlock) encode(compress bool) {
	b.keyRun = b.versions.appendKeyRun(b.keyRun)
	b.keys = b.keyEncoder.encode(b.keyRun, compress)
	b.values = b.valueEncoder.encode(b.versions.values, compress)
}

// putBlock takes the versions of a block and leaves the builder empty. The block may be written by
// a later call, or by finishBlocks. bound and boundRev are the position that separates the block
// from the next one in the index; see table.go.
func (o *tableOutput) putBlock(builder *blockBuilder, bound []byte, boundRev engine.Rev) {
	b := o.spare
	if b == nil {
		b = new(pendingBlock)
	}
	o.spare = nil

	// Swap instead of copying. The builder gets the empty buffers of the spare block.
	b.versions, *builder = *builder, b.versions
	b.bound, b.boundRev = append(b.bound[:0], bound...), boundRev

	o.encoding.Add(b.versions.weight(), func() *pendingBlock {
		b.encode(o.compress)
		return b
	})
	for o.encoding.IsFull() {
		o.writeOldestBlock()
	}
}

// finishBlocks writes the blocks that are still pending, and the last page of the index.
func (o *tableOutput) finishBlocks() {
	for !o.encoding.IsEmpty() {
		o.writeOldestBlock()
	}
	if o.page.n > 0 {
		o.endPage()
	}
}

func (o *tableOutput) writeOldestBlock() {
	b := o.encoding.Take()
	o.writeBlock(b)
	b.versions.reset()
	b.keyRun, b.keys, b.values = shrink(b.keyRun), storedRun{}, storedRun{}
	o.spare = b
}

// writeBlock writes an encoded block. If the block fills the page of the index, writeBlock also writes the page.
func (o *tableOutput) writeBlock(b *pendingBlock) {
	off, keys, values := o.offset(), &b.keys, &b.values
	o.put(keys.data)
	o.put(values.data)

	le := binary.LittleEndian
	var e [blockEntrySize]byte
	le.PutUint64(e[:], uint64(off))
	le.PutUint32(e[blockKeyStoredAt:], uint32(len(keys.data)))
	le.PutUint32(e[blockKeyLengthAt:], keys.raw)
	le.PutUint32(e[blockValStoredAt:], uint32(len(values.data)))
	le.PutUint32(e[blockValLengthAt:], values.raw)
	le.PutUint32(e[blockKeySumAt:], keys.crc)
	le.PutUint32(e[blockValSumAt:], values.crc)
	le.PutUint32(e[blockVersionsAt:], uint32(b.versions.len()))
	e[blockKeyCodecAt], e[blockValCodecAt] = keys.codec, values.codec
	o.blocks++
	o.page.add(e[:], blockBoundAt, b.bound, b.boundRev)

	// With very long keys, a page grows beyond pageSize, which keeps the top index small.
	if o.page.size() >= max(o.pageSize, minPageBounds*len(b.bound)) {
		o.endPage()
	}
}

// endPage writes the current page of the index.
func (o *tableOutput) endPage() {
	off := o.offset()
	b := o.page.appendTo(nil)
	o.put(b)

	le := binary.LittleEndian
	e := make([]byte, pageEntrySize)
	le.PutUint64(e, uint64(off))
	le.PutUint32(e[pageLengthAt:], uint32(len(b)))
	le.PutUint32(e[pageSumAt:], crc32.ChecksumIEEE(b))
	le.PutUint64(e[pageBlocksAt:], o.blocks-uint64(o.page.n))
	o.top.add(e, pageBoundAt, o.page.lastKey(), o.page.lastRev)
	o.page.reset()
}

// A boundWriter builds a page of the index or the top index, in the format that a boundList reads:
// the number of entries, the entries, and the keys of their bounds.
type boundWriter struct {
	n       int
	entries []byte
	keys    []byte
	lastAt  int // where the key of the last bound begins
	lastRev engine.Rev
}

// add appends an entry with the bound (key, rev). It first stores rev and the end of the key in
// entry, at the offset at.
func (b *boundWriter) add(entry []byte, at int, key []byte, rev engine.Rev) {
	b.lastAt, b.lastRev = len(b.keys), rev
	b.keys = append(b.keys, key...)
	binary.LittleEndian.PutUint64(entry[at:], uint64(rev))
	binary.LittleEndian.PutUint32(entry[at+boundKeyEndAt:], uint32(len(b.keys)))
	b.entries = append(b.entries, entry...)
	b.n++
}

func (b *boundWriter) size() int       { return countSize + len(b.entries) + len(b.keys) }
func (b *boundWriter) lastKey() []byte { return b.keys[b.lastAt:] }
func (b *boundWriter) reset()          { *b = boundWriter{entries: b.entries[:0], keys: b.keys[:0]} }

func (b *boundWriter) appendTo(dst []byte) []byte {
	dst = binary.LittleEndian.AppendUint32(dst, uint32(b.n))
	dst = append(dst, b.entries...)
	return append(dst, b.keys...)
}
