package syncer

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"kvsh/engine"
)

// This file implements end.read, with which the other end fetches writes from a store. Each write
// travels as an item: its value, and its sync metadata, which has the version that decides whether
// it wins. Three rules shape the result:
//
//   - The values normally come from the round's readPoint, one revision of the store, so that
//     transactions arrive whole. A key that has changed since then is looked up in the history.
//   - A version must be durable before another copy sees it, so missing metadata is stored first.
//   - The result ends with the item that brings it to maxBytes. The caller asks again for the rest.

// read returns the writes for the first requests, in order.
func (s *storeEnd) read(ctx context.Context, requests []readRequest) ([]item, error) {
	if err := s.prepare(ctx); err != nil {
		return nil, err
	}

	result, err := s.readItems(ctx, requests)
	if errors.Is(err, errReadPointGone) {
		// The round goes on with the newest writes, and the next round completes their transactions.
		s.readPoint = nil
		result, err = s.readItems(ctx, requests)
	}
	if err != nil {
		return nil, err
	}

	items, err := s.storeMissingMetadata(ctx, result)
	if err != nil {
		return nil, err
	}
	s.addAuthors(ctx, items, requests)
	return items, nil
}

// A readResult holds the items that were read, before their metadata is known to be durable.
type readResult struct {
	// items[i] answers the request i.
	items []item

	// missingMetadata lists the items whose metadata is not stored yet.
	missingMetadata []requestedKey
}

// A requestedKey is a key together with the index of its request and its item.
type requestedKey struct {
	keyRef
	index int
}

func refsOf(keys []requestedKey) []keyRef {
	return convertAll(keys, func(k *requestedKey) keyRef { return k.keyRef })
}

// readItems reads the writes for the first requests in one transaction, and stores nothing.
//
// It makes two passes, so that a server's log is read only once for all the keys that have changed.
// Each pass stops when its own items reach maxBytes, and leaves the items of its later requests
// empty. Those items lie after the point at which the result is truncated, so they are not
// returned.
func (s *storeEnd) readItems(ctx context.Context, requests []readRequest) (readResult, error) {
	refs := convertAll(requests, func(r *readRequest) keyRef { return r.keyRef })
	var result readResult
	err := s.View(ctx, func(tx engine.Tx) error {
		result = readResult{items: make([]item, len(requests))}
		state, err := s.stateIn(tx)
		if err != nil {
			return err
		}

		changed, err := s.readNewest(tx, &state, requests, refs, &result)
		if err != nil || len(changed) == 0 {
			return err
		}
		return s.readFromHistory(tx, &state, changed, &result)
	})
	if err != nil {
		return readResult{}, err
	}

	result.truncate()
	return result, nil
}

// readNewest is the first pass. It adds the keys that are sent as their newest write to result, and
// returns the keys that have to be read at the read point instead. refs[i] is the key of
// requests[i].
func (s *storeEnd) readNewest(
	tx engine.Tx, state *storeState, requests []readRequest, refs []keyRef, result *readResult,
) (changed []requestedKey, err error) {
	size := 0
	err = state.readKeys(tx, refs, func(i int, k *keyState) bool {
		// The loser of a conflict is always the newest write, which is the user's last edit.
		if s.readPoint.hasChangedSince(k) && !requests[i].isLoser {
			// Unlike the request, k has the name of a key whose id is a hash. refs keeps that name
			// in case the transaction starts again.
			refs[i] = k.keyRef
			changed = append(changed, requestedKey{k.keyRef, i})
			return true
		}
		s.addItem(tx, result, i, k)
		size += result.items[i].size()
		return size < maxBytes
	})
	return changed, err
}

// readFromHistory is the second pass. It adds the keys that have changed since the read point.
func (s *storeEnd) readFromHistory(tx engine.Tx, state *storeState, changed []requestedKey, result *readResult) error {
	size := 0
	return s.readPoint.readKeys(tx, state, refsOf(changed), func(i int, k *keyState) bool {
		index := changed[i].index
		s.addItem(tx, result, index, k)
		size += result.items[index].size()
		return size < maxBytes
	})
}

// addItem makes the write of k the answer to the request with the given index.
func (s *storeEnd) addItem(tx engine.Tx, result *readResult, index int, k *keyState) {
	result.items[index] = s.itemOf(tx, k)
	if k.needsUpdate {
		result.missingMetadata = append(result.missingMetadata, requestedKey{k.keyRef, index})
	}
}

// itemOf returns the write of a key, with its author if that is known without a lookup.
func (s *storeEnd) itemOf(tx engine.Tx, k *keyState) item {
	write := k.item
	if k.isResurrected {
		// Damage has exposed this value, but the write to send is the key's deletion or expiry.
		write.value = nil
	}

	write.authorRev = findAuthorRev(tx, k)
	write.isEvent = write.authorRev == k.rev
	// At the start of the round, a scan of the log has noted who last wrote each recent key.
	isCoveredByLogScan := write.authorRev == k.rev && k.rev <= s.reportedUpTo
	if isCoveredByLogScan {
		write.author = s.recentAuthors[k.id]
	}
	return write
}

// truncate drops the items that do not fit in one answer, and sorts missingMetadata by index.
func (r *readResult) truncate() {
	r.items = truncateItems(r.items)
	isDropped := func(k requestedKey) bool { return k.index >= len(r.items) }
	r.missingMetadata = slices.DeleteFunc(r.missingMetadata, isDropped)
	slices.SortFunc(r.missingMetadata, func(a, b requestedKey) int { return cmp.Compare(a.index, b.index) })
}

// storeMissingMetadata makes the metadata of all items durable, and returns the items. There may be
// fewer than before, if values have grown since they were read.
func (s *storeEnd) storeMissingMetadata(ctx context.Context, result readResult) ([]item, error) {
	keys := result.missingMetadata
	costs := convertAll(keys, (*requestedKey).cost)
	room := maxBytes
	err := s.inBatches(costs, s.metadataBatchSize(), func(from, to int) error {
		if room <= 0 {
			// truncateItems drops the remaining items.
			return nil
		}
		size, err := s.storeAndReread(ctx, keys[from:to], result.items, room)
		if err != nil {
			return err
		}
		room -= size
		return nil
	})
	if err != nil {
		return nil, err
	}
	return truncateItems(result.items), nil
}

// storeAndReread stores the metadata of keys in one transaction, and replaces their items with the
// writes that this transaction sees. A later read would not do, because a busy key, such as a
// counter, would have another write without metadata by then.
//
// It stops once the new items take room bytes, and returns their size.
func (s *storeEnd) storeAndReread(ctx context.Context, keys []requestedKey, items []item, room int) (size int, err error) {
	store := func(tx engine.Tx, state *storeState, yield func(engine.Write) bool) error {
		// The transaction may run more than once.
		size = 0
		return state.readKeys(tx, refsOf(keys), func(i int, k *keyState) bool {
			reread := s.itemOf(tx, k)
			items[keys[i].index] = reread
			size += reread.size()
			return s.yieldMetadata(tx, k, yield) && size < room
		})
	}
	err = s.commit(ctx, plainSyncMessage, txSize{keys: len(keys)}, store)
	return size, err
}

// size returns how much an item counts against maxBytes.
func (x *item) size() int { return len(x.value) + len(x.id) + len(x.name) }

// truncateItems returns the items up to and including the one that brings their size to maxBytes.
func truncateItems(items []item) []item {
	size := 0
	for i := range items {
		size += items[i].size()
		if size >= maxBytes {
			return items[:i+1]
		}
	}
	return items
}
