package syncer

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"kvsh/engine"
)

// A comparison works out which writes each of two ends needs. Its results are indexed by the receiving end.
type comparison struct {
	scope           scope
	lastSync        [2]status
	incremental     bool  // only the keys whose metadata has changed since lastSync are compared
	tombstoneCutoff int64 // tombstones older than this may have been dropped; Unix milliseconds

	winners [2]keyQueue // writes that win at the receiver
	losers  [2]keyQueue // writes that lose at the receiver, which may have to record a conflict

	// returningKeys has a delete for each key that the sender may bring back, because the receiver
	// may have deleted it and dropped the tombstone. It becomes Arrived.Back.
	returningKeys [2][]engine.Write
}

// close releases the temporary files of the results.
func (c *comparison) close() {
	for i := range c.winners {
		c.winners[i].reset()
		c.losers[i].reset()
	}
}

// compareEntries compares the sync metadata of both ends, each sorted by id.
func (c *comparison) compareEntries(entries [2][]keyedMetadata) {
	a, b := c.scope.filterEntries(entries[0]), c.scope.filterEntries(entries[1])
	for len(a) > 0 || len(b) > 0 {
		order := compareFirstIDs(a, b)
		switch {
		case order < 0:
			c.addMissing(1, &a[0])
			a = a[1:]
		case order > 0:
			c.addMissing(0, &b[0])
			b = b[1:]
		default:
			versionOrder := a[0].compare(b[0].version)
			if versionOrder < 0 {
				c.addNewer(0, &b[0], &a[0])
			} else if versionOrder > 0 {
				c.addNewer(1, &a[0], &b[0])
			}
			a, b = a[1:], b[1:]
		}
	}
}

// compareFirstIDs compares the first ids of two lists. An empty list sorts last.
func compareFirstIDs(a, b []keyedMetadata) int {
	if len(a) == 0 || len(b) == 0 {
		return cmp.Compare(len(b), len(a))
	}
	return strings.Compare(a[0].id, b[0].id)
}

// addNewer handles a key for which the receiver has the write loser, and the other end has the newer write winner.
func (c *comparison) addNewer(receiver int, winner, loser *keyedMetadata) {
	// A server has no ID before its first sync, so a copy that was restored from it knows the same
	// write with the tie-breaker 0.
	isRestoredWrite := loser.tieBreaker == noStoreID && loser.stamp == winner.stamp && loser.rev == winner.rev
	mayConflict := !isRestoredWrite && canConflict(&winner.metadata, &loser.metadata)
	c.winners[receiver].add(queuedKey{id: winner.id, rev: winner.rev, mayConflict: mayConflict})
	if mayConflict {
		sender := 1 - receiver
		c.losers[sender].add(queuedKey{id: loser.id, rev: loser.rev, mayConflict: true})
	}
}

// addMissing handles a key whose metadata only the other end has listed.
func (c *comparison) addMissing(receiver int, meta *keyedMetadata) {
	isLongGone := !meta.isLive(c.tombstoneCutoff) && meta.stamp.Time().UnixMilli() < c.tombstoneCutoff
	if isLongGone && !c.incremental {
		return // the receiver has dropped its metadata, and the sender soon will
	}
	// If the receiver got this write in a sync before the tombstone cutoff, it may have deleted the
	// key and dropped the tombstone since.
	sender := &c.lastSync[1-receiver]
	if sender.isKnown() && sender.clock < c.tombstoneCutoff && meta.rev <= sender.rev {
		family, key := meta.split()
		c.returningKeys[receiver] = append(c.returningKeys[receiver], engine.Write{Family: family, Key: key, Delete: true})
	}
	c.winners[receiver].add(queuedKey{id: meta.id, rev: meta.rev})
}

// compareAll compares all metadata in the scope. With useSums, it skips the ranges whose checksums
// match.
func (c *comparison) compareAll(ctx context.Context, ends [2]end, useSums bool) error {
	ranges := c.scope.idRanges()
	if useSums && c.scope == "" { // the bounds of the ranges would reveal keys of other families
		var err error
		ranges, err = differingRanges(ctx, ends)
		if err != nil {
			return err
		}
	}
	for _, ids := range ranges {
		if err := c.compareRange(ctx, ends, ids); err != nil {
			return err
		}
	}
	return nil
}

// differingRanges returns the ranges in which the checksums of the two ends differ. It joins adjacent ranges.
func differingRanges(ctx context.Context, ends [2]end) ([]idRange, error) {
	here, err := ends[0].sums(ctx, nil)
	if err != nil {
		return nil, err
	}
	there, err := ends[1].sums(ctx, here)
	if err != nil {
		return nil, err
	}
	var ranges []idRange
	from := ""
	for i, sum := range here {
		last := len(ranges) - 1
		switch {
		case sum.hash == there[i].hash && sum.count == there[i].count:
		case last >= 0 && ranges[last].to == from:
			ranges[last].to = sum.to
		default:
			ranges = append(ranges, idRange{from, sum.to})
		}
		from = sum.to
	}
	return ranges, nil
}

// compareRange compares the metadata in a range, one page at a time.
func (c *comparison) compareRange(ctx context.Context, ends [2]end, ids idRange) error {
	for {
		var entries [2][]keyedMetadata
		covered := ids // shrinks to the part that both pages cover
		for i, e := range ends {
			page, err := e.list(ctx, covered)
			if err != nil {
				return err
			}
			entries[i] = page.entries
			covered.to = cmp.Or(page.next, covered.to)
		}
		if covered.to != "" { // the second page may have ended before the first
			count, _ := slices.BinarySearchFunc(entries[0], covered.to, compareID)
			entries[0] = entries[0][:count]
		}
		c.compareEntries(entries)
		if covered.to == ids.to {
			return nil
		}
		ids.from = covered.to
	}
}
