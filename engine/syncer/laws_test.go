package syncer

import (
	"fmt"
	"math/bits"
)

// later reports whether x may count instead of y: its writer had seen y, or wrote later by the clocks, or one of both is true
// for a write between them.
func (w *world) later(x, y int) bool {
	ok := set(1) << x
	for grown := true; grown; {
		grown = false
		for z := range w.all {
			if ok&(1<<z) != 0 || w.all[z].key != w.all[x].key || w.all[z].says == 0 {
				continue
			}
			for u := ok; u != 0; u &= u - 1 {
				t := &w.all[bits.TrailingZeros32(uint32(u))]
				if t.past&(1<<z) != 0 || t.says >= w.all[z].says {
					ok, grown = ok|1<<z, true
					break
				}
			}
		}
	}
	return ok&(1<<y) != 0
}

// check notes a slip if write f must not count instead of write l.
func (w *world) check(f, l int, what string) {
	switch {
	case w.slip != "" || f == l || l < 0:
	case f < 0:
		w.slip = fmt.Sprintf("something that nobody has written %s write %d", what, l)
	case w.all[l].past&(1<<f) != 0:
		w.slip = fmt.Sprintf("write %d %s %d, whose writer had seen it", f, what, l)
	case !w.skewed && w.all[f].past&(1<<l) == 0 && w.all[f].at < w.all[l].at:
		w.slip = fmt.Sprintf("write %d %s %d, which is later", f, what, l)
	case !w.later(f, l):
		w.slip = fmt.Sprintf("write %d %s %d, which it has not seen and which is later by all clocks", f, what, l)
	}
}

// stop sets the clocks right and ends the history. Then worlds are equal if end has the same to do.
func (w *world) stop() {
	for i := range w.sites {
		w.sites[i].skew = 0
		for k := range keys {
			c, p := &w.sites[i].cells[k], w.place(i)
			switch n := p.look(c.note, c.last); {
			case n.stamp <= unknown: // lost
			case n == c.note:
				w.have[i][k] = c.of
			default:
				w.have[i][k] = c.by
			}
		}
	}
	for i := range w.sites {
		w.sites[i].made = 0
		for k := range keys { // no disk fails any more
			c := &w.sites[i].cells[k]
			c.under, c.older, c.fresh = last{}, 0, 0
		}
	}
	w.backup = site{}
}

// end lets all copies meet, at once and when every value has expired that can, and returns how a law is broken, or "".
func (w *world) end() string {
	if !w.early && !w.scars() {
		w.meet()
	}
	w.now += 20 * hour
	w.meet()
	if w.scars() || w.slip != "" {
		return w.slip
	}
	for k := range keys {
		first := &w.sites[0].cells[k]
		if first.of != 0 && first.note.stamp > unknown {
			if x := &w.all[first.of-1]; w.visible(0, k) != (!x.del && (x.until == 0 || x.until > w.now)) {
				w.slip = fmt.Sprintf("key %d does not have the value of write %d", k, first.of-1)
			}
		}
		for i := range w.sites {
			w.check(int(first.of)-1, int(w.have[i][k])-1, "is there instead of")
		}
	}
	return w.slip
}

// meet lets all copies meet until nothing changes. Then they are equal.
func (w *world) meet() {
	for round := 0; w.slip == ""; round++ {
		wrote := false
		for i := range copies {
			for j := i + 1; j < copies; j++ {
				wrote = w.sync(i, j, 0) || wrote
			}
		}
		if !wrote {
			break
		}
		if round == 5 {
			w.slip = "the copies never stop to write"
		}
	}
	for k := range keys {
		first := &w.sites[0].cells[k]
		for i := range w.sites {
			c := &w.sites[i].cells[k]
			if !w.visible(i, k) && !w.visible(0, k) && max(c.note.stamp, first.note.stamp) <= unknown {
				continue // nobody knows anything
			}
			if w.slip == "" && (c.note.version != first.note.version || c.of != first.of || w.visible(i, k) != w.visible(0, k)) {
				w.slip = fmt.Sprintf("key %d is %+v in copy %d, but %+v in copy 0", k, *c, i, *first)
			}
		}
	}
}

// valueOf returns the value of a write, given its number plus 1. No two writes have the same value.
func valueOf(write int8) []byte { return []byte{'v', byte(write)} }

// witness notes that a copy has seen a write, given its number plus 1.
func (c *cell) witness(w *world, write int8) { c.witnessed |= 1<<(write-1) | w.all[write-1].saw }

// conflictCounts counts the decisions that the conflict law has checked, in all histories so far.
var conflictCounts struct{ recorded, unneeded, falseAfterDamage int }

// checkRecord checks a recorded conflict between two writes, given their numbers plus 1. It may be false only if a copy has lost
// its notes or writes, or has gone back to a state without them.
func (w *world) checkRecord(winner, loser int8) {
	conflictCounts.recorded++
	switch {
	case winner != loser && w.all[winner-1].saw&(1<<(loser-1)) == 0:
	case w.blind || w.lostLineage:
		conflictCounts.falseAfterDamage++
	case w.slip == "":
		w.slip = fmt.Sprintf("false conflict: the author of write %d had seen write %d", winner-1, loser-1)
	}
}

// checkNoRecord checks that a write may replace key k in copy i without a conflict record. hasValue says
// that the sender still had the value of the write.
func (w *world) checkNoRecord(i, k int, winner, loser int8, hasValue bool) {
	conflictCounts.unneeded++
	won, lost := &w.all[winner-1], &w.all[loser-1]
	winnerExists := hasValue && !won.del && (won.until == 0 || won.until > w.now+w.sites[i].skew)
	differs := winner != loser && (w.visible(i, k) || lost.del && winnerExists)
	if differs && won.saw&(1<<(loser-1)) == 0 && w.slip == "" {
		w.slip = fmt.Sprintf("missed conflict: write %d replaces %d in copy %d, and its author had not seen it", winner-1, loser-1, i)
	}
}
