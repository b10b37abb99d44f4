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

// A syncPosition stands for the position of a copy in the checkpoint that it shares with one
// partner.
type syncPosition struct {
	known   bool
	changed [keys]bool // metadata written since
}

func (e *fastEnd) site() *site { return &e.w.sites[e.i] }

func (e *fastEnd) position() position { return position{storeID: uint64(e.i), stamp: 1} }

func (e *fastEnd) identify(context.Context) (uint64, error) { return uint64(e.i), nil }

func (e *fastEnd) beginRound(_ context.Context, since status) (roundStart, error) {
	s, state := e.site(), e.w.stateOf(e.i)
	result := roundStart{position: e.position(), clock: state.now}
	result.rev = s.rev
	result.needsFullCompare = !since.isKnown() || !state.isWatermarkValid || !s.positions[e.partner].known
	for k := range s.cells {
		if !state.isWatermarkValid || s.cells[k].latest.rev > s.watermark {
			e.updateMetadata(k)
		}
	}
	if !state.isWatermarkValid {
		e.begin()
	}
	e.finish()
	result.wasEmpty = true
	for k := range s.cells {
		meta := s.cells[k].metadata
		result.wasEmpty = result.wasEmpty && meta == metadata{}
		if result.needsFullCompare || !s.positions[e.partner].changed[k] {
			continue
		}
		if meta.stamp == 0 {
			result.needsFullCompare = true
			break
		}
		result.entries = append(result.entries, e.metadataOf(k))
	}
	return result, nil
}

func (e *fastEnd) metadataOf(k int) keyedMetadata {
	return keyedMetadata{id: metadataIDs[k], metadata: e.site().cells[k].metadata}
}

func (e *fastEnd) sums(context.Context, []rangeChecksum) ([]rangeChecksum, error) {
	var sum rangeChecksum
	for k := range keys {
		meta := &e.site().cells[k].metadata
		if meta.stamp != 0 {
			hi, lo := bits.Mul64(uint64(meta.stamp)^0x9e3779b97f4a7c15, meta.tieBreaker<<8+uint64(k)+0xbf58476d1ce4e5b9)
			sum.hash[0] += hi ^ lo
		}
	}
	return []rangeChecksum{sum}, nil
}

func (e *fastEnd) list(context.Context, idRange) (page metadataPage, err error) {
	for k := range keys {
		meta := e.metadataOf(k)
		if meta.stamp != 0 {
			page.entries = append(page.entries, meta)
		}
	}
	return page, nil
}

func (e *fastEnd) read(_ context.Context, requests []readRequest) (items []item, err error) {
	if !isMetadataID(requests[0].id) {
		return []item{checkpointItem(requests[0].id, e.loadCheckpoint())}, nil
	}
	for _, r := range requests {
		k := keyIndex(r.id)
		c := &e.site().cells[k]
		items = append(items, item{keyedMetadata: e.metadataOf(k), noValue: c.metadata.lacksValue(&c.latest), value: valueOf(c.metadataBy)})
	}
	return items, nil
}

func (e *fastEnd) put(_ context.Context, items []item) (putResult, error) {
	result := putResult{position: e.position()}
	result.position.rev = e.site().rev
	if !isMetadataID(items[0].id) {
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

// finish ends the current call. If the call has committed, every write has metadata now.
func (e *fastEnd) finish() {
	if e.inCommit {
		s := e.site()
		s.watermark, s.syncedAt, s.needsCheck = s.rev, e.w.clock(e.i), false
		e.inCommit = false
	}
}

// updateMetadata gives the latest write of a key its current metadata.
func (e *fastEnd) updateMetadata(k int) {
	c, state := &e.site().cells[k], e.w.stateOf(e.i)
	meta, by := e.w.currentMetadata(e.i, k)
	switch {
	case state.isResurrected(&meta, &c.latest):
		e.begin()
		meta.rev = e.site().rev
		e.w.store(e.i, k, c.metadataBy, true, 0)
		e.w.setMetadata(e.i, k, meta, c.metadataBy)
	case meta != c.metadata:
		e.begin()
		c.observeOwnWrite()
		e.w.setMetadata(e.i, k, meta, by)
	}
}

// merge adopts an incoming write if it wins, and returns 0. Otherwise it returns how its version compares to the local one.
func (e *fastEnd) merge(incoming *item) (order int) {
	w, state, k := e.w, e.w.stateOf(e.i), keyIndex(incoming.id)
	c, incomingBy := &e.site().cells[k], w.sites[e.partner].cells[k].metadataBy
	localMetadata, localBy := w.currentMetadata(e.i, k)
	local := item{metadata: localMetadata, noValue: localMetadata.lacksValue(&c.latest), value: valueOf(localBy)}
	if !state.wins(incoming, &local.metadata) {
		order = incoming.compare(local.version)
		if order < 0 && local.metadata == c.metadata && !local.hasBeaten(&incoming.metadata) && state.classifyConflict(&local, incoming, nil) != noConflict {
			w.observeRejection(e.i, k, e.partner)
			e.begin()
			local.addRemoteLoser(incoming.metadata)
			w.setMetadata(e.i, k, local.metadata, c.metadataBy)
		}
		return order
	}
	w.observeAdoption(e.i, k, e.partner, state.classifyConflict(incoming, &local, nil) != noConflict)
	e.begin()
	meta := incoming.metadata
	meta.adopt(&local.metadata, localBy == incomingBy)
	meta.rev = e.site().rev
	switch {
	case local.noValue && incoming.noValue:
	case !local.noValue && !incoming.noValue && c.latestBy == incomingBy && c.latest.expires == incoming.expires: // the same value
		meta.rev = c.latest.rev
	default:
		w.store(e.i, k, incomingBy, incoming.noValue, incoming.expires)
	}
	w.setMetadata(e.i, k, meta, incomingBy)
	return 0
}

// saveCheckpoint records the present states of this copy and its partner.
func (e *fastEnd) saveCheckpoint() {
	e.begin()
	e.finish()
	partner, backup := &e.w.sites[e.partner], &e.w.backup
	e.site().positions[e.partner] = syncPosition{known: true}
	partner.positions[e.i] = syncPosition{known: true}
	if e.partner == copies-1 {
		backup.positions[e.i] = syncPosition{known: backup.rev == partner.rev && backup.stamp == partner.stamp}
	}
}

// loadCheckpoint returns a placeholder for the checkpoint that saveCheckpoint has recorded, or nil.
// Only its time matters.
func (e *fastEnd) loadCheckpoint() []byte {
	if !e.site().positions[e.partner].known {
		return nil
	}
	c := checkpoint{positions: [2]position{{stamp: 1, rev: engine.Rev(e.partner)}, {stamp: 1, rev: engine.Rev(e.i)}}, clock: e.w.now}
	return c.encode()
}
