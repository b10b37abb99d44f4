package syncer

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"kvsh/engine"
)

// Before any value travels, a sync compares the sync metadata of its two ends (its sides; see
// end.go), which holds the version of each key. The greater version wins:
//
//	end 0       end 1        result
//	version 5   version 5    nothing to send
//	version 7   version 5    7 joins winners[1]; if the two may conflict, 5 joins losers[0]
//	version 7   not listed   7 joins winners[1], with one exception; see addMissing
//
// An incremental comparison passes the recent changes of both ends to compareEntries. A full
// comparison (compareAll) first finds the ranges of keys whose checksums differ, and then lists and
// compares those ranges page by page.

// A comparison works out which writes each of two ends needs. Its results are indexed by the
// receiving end. The caller must close it.
type comparison struct {
	scope           scope
	lastSync        [2]status // the status of each end after the last sync; zero if unknown
	incremental     bool      // only the keys whose metadata has changed since lastSync are compared
	tombstoneCutoff int64     // tombstones older than this may have been dropped; Unix milliseconds

	winners [2]keyQueue // writes that win at the receiver
	losers  [2]keyQueue // writes that lose at the receiver, which may have to record a conflict

	// returningKeys has a delete for each key that the sender may bring back to life, because the
	// receiver may have deleted it and dropped the tombstone. The deletes are only reported, as
	// Arrived.Back.
	returningKeys [2][]engine.Write
}

// close releases the temporary files of the results.
func (c *comparison) close() {
	for i := range c.winners {
		c.winners[i].reset()
		c.losers[i].reset()
	}
}

// compareEntries compares two lists of sync metadata, one from each end, which must be sorted by
// id.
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

// addNewer queues a key for which the receiver holds loser, and the other end holds the newer write
// winner. If the two may conflict, it also queues the loser for the other end, so that both ends
// can record the conflict.
func (c *comparison) addNewer(receiver int, winner, loser *keyedMetadata) {
	// A server has no store ID before its first sync. A copy that was restored from it before then
	// holds the same write with the tie-breaker noStoreID, which is no conflict.
	isRestoredWrite := loser.tieBreaker == noStoreID && loser.stamp == winner.stamp && loser.rev == winner.rev
	mayConflict := !isRestoredWrite && canConflict(&winner.metadata, &loser.metadata)

	c.winners[receiver].add(queuedKey{id: winner.id, rev: winner.rev, mayConflict: mayConflict})
	if mayConflict {
		sender := 1 - receiver
		c.losers[sender].add(queuedKey{id: loser.id, rev: loser.rev, mayConflict: true})
	}
}

// addMissing queues a key that the other end has listed and the receiver has not. A full comparison
// skips the key if it was deleted or had expired before the tombstone cutoff.
func (c *comparison) addMissing(receiver int, meta *keyedMetadata) {
	isLongGone := !meta.isLive(c.tombstoneCutoff) && meta.stamp.Time().UnixMilli() < c.tombstoneCutoff
	if isLongGone && !c.incremental {
		// The receiver has dropped its metadata for the key, and the sender soon will.
		return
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
	// A sync of one family uses no checksums, because the bounds of their ranges would reveal keys
	// of other families.
	ranges := c.scope.idRanges()
	if useSums && c.scope == "" {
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

// differingRanges returns the ranges in which the checksums of the two ends differ. The first end
// chooses the ranges, and adjacent ones that differ are joined.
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
	from := "" // where the range of sum begins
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

// compareRange compares the metadata in a range, one page from each end at a time. The two pages
// can end at different ids, so each step compares only the part that both cover.
func (c *comparison) compareRange(ctx context.Context, ends [2]end, ids idRange) error {
	for {
		var entries [2][]keyedMetadata
		covered := ids
		for i, e := range ends {
			page, err := e.list(ctx, covered)
			if err != nil {
				return err
			}
			entries[i] = page.entries
			covered.to = cmp.Or(page.next, covered.to)
		}

		// The second end was asked for no more than the first page covers, but its page may end
		// earlier. Drop the excess of the first page, which the next step lists again.
		if covered.to != "" {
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
