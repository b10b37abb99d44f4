package syncer

import (
	"context"
	"errors"

	"kvsh/engine"
)

// A cut is the one state of a store that a round sends, like the consistent cut of a distributed snapshot. news chooses it, and
// read answers from it. The newest values would not do: they can include half of a transaction that was committed after news,
// whose other keys the round has not listed. Writes after the cut are left to the next round.
//
// A version must be durable before another copy sees it, so a state can be the cut only if all its writes have stored notes.
// This file finds such a state while others keep writing, and rewind.go reads it.
type readPoint struct {
	rev         engine.Rev // holds the values
	metadataRev engine.Rev // holds the notes of those values; not before rev
	time        int64      // when the cut was made, in Unix milliseconds

	pastBytes  int                  // how much of a server's log the round has read to get back to the cut
	rejections map[string]rejection // by note id
}

func newCut(rev, metadataRev engine.Rev, now int64) *readPoint {
	return &readPoint{rev: rev, metadataRev: metadataRev, time: now, rejections: make(map[string]rejection)}
}

// maxCutAttempts ends the race with writers that keep changing more keys than the store accepts in one transaction.
const maxCutAttempts = 3

// makeCut gives a note to every write that a scan up to s.reportedUpTo has found, and sets s.cut. If others have written
// meanwhile, it advances both the scan and s.reportedUpTo. If it cannot catch up with them, the round has no cut.
func (s *storeEnd) makeCut(ctx context.Context, scan *logScan, now int64) error {
	notedUpTo := scan.writesAfter
	if len(scan.writtenKeys) == 0 && !isWatermarkDue(notedUpTo, scan.upTo) {
		s.readPoint = newCut(scan.upTo, scan.upTo, now)
		return nil
	}

	noteInBatches := func() error {
		err := s.updateMetadata(ctx, scan.writtenAfter(notedUpTo), scan.upTo)
		notedUpTo = scan.upTo
		scan.upTo = s.reportedUpTo // The scan can skip the commits that this end has just made.
		return err
	}
	if len(scan.writtenKeys) > s.metadataBatchSize() {
		if err := noteInBatches(); err != nil {
			return err
		}
	}

	for range maxCutAttempts {
		err := s.commitCut(ctx, scan, txSize{keys: len(scan.writtenAfter(notedUpTo))})
		if !errors.Is(err, engine.ErrTooLarge) {
			return err
		}
		if err := noteInBatches(); err != nil {
			return err
		}
	}
	return nil
}

// isWatermarkDue reports whether the watermark is so far behind a revision that advancing it is worth a commit.
func isWatermarkDue(watermark, rev engine.Rev) bool {
	return rev > watermark+engine.Rev(checkpointEvery)
}

// commitCut stores all missing notes in one transaction, and makes the cut at the revision which that transaction reads. On a
// server, users may write between that revision and the commit. Another sync cannot, because both would change the watermark.
func (s *storeEnd) commitCut(ctx context.Context, scan *logScan, size txSize) error {
	var now int64
	committed, err := s.commitRev(ctx, plainSyncMessage, size, func(tx engine.Tx, state *storeState, yield func(engine.Write) bool) error {
		if !state.isWatermarkValid || tx.Rev() < scan.upTo { // The store has just been repaired or rolled back.
			return errLogUnusable
		}
		if err := scan.extendTo(ctx, s.Store, tx); err != nil {
			return err
		}
		s.reportedUpTo, now = tx.Rev(), state.now
		refs := scan.writtenAfter(state.watermark)
		err := state.readKeys(tx, refs, func(_ int, k *keyState) bool { return s.yieldMetadata(tx, k, yield) })
		if len(refs) > 0 || isWatermarkDue(state.watermark, tx.Rev()) {
			state.advanceWatermark(tx.Rev())
		}
		return err
	})
	if err == nil {
		s.readPoint = newCut(scan.upTo, max(scan.upTo, committed), now)
	}
	return err
}

// makeCutFromAllKeys is makeCut for a store whose log cannot tell which writes lack a note. It examines every key, and needs the
// log only for the writes that are made meanwhile.
func (s *storeEnd) makeCutFromAllKeys(ctx context.Context) error {
	if err := s.updateAllMetadata(ctx); err != nil {
		return err
	}
	notedUpTo := s.reportedUpTo
	state, err := s.advanceToNewest(ctx)
	if err != nil {
		return err
	}
	scan := logScan{writesAfter: max(notedUpTo, state.watermark), metadataAfter: never}
	err = scan.run(ctx, s.Store, s.reportedUpTo)
	if err == nil {
		err = s.makeCut(ctx, &scan, state.now)
	}
	if errors.Is(err, errLogUnusable) { // The round has no cut, and the next round must find the later writes.
		s.reportedUpTo = notedUpTo
		return nil
	}
	return err
}
