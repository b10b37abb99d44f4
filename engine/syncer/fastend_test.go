package syncer

import (
	"context"
	"math/bits"

	"kvsh/engine"
)

// A fastEnd is a cheap stand-in for storeEnd that works directly on the cells of a site. It keeps no log and no encoded keys.
type fastEnd struct {
	end        // nil; the model makes no other calls
	w          *world
	i, partner int
	inCommit   bool // the current call has begun a commit
}

// A mark stands for the position of a copy in the checkpoint that it shares with one partner.
type mark struct {
	known   bool
	changed [keys]bool // notes written since
}

func (e *fastEnd) site() *site { return &e.w.sites[e.i] }

func (e *fastEnd) position() position { return position{storeID: uint64(e.i), stamp: 1} }

func (e *fastEnd) identify(context.Context) (uint64, error) { return uint64(e.i), nil }

func (e *fastEnd) news(_ context.Context, since status) (news, error) {
	s, state := e.site(), e.w.stateOf(e.i)
	result := news{status: status{position: e.position(), clock: state.now}}
	result.rev = s.rev
	result.needsFullCompare = !since.isKnown() || !state.notesTrusted || !s.marks[e.partner].known
	for k := range s.cells {
		if !state.notesTrusted || s.cells[k].latest.rev > s.watermark {
			e.updateNote(k)
		}
	}
	if !state.notesTrusted {
		e.begin()
	}
	e.finish()
	result.wasEmpty = true
	for k := range s.cells {
		n := s.cells[k].note
		result.wasEmpty = result.wasEmpty && n == note{}
		if result.needsFullCompare || !s.marks[e.partner].changed[k] {
			continue
		}
		if n.stamp == 0 {
			result.needsFullCompare = true
			break
		}
		result.notes = append(result.notes, e.noteOf(k))
	}
	return result, nil
}

func (e *fastEnd) noteOf(k int) keyNote {
	return keyNote{keyRef: keyRef{id: noteIDs[k]}, note: e.site().cells[k].note}
}

func (e *fastEnd) sums(context.Context, []rangeSum) ([]rangeSum, error) {
	var sum rangeSum
	for k := range keys {
		n := &e.site().cells[k].note
		if n.stamp != 0 {
			hi, lo := bits.Mul64(uint64(n.stamp)^0x9e3779b97f4a7c15, n.tag<<8+uint64(k)+0xbf58476d1ce4e5b9)
			sum.hash[0] += hi ^ lo
		}
	}
	return []rangeSum{sum}, nil
}

func (e *fastEnd) list(context.Context, idRange) (page notePage, err error) {
	for k := range keys {
		n := e.noteOf(k)
		if n.stamp != 0 {
			page.notes = append(page.notes, n)
		}
	}
	return page, nil
}

func (e *fastEnd) read(_ context.Context, requests []readRequest) (items []item, err error) {
	if !isNoteID(requests[0].id) {
		return []item{checkpointItem(requests[0].id, e.loadCheckpoint())}, nil
	}
	for _, r := range requests {
		k := keyIndex(r.id)
		c := &e.site().cells[k]
		items = append(items, item{keyNote: e.noteOf(k), noValue: c.note.lacksValue(&c.latest), value: valueOf(c.noteBy)})
	}
	return items, nil
}

func (e *fastEnd) put(_ context.Context, items []item) (putResult, error) {
	result := putResult{position: e.position()}
	result.position.rev = e.site().rev
	if !isNoteID(items[0].id) {
		e.saveCheckpoint()
		return result, nil
	}
	for i := range items {
		order := e.merge(&items[i])
		if order > 0 {
			result.deferred = true
		} else if order < 0 {
			result.outcomes = append(result.outcomes, outcome{keyRef: items[i].keyRef, outdated: true})
		}
	}
	e.finish()
	return result, nil
}

// begin starts a commit, unless the current call has one.
func (e *fastEnd) begin() {
	if !e.inCommit {
		e.w.begin(e.i)
		e.inCommit = true
	}
}

// finish ends the current call. If the call has committed, every write has a note now.
func (e *fastEnd) finish() {
	if e.inCommit {
		s := e.site()
		s.watermark, s.syncedAt, s.needsCheck = s.rev, e.w.clock(e.i), false
		e.inCommit = false
	}
}

// updateNote gives the latest write of a key its current note.
func (e *fastEnd) updateNote(k int) {
	c, state := &e.site().cells[k], e.w.stateOf(e.i)
	n, by := e.w.currentNote(e.i, k)
	switch {
	case state.showsStale(&n, &c.latest):
		e.begin()
		n.rev = e.site().rev
		e.w.store(e.i, k, c.noteBy, true, 0)
		e.w.setNote(e.i, k, n, c.noteBy)
	case n != c.note:
		e.begin()
		c.observeOwnWrite()
		e.w.setNote(e.i, k, n, by)
	}
}

// merge adopts an incoming write if it wins, and returns 0. Otherwise it returns how its version compares to the local one.
func (e *fastEnd) merge(incoming *item) (order int) {
	w, state, k := e.w, e.w.stateOf(e.i), keyIndex(incoming.id)
	c, incomingBy := &e.site().cells[k], w.sites[e.partner].cells[k].noteBy
	localNote, localBy := w.currentNote(e.i, k)
	local := item{keyNote: keyNote{note: localNote}, noValue: localNote.lacksValue(&c.latest), value: valueOf(localBy)}
	if !state.wins(incoming, &local.note) {
		order = incoming.compare(local.version)
		if order < 0 && local.note == c.note && !local.hasDefeated(&incoming.note) && state.collide(&local, incoming) != noCollision {
			w.observeRejection(e.i, k, e.partner)
			e.begin()
			local.addRejected(incoming.note)
			w.setNote(e.i, k, local.note, c.noteBy)
		}
		return order
	}
	w.observeAdoption(e.i, k, e.partner, state.collide(incoming, &local) != noCollision)
	e.begin()
	n := incoming.note
	n.adopt(&local.note, localBy == incomingBy)
	n.rev = e.site().rev
	switch {
	case local.noValue && incoming.noValue:
	case !local.noValue && !incoming.noValue && c.latestBy == incomingBy && c.latest.expires == incoming.expires: // the same value
		n.rev = c.latest.rev
	default:
		w.store(e.i, k, incomingBy, incoming.noValue, incoming.expires)
	}
	w.setNote(e.i, k, n, incomingBy)
	return 0
}

// saveCheckpoint marks the present states of this copy and its partner.
func (e *fastEnd) saveCheckpoint() {
	e.begin()
	e.finish()
	partner, backup := &e.w.sites[e.partner], &e.w.backup
	e.site().marks[e.partner] = mark{known: true}
	partner.marks[e.i] = mark{known: true}
	if e.partner == copies-1 {
		backup.marks[e.i] = mark{known: backup.rev == partner.rev && backup.stamp == partner.stamp}
	}
}

// loadCheckpoint returns a placeholder for the checkpoint that saveCheckpoint has marked, or nil. Only its time matters.
func (e *fastEnd) loadCheckpoint() []byte {
	if !e.site().marks[e.partner].known {
		return nil
	}
	c := checkpoint{positions: [2]position{{stamp: 1, rev: engine.Rev(e.partner)}, {stamp: 1, rev: engine.Rev(e.i)}}, clock: e.w.now}
	return c.encode()
}
