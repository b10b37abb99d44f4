package history

import (
	"maps"
	"math/bits"
	"slices"

	"kvsh/engine"
)

// An authorship records who committed each revision. It divides the revisions into blocks of 64,
// and keeps a bitmap for each author who occurs in a block. So a few authors take a few bytes per
// revision, however often they take turns. The revisions that a fork has skipped take nothing.
//
//	revision   64   65   66   67
//	author     ann  bot  bot  ann
//	block 1    {"ann", 0b1001}, {"bot", 0b0110}
type authorship map[engine.Rev][]authorBitmap

const revsPerBlock = 64

// An authorBitmap says which revisions of one block an author has committed.
type authorBitmap struct {
	author string
	revs   uint64 // bit i stands for the block's first revision plus i
}

// locate returns the block of a revision, and its bit in that block.
func locate(rev engine.Rev) (block engine.Rev, bit uint64) {
	return rev / revsPerBlock, 1 << (rev % revsPerBlock)
}

// add records the author of a revision.
func (a authorship) add(rev engine.Rev, author string) {
	block, bit := locate(rev)
	bitmaps := a[block]
	i := slices.IndexFunc(bitmaps, func(b authorBitmap) bool { return b.author == author })
	if i < 0 {
		a[block] = append(bitmaps, authorBitmap{author, bit})
		return
	}
	bitmaps[i].revs |= bit
}

// of returns the author of a revision, or "" if the revision was not added.
func (a authorship) of(rev engine.Rev) string {
	block, bit := locate(rev)
	for _, b := range a[block] {
		if b.revs&bit != 0 {
			return b.author
		}
	}
	return ""
}

// revsOf returns the revisions of an author in ascending order.
func (a authorship) revsOf(author string) (revs []engine.Rev) {
	for _, block := range slices.Sorted(maps.Keys(a)) {
		for _, b := range a[block] {
			if b.author != author {
				continue
			}
			// Visit the set bits from the lowest up. rest &= rest - 1 clears the lowest.
			for rest := b.revs; rest != 0; rest &= rest - 1 {
				revs = append(revs, block*revsPerBlock+engine.Rev(bits.TrailingZeros64(rest)))
			}
		}
	}
	return revs
}
