package syncer

import (
	"bytes"
	"context"
)

// When two writes of a key meet, the greater version wins. This file decides whether that discards
// a change of the user, which is a conflict. It compares two items, each of which is a value with
// its sync metadata.
//
// There is no conflict if the winner descends from the loser, which means that its writer had seen
// the loser. Otherwise the writes are concurrent, and their effects decide:
//
//	winner               loser                result
//	anything             an expired value     noConflict
//	deleted or expired   deleted              noConflict
//	a value              deleted              lostUpdate
//	deleted or expired   a value              lostUpdate
//	"a"                  "b"                  lostUpdate
//	"a" with a TTL       "a" without one      lostUpdate, and likewise the other way round
//	"a"                  "a"                  noConflict
//	4 changed to 5       4 changed to 5       lostIncrement, since the sum may have to be 6
//
// conflict_history.go rules out some more conflicts, with the help of the store's history.

// A conflictKind says what is discarded when one write of a key wins over another.
type conflictKind uint8

const (
	noConflict    conflictKind = iota
	lostUpdate                 // a different value, or a delete
	lostIncrement              // both sides changed an integer to the same value
)

// classifyConflict reports what is discarded when winner wins over loser. Both items must have been
// read with their values.
func (s *storeState) classifyConflict(winner, loser *item) conflictKind {
	// If damage has destroyed the losing write, its store holds at most an older value of the key,
	// and replacing that value discards no change.
	isRealWrite := loser.hasVersion() && !loser.isWriteDestroyed()
	if !isRealWrite || winner.descendsFrom(&loser.metadata) {
		return noConflict
	}

	if !loser.exists(s.now) {
		isDeleteUndone := loser.deleted && winner.exists(s.now)
		if isDeleteUndone {
			return lostUpdate
		}
		return noConflict
	}

	if !s.differAtMostInValue(winner, loser) || !bytes.Equal(winner.value, loser.value) {
		return lostUpdate
	}
	if mayShareEarlierValue(winner, loser) && isInteger(loser.value) {
		return lostIncrement
	}
	return noConflict
}

// differAtMostInValue reports whether both writes have live values, and either both or neither
// have a TTL. The times at which they expire may differ.
func (s *storeState) differAtMostInValue(a, b *item) bool {
	bothExist := a.exists(s.now) && b.exists(s.now)
	return bothExist && a.hasExpiry() == b.hasExpiry()
}

// mayShareEarlierValue reports whether two writes may have started from a common value of the key.
func mayShareEarlierValue(a, b *item) bool {
	bothReplacedAWrite := !a.isFirstWrite() && !b.isFirstWrite()

	// The tie-breaker of a version is normally the ID of its store. Copies of one directory have the
	// same ID, and may share a value that never got metadata, so that its successors look like first
	// writes.
	areFromCopiedDirectory := a.tieBreaker == b.tieBreaker
	return bothReplacedAWrite || areFromCopiedDirectory
}

// isInteger reports whether a value is a decimal integer, apart from surrounding white space.
func isInteger(value []byte) bool {
	digits := bytes.TrimPrefix(bytes.TrimSpace(value), []byte("-"))
	return len(digits) > 0 && len(bytes.Trim(digits, "0123456789")) == 0
}

// canConflict reports whether two writes can cause a new conflict, as far as their metadata tells
// without the values. A conflict is not new if the winner's copy has already met the loser.
func canConflict(winner, loser *metadata) bool {
	areBothDeletes := winner.deleted && loser.deleted
	if areBothDeletes {
		return false
	}
	return !winner.descendsFrom(loser) && !winner.hasBeaten(loser)
}

// equivalenceKey is the context key for the function of WithEquivalence.
type equivalenceKey struct{}

// WithEquivalence returns a context for Sync, SyncPipe or Serve in which two concurrent writes of
// different values are no conflict if areEquivalent reports true for the values, for example
// because they are encryptions of one text. The last write still wins. It applies only to the
// stores in this process.
//
// The function reports whether a, the value that wins, can stand in for b. If the writes expire at
// different times, b must also be able to stand in for a.
func WithEquivalence(ctx context.Context, areEquivalent func(a, b []byte) bool) context.Context {
	return context.WithValue(ctx, equivalenceKey{}, areEquivalent)
}

// classifyConflictIn is like classifyConflict, but applies the equivalence of ctx, if it has one.
func (s *storeState) classifyConflictIn(ctx context.Context, winner, loser *item) conflictKind {
	kind := s.classifyConflict(winner, loser)
	canStandIn, hasEquivalence := ctx.Value(equivalenceKey{}).(func(a, b []byte) bool)
	if kind != lostUpdate || !hasEquivalence {
		return kind
	}

	if !s.differAtMostInValue(winner, loser) || !canStandIn(winner.value, loser.value) {
		return lostUpdate
	}
	if winner.expires != loser.expires && !canStandIn(loser.value, winner.value) {
		// One side has changed the value, and the other side's expiry is discarded.
		return lostUpdate
	}
	return noConflict
}
