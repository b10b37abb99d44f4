package syncer

import "math/bits"

// mayBeat reports whether write x may win over write y: x's author had seen y, or x is later by the writers' clocks, or a chain
// of such steps leads from x to y.
func (w *world) mayBeat(x, y int) bool {
	beaten := writeSet(1) << x
	for grown := true; grown; {
		grown = false
		for z := range w.writes {
			if beaten&(1<<z) != 0 || w.writes[z].key != w.writes[x].key || w.writes[z].clockTime == 0 {
				continue
			}
			for rest := beaten; rest != 0; rest &= rest - 1 {
				between := &w.writes[bits.TrailingZeros32(uint32(rest))]
				if between.past&(1<<z) != 0 || between.clockTime >= w.writes[z].clockTime {
					beaten |= 1 << z
					grown = true
					break
				}
			}
		}
	}
	return beaten&(1<<y) != 0
}

// checkWinner checks that one write may win over another. verb describes what happened, for the message.
func (w *world) checkWinner(winner, loser int, verb string) {
	switch {
	case w.violation != "" || winner == loser || loser < 0:
	case winner < 0:
		w.fail("something that nobody has written %s write %d", verb, loser)
	case w.writes[loser].past&(1<<winner) != 0:
		w.fail("write %d %s %d, whose writer had seen it", winner, verb, loser)
	case !w.skewed && w.writes[winner].past&(1<<loser) == 0 && w.writes[winner].trueTime < w.writes[loser].trueTime:
		w.fail("write %d %s %d, which is later", winner, verb, loser)
	case !w.mayBeat(winner, loser):
		w.fail("write %d %s %d, which it has not seen and which is later by all clocks", winner, verb, loser)
	}
}

// observeOwnWrite is called when a sync gives new metadata to a write that the copy already had.
func (c *cell) observeOwnWrite() {
	c.seen |= c.lost
	c.lost = 0
}

// observeAdoption is called before copy i replaces its write of key k with the sender's. recorded says whether it records a conflict.
func (w *world) observeAdoption(i, k, sender int, recorded bool) {
	c, from := &w.sites[i].cells[k], &w.sites[sender].cells[k]
	local, localBy := w.currentMetadata(i, k)
	hasValue := !from.metadata.lacksValue(&from.latest)
	if recorded {
		w.checkRecord(from.metadataBy, localBy)
	} else if local.stamp > unknownStamp || (local.stamp == unknownStamp && local.priorStamp == 0) { // otherwise damage has already replaced the write
		w.checkNoRecord(i, k, from.metadataBy, localBy, hasValue)
	}
	c.witness(w, from.metadataBy)
	if !w.onlyConverges() && local.stamp > unknownStamp {
		w.checkWinner(int(from.metadataBy)-1, int(c.metadataBy)-1, "replaces")
	}
	if !hasValue && w.visible(i, k) && from.metadata.isLive(w.clock(i)) {
		w.fail("key %d is hidden in copy %d, though no write has ended it", k, i)
	}
	if local.stamp <= unknownStamp {
		c.lost |= c.seen
		c.seen = 0
	}
	c.seen |= from.seen
}

// observeRejection is called when copy i keeps its write of key k, and records a conflict with the sender's.
func (w *world) observeRejection(i, k, sender int) {
	_, localBy := w.currentMetadata(i, k)
	loser := w.sites[sender].cells[k].metadataBy
	w.checkRecord(localBy, loser)
	w.sites[i].cells[k].witness(w, loser)
}

// stop ends the history and corrects the clocks. It clears whatever cannot affect finish, so that more worlds compare equal.
func (w *world) stop() {
	for i := range w.sites {
		w.sites[i].skew = 0
		for k := range keys {
			meta, by := w.currentMetadata(i, k)
			if meta.stamp > unknownStamp { // otherwise the write is lost
				w.finalWrites[i][k] = by
			}
		}
	}
	for i := range w.sites {
		w.sites[i].writeCount = 0
		for k := range keys { // no disk fails any more
			c := &w.sites[i].cells[k]
			c.shadowed, c.shadowedBy, c.unsynced = latestWrite{}, 0, 0
		}
	}
	w.backup = site{}
}

// finish syncs all copies, both now and after every value with a TTL has expired. It returns the violation of a law, or "".
func (w *world) finish() string {
	if !w.expiredEarly && !w.onlyConverges() {
		w.converge()
	}
	w.now += 20 * hour
	w.converge()
	if w.onlyConverges() || w.violation != "" {
		return w.violation
	}
	for k := range keys {
		first := &w.sites[0].cells[k]
		if first.metadataBy != 0 && first.metadata.stamp > unknownStamp {
			winner := &w.writes[first.metadataBy-1]
			if w.visible(0, k) != (!winner.deleted && (winner.expires == 0 || winner.expires > w.now)) {
				w.fail("key %d does not have the value of write %d", k, first.metadataBy-1)
			}
		}
		for i := range w.sites {
			w.checkWinner(int(first.metadataBy)-1, int(w.finalWrites[i][k])-1, "is there instead of")
		}
	}
	return w.violation
}

// converge syncs all pairs of copies until nothing changes, and checks that the copies are equal.
func (w *world) converge() {
	for round := 0; w.violation == ""; round++ {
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
			w.fail("the copies never stop writing")
		}
	}
	for k := range keys {
		first := &w.sites[0].cells[k]
		for i := range w.sites {
			c := &w.sites[i].cells[k]
			if !w.visible(i, k) && !w.visible(0, k) && max(c.metadata.stamp, first.metadata.stamp) <= unknownStamp {
				continue // neither copy knows anything about the key
			}
			if c.metadata.version != first.metadata.version || c.metadataBy != first.metadataBy || w.visible(i, k) != w.visible(0, k) {
				w.fail("key %d is %+v in copy %d, but %+v in copy 0", k, *c, i, *first)
			}
		}
	}
}

// valueOf returns the value of a write, given its number plus 1. No two writes have the same value.
func valueOf(write int8) []byte { return []byte{'v', byte(write)} }

// witness records that a copy has seen a write, given its number plus 1.
func (c *cell) witness(w *world, write int8) {
	c.witnessed |= 1<<(write-1) | w.writes[write-1].witnessed
}

// conflictCounts counts the decisions that the conflict law has checked, in all histories so far.
var conflictCounts struct{ recorded, unneeded, falseAfterDamage int }

// checkRecord checks a recorded conflict between two writes, given their numbers plus 1. It may be
// false only if a copy has lost its metadata or writes, or was rolled back to a state without them.
func (w *world) checkRecord(winner, loser int8) {
	conflictCounts.recorded++
	switch {
	case winner != loser && w.writes[winner-1].witnessed&(1<<(loser-1)) == 0:
	case w.lostMetadata || w.lostVector:
		conflictCounts.falseAfterDamage++
	default:
		w.fail("false conflict: the author of write %d had seen write %d", winner-1, loser-1)
	}
}

// checkNoRecord checks that a write may replace key k in copy i without a conflict record. hasValue says
// that the sender still had the value of the write.
func (w *world) checkNoRecord(i, k int, winner, loser int8, hasValue bool) {
	conflictCounts.unneeded++
	won, lost := &w.writes[winner-1], &w.writes[loser-1]
	winnerExists := hasValue && !won.deleted && (won.expires == 0 || won.expires > w.clock(i))
	differs := winner != loser && (w.visible(i, k) || (lost.deleted && winnerExists))
	if differs && won.witnessed&(1<<(loser-1)) == 0 {
		w.fail("missed conflict: write %d replaces %d in copy %d, and its author had not seen it", winner-1, loser-1, i)
	}
}
