package syncer

import (
	"context"
	"errors"
	"maps"
	"slices"

	"kvsh/engine"
	"kvsh/engine/history"
)

// A sync runs in rounds, and each round starts with a call of beginRound on both ends. This file
// implements that call for a store. It has two jobs:
//
//  1. Store the sync metadata, which holds the version of a key, for the writes that users have
//     made. These are the writes after the sync watermark, a revision that the store records. That
//     also fixes the readPoint, the revision whose values the round sends.
//  2. Report the metadata that has changed since the last round, so that only those keys have to be
//     compared.
//
// One logScan, a pass over the recent commits, normally serves both. If the log cannot tell, job 1
// examines all keys instead, and job 2 asks the caller to compare all metadata.

// beginRound starts a round. since is the status of the store after the last round, if any.
func (s *storeEnd) beginRound(ctx context.Context, since status) (roundStart, error) {
	if err := s.prepare(ctx); err != nil {
		return roundStart{}, err
	}
	s.readPoint = nil

	state, err := s.advanceToNewest(ctx)
	if err != nil {
		return roundStart{}, err
	}

	// A write gets its metadata before it is sent, so the writes after the watermark have normally
	// not been shared. The exception is a write that was newer than the watermark when a round sent
	// it, because storeMissingMetadata does not advance the watermark over it.
	s.sharedUpTo = sharingUnknown
	if state.isWatermarkValid {
		s.sharedUpTo = state.watermark
	}

	changes, err := s.catchUp(ctx, &state, since.position)
	if err != nil {
		return roundStart{}, err
	}

	// Forget the batch sizes that the store has refused so far. They must not split the
	// transactions that this round merges.
	s.batchLimit = noBatchLimit

	if !changes.isKnown {
		return s.requestFullCompare(ctx, state.now)
	}
	return s.reportChanges(ctx, since, changes.ids, state.now)
}

// advanceToNewest makes the round cover all commits so far, by setting s.reportedUpTo to the newest
// revision. It returns the state of the store at that revision.
func (s *storeEnd) advanceToNewest(ctx context.Context) (state storeState, err error) {
	err = s.View(ctx, func(tx engine.Tx) (err error) {
		s.reportedUpTo = tx.Rev()
		state, err = s.stateIn(tx)
		return err
	})
	return state, err
}

// A changeList names the keys whose metadata has changed since the last round.
type changeList struct {
	ids     []string // the ids of their metadata, sorted
	isKnown bool     // false if the log cannot tell
}

// catchUp stores all missing metadata, sets the read point, and lists the changes after since.
func (s *storeEnd) catchUp(ctx context.Context, state *storeState, since position) (changeList, error) {
	// The position is gone if, for example, the store was rolled back.
	hasSince, err := s.hasPosition(ctx, since)
	if err != nil {
		return changeList{}, err
	}
	changesAfter := never
	if hasSince {
		changesAfter = since.rev
	}

	// The caches are valid for only one round.
	s.recentAuthors, s.authorByRev, s.erasures = nil, nil, nil

	if state.isWatermarkValid {
		changes, err := s.catchUpFromLog(ctx, state, changesAfter)
		if !errors.Is(err, errLogUnusable) {
			return changes, err
		}
	}
	return changeList{isKnown: false}, s.setReadPointFromAllKeys(ctx)
}

// catchUpFromLog is catchUp by means of a logScan. If changesAfter is never, it lists no changes.
// It returns errLogUnusable if the log cannot tell which writes lack metadata.
func (s *storeEnd) catchUpFromLog(ctx context.Context, state *storeState, changesAfter engine.Rev) (changeList, error) {
	scan := logScan{writesAfter: state.watermark, metadataAfter: changesAfter}
	err := scan.run(ctx, s.Store, s.reportedUpTo)
	if errors.Is(err, errLogUnusable) && scan.listsMetadata() {
		// The part of the log after the watermark may still be usable.
		return s.catchUpFromLog(ctx, state, never)
	}
	if err != nil {
		return changeList{}, err
	}

	if err := s.setReadPoint(ctx, &scan, state.now); err != nil {
		return changeList{}, err
	}
	s.recentAuthors = scan.authors
	if !scan.listsMetadata() {
		return changeList{isKnown: false}, nil
	}

	// setReadPoint has stored the metadata of the written keys after the scan, so add them here.
	for id := range scan.writtenKeys {
		scan.changedMetadata[id] = true
	}
	return changeList{ids: slices.Sorted(maps.Keys(scan.changedMetadata)), isKnown: true}, nil
}

// requestFullCompare returns the start of a round whose changes are unknown.
func (s *storeEnd) requestFullCompare(ctx context.Context, now int64) (roundStart, error) {
	newest, err := s.positionOf(ctx, s.reportedUpTo)
	if err != nil {
		return roundStart{}, err
	}
	isEmpty, err := s.hasNoMetadata(ctx)
	if err != nil {
		return roundStart{}, err
	}
	return roundStart{position: newest, clock: now, needsFullCompare: true, wasEmpty: isEmpty}, nil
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

// reportChanges returns the start of a round in which the metadata with the given ids has changed.
func (s *storeEnd) reportChanges(ctx context.Context, since status, ids []string, now int64) (roundStart, error) {
	current := since
	if since.rev != s.reportedUpTo {
		newest, err := s.positionOf(ctx, s.reportedUpTo)
		if err != nil {
			return roundStart{}, err
		}
		current = status{position: newest}
	}
	current.clock = now

	entries, err := s.readMetadata(ctx, ids)
	if err != nil {
		return roundStart{}, err
	}

	// If a write was destroyed, the other end may have to replace it with an old write, which
	// only a full comparison finds.
	hasDestroyedWrite := len(entries) < len(ids)
	current.needsFullCompare = hasDestroyedWrite
	return roundStart{status: current, entries: entries}, nil
}

// readMetadata returns the stored metadata with the given ids. It stops before the first entry that
// has no version, which means that the write of that key was destroyed.
func (s *storeEnd) readMetadata(ctx context.Context, ids []string) (entries []keyedMetadata, err error) {
	if len(ids) == 0 {
		return nil, nil
	}

	err = s.View(ctx, func(tx engine.Tx) error {
		entries = nil
		for batch := range slices.Chunk(ids, readAheadEntries) {
			if isOnServer(tx) {
				if err := readMetadataAhead(tx, batch); err != nil {
					return err
				}
			}
			for _, id := range batch {
				stored, err := history.LastVersion(tx, syncFamily, id)
				if err != nil {
					return err
				}
				meta := decodeMetadata(&stored)
				if !meta.hasVersion() {
					return nil
				}
				entries = append(entries, meta)
			}
		}
		return nil
	})
	return entries, err
}
