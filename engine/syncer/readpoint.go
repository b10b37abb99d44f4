package syncer

import (
	"context"
	"errors"

	"kvsh/engine"
)

// A readPoint is the one state of a store that a round of a sync sends, as in snapshot isolation.
// The newest values would not do: they can include half of a transaction that was committed during
// the round, whose other keys the round has not listed. Later writes are left to the next round.
//
// A version must be durable before another copy sees it, so a state qualifies only if the sync
// metadata of all its writes is stored. This file finds such a state while others keep writing, and
// rewind.go reads it. For example:
//
//	revision  commit
//	10        the sync watermark: all writes up to here have metadata
//	11        a user sets a; a logScan, which lists the keys of recent commits, finds it
//	12        a user sets b; the sync's transaction reads this revision, and extends the scan to it
//	13        a user sets c, which on a server can happen during that transaction
//	14        the sync commits the metadata of a and b
//
// The round then sends the values of revision 12 with the metadata of revision 14.
type readPoint struct {
	rev         engine.Rev // the revision that holds the values
	metadataRev engine.Rev // the revision that holds their metadata; not before rev
	time        int64      // when the read point was chosen, in Unix milliseconds

	// pastBytes is how much of a server's log the round has read to get back to the read point.
	pastBytes int

	// rejections has the incoming writes that were beaten in this round, by metadata id.
	rejections map[string]rejection
}

func newReadPoint(rev, metadataRev engine.Rev, now int64) *readPoint {
	return &readPoint{rev: rev, metadataRev: metadataRev, time: now, rejections: make(map[string]rejection)}
}

// maxReadPointAttempts ends the race with programs that keep changing more keys than the store
// accepts in one transaction.
const maxReadPointAttempts = 3

// setReadPoint stores the metadata of the writes that a scan has found, and sets s.readPoint. If
// other programs keep making its transaction too large, it leaves the round without a read point,
// and returns nil. If the scan cannot be continued, it returns errLogUnusable.
//
// The scan must begin at or before the watermark, and end at s.reportedUpTo, the last commit that
// the round covers. If others write meanwhile, both the scan and s.reportedUpTo advance.
func (s *storeEnd) setReadPoint(ctx context.Context, scan *logScan, now int64) (err error) {
	watermark := scan.writesAfter
	if len(scan.writtenKeys) == 0 && !isWatermarkDue(watermark, scan.upTo) {
		s.readPoint = newReadPoint(scan.upTo, scan.upTo, now)
		return nil
	}

	// The final transaction has to store all remaining metadata, so work off a large backlog first.
	if len(scan.writtenKeys) > s.metadataBatchSize() {
		watermark, err = s.storeBacklog(ctx, scan, watermark)
		if err != nil {
			return err
		}
	}

	for range maxReadPointAttempts {
		point, err := s.commitReadPoint(ctx, scan, watermark)
		if err == nil {
			s.readPoint = point
			return nil
		}
		if !errors.Is(err, engine.ErrTooLarge) {
			return err
		}

		watermark, err = s.storeBacklog(ctx, scan, watermark)
		if err != nil {
			return err
		}
	}
	return nil
}

// isWatermarkDue reports whether the watermark is so far behind a revision that advancing it is
// worth a commit.
func isWatermarkDue(watermark, rev engine.Rev) bool {
	return rev > watermark+engine.Rev(checkpointEvery)
}

// storeBacklog stores the metadata of the scanned writes after the watermark, in as many
// transactions as it takes, and returns the new watermark.
func (s *storeEnd) storeBacklog(ctx context.Context, scan *logScan, watermark engine.Rev) (engine.Rev, error) {
	newWatermark := scan.upTo
	if err := s.updateMetadata(ctx, scan.writtenAfter(watermark), newWatermark); err != nil {
		return 0, err
	}

	// s.reportedUpTo has advanced only over this end's own commits, which the scan can skip.
	scan.upTo = s.reportedUpTo
	return newWatermark, nil
}

// commitReadPoint stores all missing metadata in one transaction, and returns the revision that
// this transaction reads as the read point. watermark serves only to estimate its size.
//
// On a server, users may write between that revision and the commit. Another sync cannot, because
// both would change the watermark.
func (s *storeEnd) commitReadPoint(ctx context.Context, scan *logScan, watermark engine.Rev) (*readPoint, error) {
	var now int64
	storeRest := func(tx engine.Tx, state *storeState, yield func(engine.Write) bool) error {
		wasRepairedOrRolledBack := !state.isWatermarkValid || tx.Rev() < scan.upTo
		if wasRepairedOrRolledBack {
			return errLogUnusable
		}
		if err := scan.extendTo(ctx, s.Store, tx); err != nil {
			return err
		}
		s.reportedUpTo = tx.Rev()
		now = state.now

		refs := scan.writtenAfter(state.watermark)
		if err := s.yieldMetadataOf(tx, state, refs, yield); err != nil {
			return err
		}
		if len(refs) > 0 || isWatermarkDue(state.watermark, tx.Rev()) {
			state.advanceWatermark(tx.Rev())
		}
		return nil
	}

	size := txSize{keys: len(scan.writtenAfter(watermark))}
	committed, err := s.commitRev(ctx, plainSyncMessage, size, storeRest)
	if err != nil {
		return nil, err
	}

	// If the transaction had nothing to write, the metadata was already complete at scan.upTo.
	metadataRev := max(scan.upTo, committed)
	return newReadPoint(scan.upTo, metadataRev, now), nil
}

// setReadPointFromAllKeys is setReadPoint for a store whose log cannot tell which writes lack
// metadata. It examines every key, and needs the log only for the writes that are made meanwhile.
func (s *storeEnd) setReadPointFromAllKeys(ctx context.Context) error {
	if err := s.updateAllMetadata(ctx); err != nil {
		return err
	}
	examinedUpTo := s.reportedUpTo

	state, err := s.advanceToNewest(ctx)
	if err != nil {
		return err
	}
	err = s.setReadPointAfter(ctx, max(examinedUpTo, state.watermark), state.now)
	if errors.Is(err, errLogUnusable) {
		// This round has no read point, and the next round must find the later writes.
		s.reportedUpTo = examinedUpTo
		return nil
	}
	return err
}

// setReadPointAfter calls setReadPoint with a scan of the writes after the watermark.
func (s *storeEnd) setReadPointAfter(ctx context.Context, watermark engine.Rev, now int64) error {
	scan := logScan{writesAfter: watermark, metadataAfter: never}
	if err := scan.run(ctx, s.Store, s.reportedUpTo); err != nil {
		return err
	}
	return s.setReadPoint(ctx, &scan, now)
}
