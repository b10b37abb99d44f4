package table

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"runtime/debug"

	"kvsh/engine"
	"kvsh/engine/vfs"
)

// The index of a table consists of pages, each of which directly follows the blocks that it
// describes. Normally the top index says where the pages are (see table.go):
//
//	header | block block block | page | block block | page | top index | ... | footer
//
// If the header, the footer or the top index is damaged, the pages are found by trying every
// offset. A page lists the offsets of its blocks, which follow each other and end where the page
// begins. Other bytes are very unlikely to look like that.
//
// The checksums of the pages were in the top index, so the keys and counts in a page may be wrong.
// Only the contents of a block are certain, because they must match the checksums in the page. A
// lost Span therefore begins at the last key that was read before the damage. It stays open,
// without an upper end, until the search reads another key.

// A searchState is the progress of a search.
type searchState struct {
	// lastKey and lastRev identify the last version that was found.
	lastKey []byte
	lastRev engine.Rev

	// The spans in Damaged.Lost from index firstOpenSpan on have no Hi yet.
	firstOpenSpan int
}

// openSpanAt returns a span for the damage at an offset. It begins at the last key that was found.
// Once the span is in t.Lost, advanceSearch sets its end.
func (t *Damaged) openSpanAt(offset int64) Span {
	return Span{Lo: t.search.lastKey, Offset: offset, Entries: unknownEntries}
}

// advanceSearch records v as the last version that was found, and ends the open spans at its key.
func (t *Damaged) advanceSearch(v *Version) {
	s := &t.search
	s.lastKey, s.lastRev = bytes.Clone(v.Key), v.Rev
	for ; s.firstOpenSpan < len(t.Lost); s.firstOpenSpan++ {
		t.Lost[s.firstOpenSpan].Hi = s.lastKey
	}
}

// readBySearch calls f with the readable versions of all pages that it finds.
func (t *Damaged) readBySearch(ctx context.Context, f func(*Version) error) error {
	readPart := func(p *Part) error { return t.readPart(p, t.openSpanAt(p.offset), t.advanceSearch, f) }

	readTo := int64(tableHeaderSize) // the end of the header or of the last page
	for {
		page, found, err := t.nextPage(ctx, readTo)
		if err != nil {
			return err
		}
		if !found {
			break
		}

		// If there is a gap before the blocks of this page, a page in the gap may be damaged.
		if page.block(0).keys.off > readTo {
			t.Lost = append(t.Lost, t.openSpanAt(readTo))
		}
		if err := t.walkPage(ctx, &page, readPart); err != nil {
			return err
		}
		pageSize := countSize + int64(page.n*blockEntrySize+page.end())
		readTo = page.off + pageSize
	}

	// Nothing shows that the last page that was found is the last page of the table.
	t.Lost = append(t.Lost, t.openSpanAt(readTo))
	return nil
}

// nextPage finds the first page of the index whose blocks begin at or after the offset blocksFrom.
// It skips the parts of the file that the disk cannot read.
func (t *Table) nextPage(ctx context.Context, blocksFrom int64) (page indexPage, found bool, err error) {
	offset := blocksFrom
	for {
		page, found, err = t.scanForPage(ctx, offset, blocksFrom)
		fault, isUnreadable := errors.AsType[*engine.CorruptError](err)
		if !isUnreadable {
			return page, found, err
		}
		// Continue at the next memory page, after the one that could not be read.
		offset = (fault.Offset/vfs.PageSize + 1) * vfs.PageSize
	}
}

// scanForPage tries pageAt at each byte from offset on. It returns a *engine.CorruptError at the
// first byte that the disk cannot read.
func (t *Table) scanForPage(ctx context.Context, offset, blocksFrom int64) (page indexPage, found bool, err error) {
	const (
		minPageSize         = countSize + blockEntrySize
		cancelCheckInterval = 1 << 20 // bytes
	)
	defer CatchFault(&err, debug.SetPanicOnFault(true))

	for ; offset < int64(len(t.Data))-minPageSize; offset++ {
		if offset%cancelCheckInterval == 0 && ctx.Err() != nil {
			return indexPage{}, false, ctx.Err()
		}
		if page, ok := t.pageAt(offset, blocksFrom); ok {
			return page, true, nil
		}
	}
	return indexPage{}, false, nil
}

// pageAt reads the page of the index at an offset. It returns false if there is none, or if its
// blocks begin before the offset blocksFrom.
func (t *Table) pageAt(offset, blocksFrom int64) (page indexPage, ok bool) {
	// A page begins with the number of its blocks and the offset of the first block. These two
	// fields rule out nearly every offset.
	raw := t.Data[offset:]
	blockCount := int64(binary.LittleEndian.Uint32(raw))
	firstBlockAt := binary.LittleEndian.Uint64(raw[countSize:])
	if firstBlockAt < uint64(blocksFrom) || firstBlockAt >= uint64(offset) {
		return page, false
	}
	if blockCount == 0 || blockCount > int64(len(raw))/blockEntrySize {
		return page, false
	}

	if page.parse(raw, blockEntrySize, blockBoundAt) != nil {
		return page, false
	}
	page.off = offset

	// The blocks must follow each other, and end where the page begins.
	end := page.block(0).keys.off
	for i := range page.n {
		block := page.block(i)
		if block.keys.off != end || !block.isPlausible() {
			return page, false
		}
		end = block.values.end()
		if end > offset {
			return page, false
		}
	}
	return page, end == offset
}

// isPlausible reports whether the fields of an unverified entry are within their valid ranges.
func (e *blockEntry) isPlausible() bool {
	if e.n == 0 || e.reserved != 0 {
		return false
	}
	return e.keys.isPlausible() && e.values.isPlausible()
}

func (e *runEntry) isPlausible() bool { return e.raw <= maxRunSize && e.codec <= codecDeflate }
