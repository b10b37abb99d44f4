package syncer

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"

	"kvsh/engine"
	"kvsh/engine/history"
)

// A merge applies the writes of another copy to this store, in one transaction (merge.go). This
// file maintains the conflict records in that transaction. A conflict is a write that lost to a
// concurrent write of the same key; see Conflict for the record.
//
//   - scanConflicts runs first, and counts the existing records.
//   - recordConflict adds a record, and the losing value, when two writes turn out to conflict.
//   - clearResolved removes a record when the user has restored its losing write in another copy.

// A verdict says which of two writes of a key has the greater version.
type verdict int

const (
	incomingWins verdict = iota
	localWins
)

// rank returns the two writes as winner and loser.
func (v verdict) rank(incoming, local *item) (winner, loser *item) {
	if v == localWins {
		return local, incoming
	}
	return incoming, local
}

// A loserPolicy says whether the losing value of a conflict is stored beside its record. The value
// is dropped only if the store refuses the transaction as too large otherwise.
type loserPolicy int

const (
	keepLosingValues loserPolicy = iota
	dropLosingValues
)

// A conflictStatus is the result of recordConflict.
type conflictStatus int

const (
	conflictAbsent conflictStatus = iota
	conflictRecorded
	conflictUnrecorded // the store already has MaxConflicts records
)

// outcomeFor returns the outcome that reports the status for a key.
func (c conflictStatus) outcomeFor(ref keyRef) outcome {
	return outcome{keyRef: ref, conflict: c != conflictAbsent, unrecorded: c == conflictUnrecorded}
}

// recordConflict checks whether the incoming and the local write conflict, given that v names the
// winner. If so, it writes a record, unless the store already has MaxConflicts of them.
func (m *merge) recordConflict(incoming *item, local *keyState, v verdict) (conflictStatus, error) {
	winner, loser := v.rank(incoming, &local.item)
	kind := m.state.classifyConflict(winner, loser, m.store.canStandIn)
	if kind == noConflict {
		return conflictAbsent, nil
	}

	if m.conflictCount >= MaxConflicts {
		return conflictUnrecorded, nil
	}
	m.conflictCount++

	// The record names both authors, and only the incoming item carries its author already.
	local.author = m.store.authorOf(m.ctx, findAuthorRev(m.tx, local))
	family, key := winner.split()
	record := conflictRecord{
		Family:        family,
		Key:           []byte(key),
		Winner:        sideOf(winner),
		Loser:         sideOf(loser),
		LostIncrement: kind == lostIncrement,
		WinnerStamp:   winner.stamp,
	}
	if m.isMadeHere(local) {
		record.Winner.IsLocal = v == localWins
		record.Loser.IsLocal = v == incomingWins
	}
	return conflictRecorded, m.writeConflict(history.ConflictHash(family, key), record, loser)
}

// writeConflict stores the record of a conflict and, if the policy allows, the losing value. Both
// are named after the hash of the key and the version of the loser.
func (m *merge) writeConflict(keyHash string, record conflictRecord, loser *item) error {
	encoded, err := json.Marshal(record)
	if err != nil {
		return err
	}

	name := fmt.Sprintf("%s%016x%016x", keyHash, uint64(loser.stamp), loser.tieBreaker)
	expires := m.tx.Now().Add(retentionOf(m.store.keep))
	set := func(key string, value []byte) {
		m.write(engine.Write{Family: history.ConflictFamily, Key: key, Value: value, Expires: expires})
	}

	set(history.ConflictRecordPrefix+name, encoded)
	if m.loserPolicy == keepLosingValues && !loser.noValue {
		set(history.ConflictValuePrefix+name, loser.value)
	}
	return nil
}

// maxExpiredPerMerge keeps the deletes of old records from filling a transaction on a server.
const maxExpiredPerMerge = 10

// scanConflicts sets m.conflictCount and m.hasConflicts from the stored records. Release 0.3.0 gave
// its records no expiry, so scanConflicts also deletes some that are past their retention.
func (m *merge) scanConflicts() error {
	m.hasConflicts = make(map[string]bool)
	cutoff := m.tx.Now().Add(-retentionOf(m.store.keep))
	deleted := 0

	records := engine.Range{Prefix: history.ConflictRecordPrefix, KeysOnly: true}
	for e, err := range m.tx.In(history.ConflictFamily).Scan(records) {
		if err != nil {
			return err
		}

		isOverdue := e.Expires.IsZero() && e.Stamp.Time().Before(cutoff)
		if isOverdue && deleted < maxExpiredPerMerge {
			deleted++
			m.deleteConflict(&Conflict{name: e.Key[len(history.ConflictRecordPrefix):]})
			continue
		}
		m.conflictCount++
		m.hasConflicts[history.ConflictHashIn(e.Key)] = true
	}
	return nil
}

// clearResolved removes the conflicts whose losing write an incoming write repeats, as it does
// after someone has resolved the conflict with Take in another copy. The record of a lost increment
// stays, because its winner and loser have the same value.
func (m *merge) clearResolved(incoming *item) error {
	family, key := incoming.split()
	if len(m.hasConflicts) == 0 || !m.hasConflicts[history.ConflictHash(family, key)] {
		return nil
	}

	conflicts, err := ConflictsOf(m.tx, family, key)
	if err != nil {
		return err
	}
	for _, c := range conflicts {
		isRepeated, err := m.repeatsLoser(incoming, &c)
		if err != nil {
			return err
		}
		if isRepeated && !c.LostIncrement {
			m.deleteConflict(&c)
		}
	}
	return nil
}

// repeatsLoser reports whether an incoming write has the same effect as the loser of a conflict.
func (m *merge) repeatsLoser(incoming *item, c *Conflict) (bool, error) {
	losingValue, err := c.LosingValue(m.tx)
	isValueMissing := errors.Is(err, engine.ErrNotFound)
	if err != nil && !isValueMissing {
		return false, err
	}

	if c.Loser.Deleted && incoming.deleted {
		return true, nil
	}
	if isValueMissing || incoming.noValue {
		return false, nil
	}
	return bytes.Equal(losingValue, incoming.value) && c.Loser.Expires.Equal(sideOf(incoming).Expires), nil
}

func (m *merge) deleteConflict(c *Conflict) {
	for _, w := range c.deletes() {
		m.write(w)
	}
}
