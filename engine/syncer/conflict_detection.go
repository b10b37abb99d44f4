package syncer

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"kvsh/engine"
	"kvsh/engine/history"
)

// A collision says what is lost when one write of a key wins over another.
type conflictKind uint8

const (
	noConflict    conflictKind = iota
	lostUpdate                 // a different value, or a delete
	lostIncrement              // both sides changed an integer to the same value
)

// collide reports what is lost when winner wins over loser. Both items have their values.
func (s *storeState) classifyConflict(winner, loser *item) conflictKind {
	isStale := loser.stamp == unknownStamp && loser.priorStamp != 0 // an older value that damage has exposed
	if loser.stamp == 0 || isStale || winner.descendsFrom(&loser.metadata) {
		return noConflict
	}
	winnerExists, loserExists := winner.exists(s.now), loser.exists(s.now)
	switch {
	case !loserExists && loser.deleted && winnerExists:
		return lostUpdate
	case !loserExists: // both sides have deleted the key, or the losing value has expired
		return noConflict
	case !winnerExists, !bytes.Equal(winner.value, loser.value), (winner.expires == 0) != (loser.expires == 0):
		return lostUpdate
	}
	// Two first writes with one tag come from copies of one directory, so they may share a value that was never noted.
	shareVersion := (winner.priorStamp != 0 && loser.priorStamp != 0) || winner.tieBreaker == loser.tieBreaker
	if shareVersion && isInteger(loser.value) {
		return lostIncrement
	}
	return noConflict
}

type equivalenceKey struct{}

// WithEquivalence returns a context for Sync, SyncPipe or Serve in which two concurrent writes of different values are no
// conflict if areEquivalent reports true for the values, for example because they are encryptions of one text. The last write
// still wins. It applies only to the stores in this process.
//
// The function reports whether a, the value that wins, can stand in for b. If the writes expire at different times, b must also
// be able to stand in for a.
func WithEquivalence(ctx context.Context, areEquivalent func(a, b []byte) bool) context.Context {
	return context.WithValue(ctx, equivalenceKey{}, areEquivalent)
}

// collideIn is collide with the equivalence of a context.
func (s *storeState) classifyConflictIn(ctx context.Context, winner, loser *item) conflictKind {
	kind := s.classifyConflict(winner, loser)
	areEquivalent, ok := ctx.Value(equivalenceKey{}).(func(a, b []byte) bool)
	if kind != lostUpdate || !ok {
		return kind
	}
	differOnlyInValue := winner.exists(s.now) && loser.exists(s.now) && (winner.expires == 0) == (loser.expires == 0)
	if !differOnlyInValue || !areEquivalent(winner.value, loser.value) {
		return kind
	}
	if winner.expires != loser.expires && !areEquivalent(loser.value, winner.value) {
		return kind // one side has changed the value, and the other side's expiry is lost
	}
	return noConflict
}

// mayCollide is collide for notes without values. It also reports false if the winner's copy has already met the loser.
func canConflict(winner, loser *metadata) bool {
	return !(winner.deleted && loser.deleted) && !winner.descendsFrom(loser) && !winner.hasBeaten(loser)
}

func isInteger(value []byte) bool {
	digits := bytes.TrimPrefix(bytes.TrimSpace(value), []byte("-"))
	return len(digits) > 0 && len(bytes.Trim(digits, "0123456789")) == 0
}

// isUnnotedAncestor reports whether the history shows that the local write replaced other, although its note does not say so.
// That happens if the database was copied or restored, and this copy overwrote the key before a sync gave it a note. Both
// copies have the common write under the same revision, so one lookup finds it.
func (s *storeEnd) isAncestorInHistory(ctx context.Context, tx engine.Tx, local *keyState, other *item) (bool, error) {
	past, ok := tx.(history.Tx)
	if !ok || !mayBeAncestorInHistory(local, other) {
		return false, nil
	}
	earliest, err := past.Earliest()
	if err != nil {
		return false, err
	}
	family, key := local.split()
	entry, err := past.VersionAt(family, key, max(other.rev, earliest))
	if err != nil {
		return false, ignoreHistoryGone(err)
	}
	if entry.Rev != other.rev {
		return s.hasErased(ctx, tx, local.keyName(), &other.metadata)
	}
	old := latestWriteOf(&entry)
	// A server has no ID before its first sync, so the writes in its earlier snapshots have the origin 0.
	isSameOrigin := other.tieBreaker == old.committerID || other.tieBreaker == 0 || old.committerID == 0
	isSameCommit := (isSameOrigin && other.stamp == old.stamp&timeMask) || other.tieBreaker == old.commitHash
	return isSameCommit && old.deleted == other.deleted && bytes.Equal(entry.Value, other.value), nil
}

// mayBeUnnotedAncestor reports whether isUnnotedAncestor has to consult the history.
func mayBeAncestorInHistory(local *keyState, other *item) bool {
	isEarlier := other.rev != 0 && other.rev < local.latest.rev
	return isEarlier && canConflict(&local.metadata, &other.metadata)
}

// hasErased reports whether forget has erased the write of another copy from the history of this store. The revision alone does
// not tell, because the copies may have used it for different commits.
func (s *storeEnd) hasErased(ctx context.Context, tx engine.Tx, name KeyName, other *metadata) (bool, error) {
	if s.erasures == nil {
		all, err := history.Erasures(tx)
		if err != nil {
			return false, err
		}
		s.erasures = &all
	}
	covers := func(e engine.Erasure) bool {
		return e.Family == name.Family && e.Key == name.Key && e.First <= other.rev && other.rev <= e.Last
	}
	if !slices.ContainsFunc(*s.erasures, covers) {
		return false, nil
	}
	stamp, err := s.stampOf(ctx, other.rev)
	return stamp != 0 && stamp&timeMask == other.stamp, ignoreHistoryGone(err)
}

// maxLookBack is how many earlier versions isUnchanged examines.
const maxLookBack = 8

// isUnchanged reports whether a key still has the value of the last version that the author of other had seen. Then both sides
// have only written the old integer again, and no increment is lost. It reports false if the history cannot tell.
func isUnchanged(tx engine.Tx, local *keyState, other *metadata) (bool, error) {
	past, ok := tx.(history.Tx)
	if !ok {
		return false, nil
	}
	family, key := local.split()
	rev := local.latest.rev
	for i := 0; i < maxLookBack && rev > 1; i++ {
		entry, err := past.VersionAt(syncFamily, local.id, rev-1)
		if err != nil {
			return false, ignoreHistoryGone(err)
		}
		previous := decodeMetadata(&entry)
		if other.descendsFrom(&previous.metadata) {
			shared, err := past.VersionAt(family, key, previous.rev)
			return err == nil && bytes.Equal(shared.Value, local.value), ignoreHistoryGone(err)
		}
		rev = previous.rev
	}
	return false, nil
}

func ignoreHistoryGone(err error) error {
	if errors.Is(err, engine.ErrHistoryGone) {
		return nil
	}
	return err
}
