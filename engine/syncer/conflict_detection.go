package syncer

import "bytes"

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
//	"a"                  "b"                  lostUpdate, unless an Equivalence excuses it
//	"a" with a TTL       "a" without one      lostUpdate, and likewise the other way round
//	"a"                  "a"                  noConflict, unless one is an increment
//	4 incremented to 5   "5"                  lostIncrement, since the sum may have to be 6
//
// A write counts as an increment if it is one, or builds on one, that the other write does not
// build on. So the two differ in metadata.increment.
//
// conflict_history.go rules out some more conflicts, with the help of the store's history.

// A conflictKind says what is discarded when one write of a key wins over another.
type conflictKind uint8

const (
	noConflict    conflictKind = iota
	lostUpdate                 // a different value, or a delete
	lostIncrement              // the values are equal, but one write is an increment
)

// classifyConflict reports what is discarded when winner wins over loser. Both items must have been
// read with their values.
func (s *storeState) classifyConflict(winner, loser *item, canStandIn Equivalence) conflictKind {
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

	if !s.differAtMostInValue(winner, loser) {
		return lostUpdate
	}
	if !bytes.Equal(winner.value, loser.value) && !canStandIn.excuses(winner, loser) {
		return lostUpdate
	}
	if winner.increment != loser.increment {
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

// canConflict reports whether two writes can cause a new conflict, as far as their metadata tells
// without the values. A conflict is not new if the winner's copy has already met the loser.
func canConflict(winner, loser *metadata) bool {
	areBothDeletes := winner.deleted && loser.deleted
	if areBothDeletes {
		return false
	}
	return !winner.descendsFrom(loser) && !winner.hasBeaten(loser)
}

// An Equivalence reports whether the value a can stand in for the different value b, for example
// because both are encryptions of one text. Two concurrent writes are no conflict if the winning
// value can stand in for the losing one. The last write still wins.
type Equivalence func(a, b []byte) bool

// excuses reports whether nothing is lost when winner replaces the different value of loser. A nil
// Equivalence excuses nothing.
func (canStandIn Equivalence) excuses(winner, loser *item) bool {
	if canStandIn == nil || !canStandIn(winner.value, loser.value) {
		return false
	}

	// If the values are equivalent in only one direction, one side has changed the value. A
	// different expiry from the other side would then be discarded.
	return winner.expires == loser.expires || canStandIn(loser.value, winner.value)
}
