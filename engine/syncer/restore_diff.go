package syncer

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"time"

	"kvsh/engine"
	"kvsh/engine/history"
)

// When a restored snapshot replaces a synced store, the next sync must spread the restored values
// instead of undoing them. Which write wins a sync is decided by the version in the sync metadata
// of its key. So the restored store gets this metadata:
//
//	old store   restored store   metadata
//	"a"         "a"              the version from the old store
//	"a"         "b"              an override
//	"a"         no value         an override that is a tombstone
//	no value    "b"              an override
//
// An override is metadata with a new version, which beats the version in the old store.

// A restoreDiff compares a restored store with the old store that it replaces, and collects the
// sync metadata that the restored store needs. It performs one step of a Restore, and updates its
// own copy of that Restore.
type restoreDiff struct {
	Restore

	old, restored           engine.Tx
	oldState, restoredState storeState

	// An override looks like a write that the restored store has made at the time of the restore.
	storeID uint64
	writer  uint32
	stamp   engine.Stamp

	// queue receives the result.
	queue *keyQueue
}

// run compares the keys that were written since the last step, or all keys.
func (d *restoreDiff) run(ctx context.Context, old Store) (err error) {
	d.stamp = engine.Stamp(0).Next(time.Now())

	// stateIn reads through the transaction that it is given, so this storeEnd needs no store.
	end := storeEnd{writer: d.writer}
	d.oldState, err = end.stateIn(d.old)
	if err != nil {
		return err
	}
	d.restoredState, err = end.stateIn(d.restored)
	if err != nil {
		return err
	}

	// Both sides need the same clock, or a key that expires just now would seem to differ.
	d.restoredState.now = d.oldState.now

	written, isKnown := keysWritten(ctx, old, d.comparedUpTo, d.old.Rev())
	d.comparedUpTo = d.old.Rev()
	if isKnown {
		return d.compareAgain(written)
	}
	return d.compareAll()
}

// compareAll compares every key of either store.
func (d *restoreDiff) compareAll() error {
	d.changedKeys, d.deletedKeys = 0, 0

	err := visitKeys(&d.oldState, d.old, func(old *keyState) error {
		if err := old.readIncrement(d.old); err != nil {
			return err
		}
		restored, err := d.restoredState.readKey(d.restored, old.keyRef)
		if err != nil {
			return err
		}
		return d.compareKey(old, &restored)
	})
	if err != nil {
		return err
	}

	// The second pass finds the keys that only the restored store has.
	return visitKeys(&d.restoredState, d.restored, func(restored *keyState) error {
		old, err := d.oldState.readKey(d.old, restored.keyRef)
		if err != nil || old.hasMetadataOrWrite() {
			return err
		}
		return d.compareKey(&old, restored)
	})
}

// visitKeys is like state.forEachKey, but stops at the first error of visit.
func visitKeys(state *storeState, tx engine.Tx, visit func(*keyState) error) error {
	var visitErr error
	scanErr := state.forEachKey(tx, func(k *keyState) bool {
		visitErr = visit(k)
		return visitErr == nil
	})
	return errors.Join(visitErr, scanErr)
}

// compareAgain compares the keys that were written to the old store since the last step. An earlier
// step may already have overridden and counted them.
func (d *restoreDiff) compareAgain(refs keySet) error {
	for _, ref := range refs {
		old, err := d.oldState.readKey(d.old, ref)
		if err != nil {
			return err
		}
		restored, err := d.restoredState.readKey(d.restored, old.keyRef)
		if err != nil {
			return err
		}

		// Take back the earlier count. compareKey counts the key again if it still differs.
		isOverridden := restored.tieBreaker == d.storeID
		if isOverridden {
			d.count(&restored.metadata, -1)
		}
		if err := d.compareKey(&old, &restored); err != nil {
			return err
		}
	}
	return nil
}

// compareKey overrides a key if the restore changes it. Otherwise the key keeps the version that it
// has in the old store. The snapshot may have another version, because it is from a peer, or
// because an earlier restore has overridden the key since.
func (d *restoreDiff) compareKey(old, restored *keyState) error {
	isChanged, err := d.isChanged(old, restored)
	if err != nil {
		return err
	}

	wanted := old.metadata
	if isChanged {
		wanted = d.newOverride(old, restored)
		d.count(&wanted, +1)
	}

	// There is no version to keep if the old store has never had the key, or if its write was
	// destroyed.
	if !wanted.hasVersion() || restored.hasStoredMetadata(wanted) {
		return nil
	}

	// Each store has its own revisions, so the metadata must point to the write in the restored
	// store.
	wanted.rev = restored.latest.rev
	d.queue.add(queuedMetadata(&keyedMetadata{keyRef: old.keyRef, metadata: wanted}))
	return nil
}

// isChanged reports whether the restore changes the existence, the value or the expiry of a key.
func (d *restoreDiff) isChanged(old, restored *keyState) (bool, error) {
	existed := old.isLive(d.oldState.now)
	exists := restored.latest.isLive(d.oldState.now)
	if !existed || !exists {
		return existed != exists, nil
	}
	if old.latest == restored.latest {
		return false, nil
	}

	// old may come from a scan, which leaves out the value.
	family, key := old.split()
	oldEntry, err := history.LastVersion(d.old, family, key)
	if err != nil {
		return false, err
	}
	return old.latest.expires != restored.latest.expires || !bytes.Equal(oldEntry.Value, restored.value), nil
}

// newOverride returns the metadata of a write that changes a key from its old state to its restored
// state.
func (d *restoreDiff) newOverride(old, restored *keyState) metadata {
	// The override must beat the old write even if the clock is behind.
	override := metadata{stamp: max(d.stamp, old.stamp+1), tieBreaker: d.storeID}

	// Its writer has seen all writes that the old store knew, so it conflicts with none of them.
	override.priorStamp = max(old.stamp, old.priorStamp)
	override.setParent(&old.metadata, d.writer)

	if restored.latest.isLive(d.oldState.now) {
		override.expires = restored.latest.expires
	} else {
		override.deleted = true
	}
	return override
}

// count adds delta to the number of changed keys and, if the override is a tombstone, to the number
// of deleted keys.
func (d *restoreDiff) count(override *metadata, delta int) {
	d.changedKeys += delta
	if override.deleted {
		d.deletedKeys += delta
	}
}

// hasMetadataOrWrite reports whether the store has any trace of the key.
func (k *keyState) hasMetadataOrWrite() bool { return k.metadata != (metadata{}) || k.latest.rev != 0 }

// hasStoredMetadata reports whether the key's stored metadata is up to date, and equals meta in all
// but its revision.
func (k *keyState) hasStoredMetadata(meta metadata) bool {
	meta.rev = k.rev
	return !k.needsUpdate && meta == k.metadata
}

// A keySet is a set of keys, indexed by their metadata ids.
type keySet map[string]keyRef

// maxKeySetSize is about how many keys keysWritten holds in memory.
const maxKeySetSize = 1 << 20

// keysWritten returns the keys whose value or metadata was written after one revision and up to
// another. isKnown is false if the log cannot tell, or if there are too many keys.
func keysWritten(ctx context.Context, s Store, after, upTo engine.Rev) (written keySet, isKnown bool) {
	isFirstStep := after == 0
	isRolledBack := after > upTo
	if isFirstStep || isRolledBack {
		return nil, false
	}
	if after == upTo {
		return nil, true
	}

	written = make(keySet)
	for commit, err := range s.Watch(ctx, after) {
		if err != nil {
			return nil, false
		}
		for w, err := range commit.Writes {
			if err != nil || len(written) > maxKeySetSize {
				return nil, false
			}
			written.addKeyOf(&w)
		}
		if commit.Rev >= upTo {
			return written, true
		}
	}
	return nil, false
}

// addKeyOf adds the user's key whose value or metadata a write changes. It ignores any other write.
func (s keySet) addKeyOf(w *engine.Write) {
	switch {
	case !engine.IsReserved(w.Family):
		ref := refOf(w.Family + "\x00" + w.Key)
		s[ref.id] = ref
	case w.Family == syncFamily && isMetadataID(w.Key):
		// A hashed id does not tell the key's name, so keep the name from an earlier write.
		id := strings.Clone(w.Key)
		s[id] = keyRef{id: id, name: s[id].name}
	}
}
