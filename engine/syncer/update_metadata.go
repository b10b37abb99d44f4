package syncer

import (
	"context"
	"errors"

	"kvsh/engine"
	"kvsh/engine/history"
)

// Programs write to a store without knowing that it is synced, so the sync metadata of a key lags
// behind its value. The keyState of such a key has needsUpdate set, and holds the metadata that the
// key should have. This file stores that metadata, and then advances the sync watermark: the
// revision up to which every write has metadata.

// updateAllMetadata scans the whole store, and stores the metadata of every key that needs it.
func (s *storeEnd) updateAllMetadata(ctx context.Context) error {
	updateAll := func(tx engine.Tx, state *storeState, yield func(engine.Write) bool) error {
		var readErr error
		scanErr := state.forEachKey(tx, func(k *keyState) bool {
			if !k.needsUpdate {
				return true
			}
			readErr = k.readIncrement(tx)
			return readErr == nil && k.yieldUpdates(tx.Now(), s.keep, yield)
		})
		state.advanceWatermark(tx.Rev())
		return errors.Join(scanErr, readErr)
	}
	_, isDone, err := s.tryLoader(ctx, plainSyncMessage, updateAll)
	if isDone || err != nil {
		return err
	}

	// One large transaction is not possible, so find the keys first and update them in batches.
	refs, scannedRev, err := s.findKeysToUpdate(ctx)
	if err != nil {
		return err
	}
	return s.updateMetadata(ctx, refs, scannedRev)
}

// findKeysToUpdate returns all keys that need an update, and the revision at which they need it.
func (s *storeEnd) findKeysToUpdate(ctx context.Context) (refs []keyRef, scannedRev engine.Rev, err error) {
	err = s.View(ctx, func(tx engine.Tx) error {
		refs, scannedRev = nil, tx.Rev()
		state, err := s.stateIn(tx)
		if err != nil {
			return err
		}
		return state.forEachKey(tx, func(k *keyState) bool {
			if k.needsUpdate {
				refs = append(refs, k.clone())
			}
			return true
		})
	})
	return refs, scannedRev, err
}

// updateMetadata stores the metadata of some keys in batches. They must include every key that
// needed an update at the revision upTo, because the last batch advances the watermark to it.
func (s *storeEnd) updateMetadata(ctx context.Context, refs []keyRef, upTo engine.Rev) error {
	hasCommits := upTo > 0
	updateBatch := func(from, to int) error {
		isLastBatch := to == len(refs)
		update := func(tx engine.Tx, state *storeState, yield func(engine.Write) bool) error {
			err := s.yieldMetadataOf(tx, state, refs[from:to], yield)
			if isLastBatch && hasCommits {
				state.advanceWatermark(upTo)
			}
			return err
		}
		return s.commit(ctx, plainSyncMessage, txSize{keys: to - from}, update)
	}

	if len(refs) == 0 {
		// The watermark advances all the same.
		return updateBatch(0, 0)
	}
	return s.inBatches(convertAll(refs, (*keyRef).cost), s.metadataBatchSize(), updateBatch)
}

// metadataPerCommit limits the metadata entries that one transaction stores on a server. If a
// second sync runs on the same store, the transaction may be able to commit only during a turn, a
// short lease for which the server makes the other writers wait. So the transaction must be small.
const metadataPerCommit = 500

// metadataBatchSize returns how many metadata entries one transaction should store.
func (s *storeEnd) metadataBatchSize() int {
	if _, isLoader := s.Store.(history.Loader); isLoader {
		return maxKeys
	}
	return metadataPerCommit
}

// yieldMetadataOf reads some keys, and calls yieldMetadata for each.
func (s *storeEnd) yieldMetadataOf(tx engine.Tx, state *storeState, refs []keyRef, yield func(engine.Write) bool) error {
	return state.readKeys(tx, refs, func(_ int, k *keyState) bool { return s.yieldMetadata(tx, k, yield) })
}

// yieldMetadata yields the writes that a key needs, if any. It returns false if yield does.
func (s *storeEnd) yieldMetadata(tx engine.Tx, k *keyState, yield func(engine.Write) bool) bool {
	// Metadata that names the revision of its write stays true if the key is written again before
	// the commit. So on a server, such a write does not have to abort the transaction.
	namesItsWrite := k.rev != thisCommit && !k.isResurrected
	if server, isServer := tx.(serverTx); isServer && namesItsWrite {
		server.IgnoreChanges(k.split())
		server.IgnoreChanges(history.IncrementFamily, history.IncrementKey(k.split()))
	}
	return !k.needsUpdate || k.yieldUpdates(tx.Now(), s.keep, yield)
}
