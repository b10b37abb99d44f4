package syncer

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"kvsh/engine"
	"kvsh/engine/history"
)

// A putResult says what a store did with the items that it was given.
type putResult struct {
	position item // of the store afterwards
	written  int  // number of items that won, and changed their key or caused a conflict
	deferred bool // an item won but came without its value, so it must be offered again; see takes
	outcomes []outcome
}

// An outcome is what the caller of put needs to know about one key.
type outcome struct {
	id, name   string // as in item
	outdated   bool   // the store has a newer write
	recovered  bool   // the store had lost the key
	conflict   bool   // one of the two writes lost without having been seen
	unrecorded bool   // the conflict was not recorded, because the store has MaxConflicts of them
	tooLarge   bool   // the store does not accept a value of this size, so nothing was written
}

func (o *outcome) key() KeyName {
	x := item{id: o.id, name: o.name}
	keyFamily, key := x.split()
	return KeyName{Family: keyFamily, Key: key}
}

// put writes the items that win over what is here, and records the conflicts between the two, whichever side wins.
func (s *storeEnd) put(ctx context.Context, items []item) (putResult, error) {
	var result putResult
	commitPart := func(part []item, keepValues bool) error {
		var m merge
		_, err := s.commit(ctx, mergeMessage(part), len(part), func(tx engine.Tx, p *place, yield func(engine.Write) bool) error {
			m = merge{ctx: ctx, store: s, tx: tx, place: p, yield: yield, keepValues: keepValues}
			return m.run(part)
		})
		if err == nil {
			result.written += m.result.written
			result.deferred = result.deferred || m.result.deferred
			result.outcomes = append(result.outcomes, m.result.outcomes...)
		}
		return err
	}
	err := s.inParts(items, func(part []item) error {
		err := commitPart(part, true)
		if len(part) > 1 || !errors.Is(err, engine.ErrTooLarge) {
			return err
		}
		s.most = 0 // one value was to blame, not the number of keys
		err = commitPart(part, false)
		if !errors.Is(err, engine.ErrTooLarge) {
			return err
		}
		skipped := outcome{id: part[0].id, name: part[0].name, tooLarge: true}
		if s.forOldClient { // which would take the key for written
			return &TooLargeError{Keys: []KeyName{skipped.key()}}
		}
		result.outcomes = append(result.outcomes, skipped)
		return nil
	})
	if err != nil {
		return result, err
	}
	result.position, err = s.position(ctx, s.at)
	return result, err
}

// A merge is one attempt to write incoming items in one transaction.
type merge struct {
	ctx        context.Context
	store      *storeEnd
	tx         engine.Tx
	place      *place
	yield      func(engine.Write) bool
	keepValues bool // store the losing value of a conflict

	conflictCount int
	hasConflicts  map[string]bool // by history.ConflictHash
	stopped       bool            // yield has returned false
	result        putResult
}

func (m *merge) write(w engine.Write) bool {
	m.stopped = m.stopped || !m.yield(w)
	return !m.stopped
}

func (m *merge) run(items []item) error {
	m.hasConflicts = make(map[string]bool)
	for e, err := range m.tx.In(history.ConflictFamily).Scan(engine.Range{Prefix: history.ConflictRecordPrefix, KeysOnly: true}) {
		if err != nil {
			return err
		}
		m.conflictCount++
		m.hasConflicts[history.ConflictHashIn(e.Key)] = true
	}
	var mergeErr error
	err := m.place.readEach(m.tx, items, func(i int, here *state) bool {
		incoming := items[i]
		switch {
		case !isNote(incoming.id):
			m.write(engine.Write{Family: family, Key: incoming.id, Value: incoming.value})
		case m.place.takes(&incoming.note, &here.note, incoming.gone):
			mergeErr = m.adopt(&incoming, here)
		default:
			mergeErr = m.reject(&incoming, here)
		}
		return mergeErr == nil && !m.stopped
	})
	return errors.Join(err, mergeErr)
}

// adopt replaces what is here with an incoming write.
func (m *merge) adopt(incoming *item, here *state) error {
	result := outcome{id: incoming.id, name: incoming.name, recovered: here.stamp <= unknown && here.base != 0}
	if err := m.recordConflict(m.narrowAncestors(incoming, here), &here.item, here, &result); err != nil {
		return err
	}
	if result.conflict || m.place.changesKey(incoming, &here.item) {
		m.result.written++
	}
	if result.conflict || result.recovered {
		m.result.outcomes = append(m.result.outcomes, result)
	}
	sameValue := !here.gone && !incoming.gone && here.newest.expires == incoming.expires && bytes.Equal(here.value, incoming.value)
	incoming.take(&here.note, sameValue)
	incoming.of = 0 // this transaction
	switch {
	case here.gone && incoming.gone:
	case sameValue:
		incoming.of = here.newest.rev
	default:
		keyFamily, key := incoming.split()
		w := engine.Write{Family: keyFamily, Key: key, Value: incoming.value, Delete: incoming.gone}
		if incoming.expires != 0 && !incoming.gone {
			w.Expires = time.UnixMilli(incoming.expires)
		}
		m.write(w)
		if err := m.clearResolved(incoming); err != nil {
			return err
		}
	}
	m.write(incoming.write(m.tx.Now(), m.store.keep))
	return nil
}

// changesKey reports whether readers see a difference when incoming replaces old. A sync and its dry run both count by this rule.
func (p *place) changesKey(incoming, old *item) bool {
	exists, existed := !incoming.gone && incoming.isLive(p.now), !old.gone && old.isLive(p.now)
	if !exists || !existed {
		return exists != existed
	}
	return incoming.expires != old.expires || !bytes.Equal(incoming.value, old.value)
}

// narrowAncestors improves on the ancestors of a write that has passed through an older release, which says only that its author
// had seen a certain stamp. The author cannot have seen a write that has never left this store, even if that write is earlier.
func (m *merge) narrowAncestors(incoming *item, here *state) *item {
	isMadeHere := here.tag == m.store.id || here.lineage.unpack().writer == m.store.writer
	isUnshared := isMadeHere && m.store.sharedUpTo != 0 && here.of > m.store.sharedUpTo
	if incoming.lineage != "" || !isUnshared || incoming.base < here.stamp {
		return incoming
	}
	narrowed := *incoming
	narrowed.base = here.stamp - 1
	return &narrowed
}

// reject keeps what is here.
func (m *merge) reject(incoming *item, here *state) error {
	order := incoming.compare(here.version)
	if order > 0 {
		m.result.deferred = true
	}
	if order < 0 {
		result := outcome{id: incoming.id, name: incoming.name, outdated: true}
		if !here.hasDefeated(&incoming.note) {
			if err := m.recordConflict(&here.item, incoming, here, &result); err != nil {
				return err
			}
		}
		if result.conflict {
			here.addRejected(incoming.note)
			here.noted = false
		}
		m.result.outcomes = append(m.result.outcomes, result)
	}
	if !here.noted {
		here.writes(m.tx.Now(), m.store.keep, m.write)
	}
	return nil
}

// recordConflict writes a record if winner and loser collide, and says so in result. One of the two is the item of here.
func (m *merge) recordConflict(winner, loser *item, here *state, result *outcome) error {
	kind := m.place.collide(winner, loser)
	if kind == noCollision {
		return nil
	}
	if kind == lostIncrement {
		incoming := winner
		if winner == &here.item {
			incoming = loser
		}
		unchanged, err := isUnchanged(m.tx, here, &incoming.note)
		if unchanged || err != nil {
			return err
		}
	}
	result.conflict = true
	if m.conflictCount >= MaxConflicts {
		result.unrecorded = true
		return nil
	}
	m.conflictCount++
	here.author = m.store.authorOf(m.ctx, findAuthorRev(m.tx, here))
	keyFamily, key := winner.split()
	record, err := json.Marshal(conflictRecord{
		Family: keyFamily, Key: []byte(key), Winner: sideOf(winner), Loser: sideOf(loser), LostIncrement: kind == lostIncrement,
	})
	if err != nil {
		return err
	}
	name := fmt.Sprintf("%s%016x%016x", history.ConflictHash(keyFamily, key), uint64(loser.stamp), loser.tag)
	m.write(engine.Write{Family: history.ConflictFamily, Key: history.ConflictRecordPrefix + name, Value: record})
	if m.keepValues && !loser.gone {
		m.write(engine.Write{Family: history.ConflictFamily, Key: history.ConflictValuePrefix + name, Value: loser.value})
	}
	return nil
}

// clearResolved removes the conflicts whose losing write an incoming write repeats: somebody has taken it in another copy.
func (m *merge) clearResolved(incoming *item) error {
	keyFamily, key := incoming.split()
	if len(m.hasConflicts) == 0 || !m.hasConflicts[history.ConflictHash(keyFamily, key)] {
		return nil
	}
	conflicts, err := ConflictsOf(m.tx, keyFamily, key)
	if err != nil {
		return err
	}
	for _, c := range conflicts {
		value, err := c.LosingValue(m.tx)
		if err != nil && !errors.Is(err, engine.ErrNotFound) {
			return err
		}
		sameValue := err == nil && !incoming.gone && bytes.Equal(value, incoming.value) && c.Loser.Expires.Equal(sideOf(incoming).Expires)
		if !c.LostIncrement && (sameValue || c.Loser.Deleted && incoming.deleted) {
			for _, w := range c.deletes() {
				m.write(w)
			}
		}
	}
	return nil
}
