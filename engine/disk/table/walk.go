package table

import (
	"context"
	"runtime/debug"
	"slices"

	"kvsh/engine/internal/pipeline"
)

// This file reads a whole table block by block, for Verify, Prefetch and Damaged. Unlike an
// iterator, it verifies everything again, and does not stop at damage: each Part carries its own
// errors. table.go describes the blocks, the pages of the index, and their bounds.

// A Part is a block of a table. If a page of the index is damaged, its blocks cannot be found, and
// one Part with a KeysErr stands for all of them.
type Part struct {
	// A part lies between two bounds of the index: the bound of the previous part (Lo, loRev), and
	// its own (Hi, hiRev). All of its internal keys are from Lo to Hi, including both. But it has
	// only the versions of Lo with Rev < loRev, and only the versions of Hi with Rev >= hiRev.
	Lo, Hi []byte
	loRev  uint64
	hiRev  uint64

	offset  int64 // the position in the file of the block, or of the damaged page
	Entries int64 // the number of versions; -1 if the page is damaged

	Keys     KeyRun // only valid if KeysErr is nil
	KeysErr  error  // why the keys cannot be read, or nil
	values   []byte // only valid if valueErr is nil
	valueErr error
	inflated []byte // the buffer of values, if they were decompressed; otherwise nil
}

// walk calls f with all parts of the table in order. It verifies each part, even if it was
// verified before. It stops at the first error of f or of the context, and returns it.
func (t *Table) walk(ctx context.Context, f func(*Part) error) error {
	return t.readParts().each(ctx, f)
}

// walkPage is like walk for the blocks of one page that was found without the top index.
func (t *Table) walkPage(ctx context.Context, page *indexPage, f func(*Part) error) error {
	r := &partReader{t: t, page: *page, reading: pipeline.New[*Part](t.IsCompressed())}
	return r.each(ctx, f)
}

// A partReader returns the parts of a table in order. If the table is compressed, it verifies and
// decompresses them ahead of its caller, on all processors.
type partReader struct {
	t *Table

	// reusesValues says that the caller needs the values of a part only until it asks for the next part.
	reusesValues bool

	pageNo, pages int // the next page to read, and the number of pages
	page          indexPage
	blockNo       int    // the next block of page
	lo            []byte // the bound of the part before that block
	loRev         uint64

	reading pipeline.Pipeline[*Part]
	current *Part // the latest result of next
}

// readParts returns a reader for all parts of the table. The caller must call each or stop.
func (t *Table) readParts() *partReader {
	t.adviseScan()
	return &partReader{t: t, pages: t.top.n, reading: pipeline.New[*Part](t.IsCompressed())}
}

// each calls f with the remaining parts, and stops the reader.
func (r *partReader) each(ctx context.Context, f func(*Part) error) error {
	defer r.stop()
	for p := r.next(); p != nil; p = r.next() {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := f(p); err != nil {
			return err
		}
	}
	return nil
}

// stop waits until no other goroutine reads the table, so that the table can be released.
func (r *partReader) stop() { r.reading.Stop() }

// next returns the next part, or nil at the end.
func (r *partReader) next() *Part {
	// Take back the buffer of the previous part. Only one new part may reuse it.
	var buffer []byte
	if r.current != nil && r.reusesValues {
		buffer = shrink(r.current.inflated)
		r.current.values, r.current.inflated = nil, nil
	}
	r.current = nil

	for !r.reading.IsFull() && r.startPart(buffer) {
		buffer = nil
	}
	if !r.reading.IsEmpty() {
		r.current = r.reading.Take()
	}
	return r.current
}

// startPart adds the next part to the pipeline, and reports whether there is one. The part may use buffer for its values.
func (r *partReader) startPart(buffer []byte) bool {
	for r.blockNo == r.page.n {
		if r.pageNo == r.pages {
			return false
		}
		if damaged := r.turnPage(); damaged != nil {
			r.reading.Add(0, func() *Part { return damaged })
			return true
		}
	}

	t, e := r.t, r.page.block(r.blockNo)
	p := r.partUpTo(r.page.bound(r.blockNo))
	p.offset, p.Entries = e.keys.off, int64(e.n)
	r.blockNo++

	// This goroutine fetches the bytes, because the reader of an encrypted table is not safe for concurrent use.
	keys, values := t.bytesAt(e.keys.off, int64(e.keys.size)), t.bytesAt(e.values.off, int64(e.values.size))
	r.reading.Add(int(e.keys.raw+e.values.raw), func() *Part {
		p.KeysErr = t.decodeKeys(&e, keys, &p.Keys)
		p.values, p.valueErr = t.decodeRun(&e.values, values, buffer)
		if e.values.codec != codecNone {
			p.inflated = p.values
		}
		return p
	})
	return true
}

// turnPage goes to the next page of the index. If that page is damaged, turnPage returns the part that stands for its blocks.
func (r *partReader) turnPage() (damaged *Part) {
	i := r.pageNo
	r.pageNo++
	r.blockNo = 0
	if err := r.t.checkPage(i, &r.page); err != nil {
		r.page = indexPage{}
		damaged = r.partUpTo(r.t.top.bound(i))
		damaged.offset, damaged.Entries, damaged.KeysErr = r.t.pageEntry(i).off, -1, err
	}
	return damaged
}

// partUpTo returns a part that reaches from the previous bound to the given one, and remembers that
// bound for the next part.
func (r *partReader) partUpTo(hi []byte, hiRev uint64) *Part {
	p := &Part{Lo: r.lo, loRev: r.loRev, Hi: hi, hiRev: hiRev}
	r.lo, r.loRev = hi, hiRev
	return p
}

// decodeKeys verifies the stored key run of a block, and makes run read it.
func (t *Table) decodeKeys(e *blockEntry, stored []byte, run *KeyRun) (err error) {
	defer CatchFault(&err, debug.SetPanicOnFault(true))
	raw, err := t.decodeRun(&e.keys, stored, nil)
	if err != nil {
		return err
	}
	return t.parseKeyRun(e, raw, run, false)
}

// decodeRun verifies a stored run and returns its uncompressed bytes. If the run is compressed, it
// decompresses it into buffer, or into a new slice if buffer is too small.
func (t *Table) decodeRun(e *runEntry, stored, buffer []byte) (raw []byte, err error) {
	defer CatchFault(&err, debug.SetPanicOnFault(true))
	if err := t.checkRun(e, stored); err != nil {
		return nil, err
	}
	if e.codec == codecNone {
		return stored, nil
	}
	out := slices.Grow(buffer[:0], int(e.raw))[:e.raw]
	if err := decompressRun(out, stored); err != nil {
		return nil, t.Corrupt(e.off, err.Error())
	}
	return out, nil
}
