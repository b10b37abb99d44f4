package syncer

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"kvsh/engine"
	"kvsh/engine/history"
)

func (s *storeEnd) beginRound(ctx context.Context, since status) (roundStart, error) {
	if err := s.prepare(ctx); err != nil {
		return roundStart{}, err
	}
	s.readPoint, s.hasReceived = nil, false
	state, err := s.advanceToNewest(ctx)
	if err != nil {
		return roundStart{}, err
	}
	s.sharedUpTo = 0
	if state.isWatermarkValid {
		s.sharedUpTo = state.watermark
	}
	changed, isComplete, err := s.catchUp(ctx, &state, since.position)
	if err != nil {
		return roundStart{}, err
	}
	s.batchLimit = 0 // What the store has refused earlier must not split the transactions of this round.

	result := roundStart{status: since}
	if !isComplete || since.rev != s.reportedUpTo {
		newest, err := s.positionOf(ctx, s.reportedUpTo)
		if err != nil {
			return roundStart{}, err
		}
		result.status = status{position: newest}
	}
	result.clock = state.now
	if isComplete {
		result.entries, isComplete, err = s.readMetadata(ctx, changed)
	} else {
		result.wasEmpty, err = s.hasNoMetadata(ctx)
	}
	result.needsFullCompare = !isComplete
	return result, err
}

// advanceToNewest sets s.reportedUpTo to the newest revision, and returns the state of the store at that revision.
func (s *storeEnd) advanceToNewest(ctx context.Context) (state storeState, err error) {
	err = s.View(ctx, func(tx engine.Tx) (err error) {
		s.reportedUpTo = tx.Rev()
		state, err = s.stateIn(tx)
		return err
	})
	return state, err
}

// catchUp makes the cut of a round, at s.reportedUpTo or later, and returns the sorted ids of the notes that have changed after
// since. isComplete is false if the log cannot tell which those are.
func (s *storeEnd) catchUp(ctx context.Context, state *storeState, since position) (changed []string, isComplete bool, err error) {
	newest := s.reportedUpTo
	hasSince, err := s.hasPosition(ctx, since)
	if err != nil {
		return nil, false, err
	}
	s.recentAuthors, s.authorByRev, s.erasures = nil, nil, nil
	if !state.isWatermarkValid {
		return nil, false, s.makeCutFromAllKeys(ctx)
	}

	isComplete = hasSince
	scan := logScan{writesAfter: state.watermark, metadataAfter: never}
	if isComplete {
		scan.metadataAfter = since.rev
	}
	err = scan.run(ctx, s.Store, newest)
	if isComplete && errors.Is(err, errLogUnusable) { // the part after the watermark may still be usable
		isComplete = false
		scan.metadataAfter = never
		err = scan.run(ctx, s.Store, newest)
	}
	if err == nil {
		err = s.makeCut(ctx, &scan, state.now)
	}
	if errors.Is(err, errLogUnusable) {
		return nil, false, s.makeCutFromAllKeys(ctx)
	}
	if err != nil {
		return nil, false, err
	}
	s.recentAuthors = scan.authors
	if !isComplete {
		return nil, false, nil
	}
	for id := range scan.writtenKeys {
		scan.changedMetadata[id] = true
	}
	return slices.Sorted(maps.Keys(scan.changedMetadata)), true, nil
}

// readNotes returns the stored notes with the given ids. It stops early, with isComplete false, at a key whose value was lost:
// the other end may have to restore that key from an old write, which only a full comparison finds.
func (s *storeEnd) readMetadata(ctx context.Context, ids []string) (entries []keyedMetadata, isComplete bool, err error) {
	if len(ids) == 0 {
		return nil, true, nil
	}
	err = s.View(ctx, func(tx engine.Tx) error {
		entries = nil
		for i, id := range ids {
			if i%readAheadEntries == 0 && isOnServer(tx) {
				if err := readMetadataAhead(tx, ids[i:min(i+readAheadEntries, len(ids))]); err != nil {
					return err
				}
			}
			e, err := history.LastVersion(tx, syncFamily, id)
			if err != nil {
				return err
			}
			meta := decodeMetadata(&e)
			if meta.stamp == 0 {
				break
			}
			entries = append(entries, meta)
		}
		return nil
	})
	return entries, len(entries) == len(ids), err
}

func (s *storeEnd) hasNoMetadata(ctx context.Context) (isEmpty bool, err error) {
	err = s.View(ctx, func(tx engine.Tx) error {
		isEmpty = true
		for _, err := range scanMetadata(tx, idRange{}) {
			isEmpty = false
			return err
		}
		return nil
	})
	return isEmpty, err
}

// wait also polls once a second, because a rollback makes no commit that could wake it.
func (s *storeEnd) wait(ctx context.Context, since status) error {
	if err := s.prepare(ctx); err != nil {
		return err
	}
	if s.commits == nil {
		s.commits = make(chan error, 1)
		go s.watchCommits(since.rev, s.commits)
	}
	for {
		isPoll := false
		select {
		case <-ctx.Done():
			return ctx.Err()
		case err := <-s.commits:
			if errors.Is(err, engine.ErrHistoryGone) {
				s.commits = nil
				return nil
			}
			if err != nil {
				return err
			}
		case <-time.After(time.Second):
			isPoll = true
		}
		newest, err := engine.NewestRev(ctx, s.Store)
		if err != nil || newest != since.rev {
			return err
		}
		if isPoll {
			unchanged, err := s.hasPosition(ctx, since.position)
			if err != nil || !unchanged {
				return err
			}
		}
	}
}

// watchCommits sends nil after each commit, and finally the error that ends the watch. One watch serves the whole sync, because
// starting a watch takes longer than a commit.
func (s *storeEnd) watchCommits(after engine.Rev, commits chan<- error) {
	for _, err := range s.Watch(s.lifetime, after) {
		if err != nil {
			select {
			case commits <- err:
			case <-s.lifetime.Done():
			}
			return
		}
		select {
		case commits <- nil:
		default: // a wake-up is already pending
		}
	}
}
