package history

import (
	"math/bits"
	"slices"

	"kvsh/engine"
)

// An authorship records who committed each revision. It divides the revisions into blocks of 64,
// and keeps a bitmap for each author who occurs in a block. So a few authors take a few bytes per
// revision, however often they take turns. With first = 10:
//
//	revision   10   11   12   13
//	author     ann  bot  bot  ann
//	blocks[0]  {"ann", 0b1001}, {"bot", 0b0110}
type authorship struct {
	first  engine.Rev // the revision of bit 0 in the first block
	blocks [][]authorBitmap
}

const revsPerBlock = 64

// An authorBitmap says which revisions of one block an author has committed.
type authorBitmap struct {
	author string
	revs   uint64 // bit i stands for the block's first revision plus i
}

// locate returns the block of a revision, which must not be before a.first, and its bit in that block.
func (a *authorship) locate(rev engine.Rev) (block int, bit uint64) {
	offset := rev - a.first
	return int(offset / revsPerBlock), 1 << (offset % revsPerBlock)
}

// add records the author of a revision, which must not be before a.first.
func (a *authorship) add(rev engine.Rev, author string) {
	block, bit := a.locate(rev)
	for len(a.blocks) <= block {
		a.blocks = append(a.blocks, nil)
	}

	bitmaps := a.blocks[block]
	i := slices.IndexFunc(bitmaps, func(b authorBitmap) bool { return b.author == author })
	if i < 0 {
		a.blocks[block] = append(bitmaps, authorBitmap{author, bit})
		return
	}
	bitmaps[i].revs |= bit
}

// of returns the author of a revision, or "" if the revision was not added.
func (a *authorship) of(rev engine.Rev) string {
	end := a.first + engine.Rev(len(a.blocks))*revsPerBlock
	if rev < a.first || rev >= end {
		return ""
	}
	block, bit := a.locate(rev)
	for _, b := range a.blocks[block] {
		if b.revs&bit != 0 {
			return b.author
		}
	}
	return ""
}

// revsOf returns the revisions of an author in ascending order.
func (a *authorship) revsOf(author string) (revs []engine.Rev) {
	for block, bitmaps := range a.blocks {
		for _, b := range bitmaps {
			if b.author != author {
				continue
			}
			// Visit the set bits from the lowest up. rest &= rest - 1 clears the lowest.
			for rest := b.revs; rest != 0; rest &= rest - 1 {
				revs = append(revs, a.first+engine.Rev(block*revsPerBlock+bits.TrailingZeros64(rest)))
			}
		}
	}
	return revs
}
