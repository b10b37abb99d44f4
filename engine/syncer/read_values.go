package syncer

import (
	"context"
	"slices"

	"kvsh/engine"
)

// An answer is the result of a read while it is being prepared.
type readResult struct {
	items           []item
	missingMetadata []int // the indexes of the items whose notes are not stored yet, in order
}

// readItems reads keys until it has maxBytes of them. Without a cut, it returns their newest writes.
func (s *storeEnd) readItems(ctx context.Context, requests []readRequest) (a readResult, err error) {
	refs := convertAll(requests, func(r *readRequest) keyRef { return r.keyRef })
	err = s.View(ctx, func(tx engine.Tx) error {
		a = readResult{items: make([]item, len(refs))}
		state, err := s.stateIn(tx)
		if err != nil {
			return err
		}
		size := 0
		add := func(i int, k *keyState) bool {
			a.items[i] = s.itemOf(tx, k)
			if k.needsUpdate {
				a.missingMetadata = append(a.missingMetadata, i)
			}
			size += a.items[i].size()
			return size < maxBytes
		}

		// The keys that have changed since the cut are put off, so that a server's log is read once for all of them.
		var overtaken []int
		err = state.readKeys(tx, refs, func(i int, k *keyState) bool {
			if !s.readPoint.hasChangedSince(k) || s.asksForLoser(&requests[i]) {
				return add(i, k)
			}
			refs[i] = k.keyRef // This adds the name of a long key.
			overtaken = append(overtaken, i)
			return true
		})
		if err != nil || len(overtaken) == 0 {
			return err
		}
		size = 0 // Each pass must go on until its own items fill the answer, or it would leave a gap.
		return s.readPoint.readKeys(tx, &state, pick(refs, overtaken), func(i int, k *keyState) bool { return add(overtaken[i], k) })
	})
	a.items = firstAnswer(a.items)
	a.missingMetadata = slices.DeleteFunc(a.missingMetadata, func(i int) bool { return i >= len(a.items) })
	slices.Sort(a.missingMetadata)
	return a, err
}

// pick returns the references at some indexes.
func pick(refs []keyRef, indexes []int) []keyRef {
	return convertAll(indexes, func(i *int) keyRef { return refs[*i] })
}

// itemOf returns the write of a key, with its author if that is known without a lookup.
func (s *storeEnd) itemOf(tx engine.Tx, k *keyState) item {
	x := k.item
	if k.isResurrected {
		x.value = nil
	}
	x.authorRev = findAuthorRev(tx, k)
	if x.authorRev == k.rev && k.rev <= s.reportedUpTo { // recentAuthors covers only the values that news has seen
		x.author = s.recentAuthors[k.id]
	}
	return x
}

// storeNotes stores the missing notes of an answer, and returns its items. It takes each unnoted item from the transaction that
// stores the note. A later read would not do, because a counter would have another write without a note by then.
func (s *storeEnd) storeMissingMetadata(ctx context.Context, a readResult) ([]item, error) {
	refs := convertAll(a.missingMetadata, func(i *int) keyRef { return a.items[*i].keyRef })
	notedSize := 0
	err := s.inBatches(convertAll(refs, (*keyRef).cost), s.metadataBatchSize(), func(from, to int) error {
		if notedSize >= maxBytes { // The values have grown, and firstAnswer drops the remaining items.
			return nil
		}
		var size int
		err := s.commit(ctx, plainSyncMessage, txSize{keys: to - from}, func(tx engine.Tx, state *storeState, yield func(engine.Write) bool) error {
			size = notedSize
			return state.readKeys(tx, refs[from:to], func(i int, k *keyState) bool {
				x := s.itemOf(tx, k)
				a.items[a.missingMetadata[from+i]] = x
				size += x.size()
				return s.yieldMetadata(tx, k, yield) && size < maxBytes
			})
		})
		if err == nil {
			notedSize = size
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return firstAnswer(a.items), nil
}

// size returns how much an item counts against maxBytes.
func (x *item) size() int { return len(x.value) + len(x.id) + len(x.name) }

// firstAnswer returns as many of the first items as fit in one answer.
func firstAnswer(items []item) []item {
	size := 0
	for i := range items {
		size += items[i].size()
		if size >= maxBytes {
			return items[:i+1]
		}
	}
	return items
}
