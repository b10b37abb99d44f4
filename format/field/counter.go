package field

import (
	"bytes"
	"math/bits"
	"slices"
)

// A counter finds the most frequent texts in a stream without remembering all of them. It uses the
// lossy counting of Manku and Motwani: whenever the counter grows too large, its owner calls prune,
// which forgets the rare texts.
//
// After n prunings, a text that the counter does not know has been counted at most n times. If that
// text is added again, its entry records n as the most occurrences that it may have missed. A count
// is therefore a lower bound, and count+missed is an upper bound.
//
// In a field of unique values, every text is added and soon forgotten. So the counter has its own
// hash table, which does not allocate for each text as a map would. The zero counter is empty.
type counter struct {
	entries []frequency
	texts   []byte // the texts of the entries, concatenated

	// slots is the hash table, with open addressing and linear probing. A slot holds 1 + an index
	// in entries, or 0 if it is free. The length is a power of two, and at most half of the slots
	// are used.
	slots []int32

	prunings int64 // the number of calls of prune
}

// A frequency says that a text has occurred count times since it was added, and up to missed times
// before that.
type frequency struct {
	hash          uint64
	count, missed int64
	start, end    int32 // the offsets of the text in counter.texts
}

func (c *counter) textOf(f *frequency) []byte { return c.texts[f.start:f.end] }

// increment counts another occurrence of a known text, whose hash is h. If the text is not known,
// it changes nothing and returns false.
func (c *counter) increment(text []byte, h uint64) bool {
	if len(c.slots) == 0 {
		return false
	}
	mask := uint64(len(c.slots) - 1)
	for i := h & mask; c.slots[i] != 0; i = (i + 1) & mask {
		f := &c.entries[c.slots[i]-1]
		if f.hash == h && bytes.Equal(c.textOf(f), text) {
			f.count++
			return true
		}
	}
	return false
}

// add counts the first occurrence of a text, for which increment has returned false.
func (c *counter) add(text []byte, h uint64) {
	start := len(c.texts)
	c.texts = append(c.texts, text...)
	c.entries = append(c.entries, frequency{hash: h, count: 1, missed: c.prunings, start: int32(start), end: int32(len(c.texts))})
	if 2*len(c.entries) > len(c.slots) {
		c.resize()
	} else {
		c.addSlot(len(c.entries) - 1)
	}
}

// addSlot enters an entry in the hash table.
func (c *counter) addSlot(entry int) {
	mask := uint64(len(c.slots) - 1)
	i := c.entries[entry].hash & mask
	for c.slots[i] != 0 {
		i = (i + 1) & mask
	}
	c.slots[i] = int32(entry + 1)
}

// resize rebuilds the hash table with more than twice as many slots as there are entries.
func (c *counter) resize() {
	c.slots = make([]int32, 2<<bits.Len(uint(len(c.entries))))
	for i := range c.entries {
		c.addSlot(i)
	}
}

// prune forgets each text whose upper bound does not exceed the new number of prunings.
func (c *counter) prune() {
	c.prunings++
	all := c.entries
	c.entries = c.entries[:0]
	clear(c.slots)

	// Compact the entries and their texts in place, and enter them in the hash table again.
	var end int32
	for _, f := range all {
		if f.count+f.missed > c.prunings {
			length := copy(c.texts[end:], c.textOf(&f))
			f.start, f.end = end, end+int32(length)
			end = f.end
			c.entries = append(c.entries, f)
			c.addSlot(len(c.entries) - 1)
		}
	}
	c.texts = c.texts[:end]
}

// release gives back the memory of forgotten texts.
func (c *counter) release() {
	c.entries, c.texts = slices.Clone(c.entries), slices.Clone(c.texts)
	c.resize()
}
