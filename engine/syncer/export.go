package syncer

import (
	"context"
	"time"

	"kvsh/engine"
	"kvsh/engine/history"
)

// This file serves programs that copy a synced store into another kind of store. The copy needs the
// sync metadata of each key, which holds the version that decides whether the key wins in a later
// sync. A key that was written after the last sync has no such metadata stored yet, so PendingNotes
// takes the metadata from its keyState, which computes it.

// PendingNotes calls put with the sync metadata entries ("notes") that the next sync of a store
// would write, dated as if an earlier sync had written them. A copy needs these entries if it keeps
// the revisions of the writes, but not the IDs of the stores that committed them. Without the
// entries, it would give other versions to the writes that were not synced yet, which causes false
// conflicts. If the store was never synced, put is not called.
//
// Only the implementation of a store needs PendingNotes. The keys of the entries consist of the
// family, NUL and the key.
func PendingNotes(ctx context.Context, from Store, put func(engine.Entry) error) error {
	s := storeEnd{Store: from}
	if err := s.prepare(ctx); err != nil {
		return err
	}

	return from.View(ctx, func(tx engine.Tx) error {
		state, err := s.stateIn(tx)
		if err != nil {
			return err
		}

		// The entry of the sync watermark tells when a sync last wrote it.
		lastSync, err := history.LastVersion(tx, syncFamily, watermarkKey)
		if err != nil {
			return err
		}
		wasNeverSynced := lastSync.Rev == 0
		if wasNeverSynced {
			return nil
		}

		return visitKeys(&state, tx, func(k *keyState) error {
			if !hasPendingVersion(k) {
				return nil
			}
			entry, err := pendingEntry(tx, k, s.keep, lastSync)
			if err != nil {
				return err
			}
			return put(entry)
		})
	})
}

// hasPendingVersion reports whether a key has a version that is not stored yet. It leaves out keys
// whose value damage has resurrected or destroyed, because the copy finds those by itself.
func hasPendingVersion(k *keyState) bool {
	isDamaged := k.isResurrected || !k.hasVersion()
	return k.needsUpdate && !isDamaged
}

// pendingEntry returns the metadata of a key as an entry. The entry takes its revision and stamp
// from lastSync or from the key's stored metadata, whichever is newer.
func pendingEntry(tx engine.Tx, k *keyState, keep time.Duration, lastSync engine.Entry) (engine.Entry, error) {
	rev, stamp := lastSync.Rev, lastSync.Stamp
	if k.metadataRev > lastSync.Rev {
		stored, err := history.LastVersion(tx, syncFamily, k.id)
		if err != nil {
			return engine.Entry{}, err
		}
		rev, stamp = stored.Rev, stored.Stamp
	}

	write := k.asWrite(tx.Now(), keep)
	entry := write.Entry()
	entry.Key = write.Family + "\x00" + write.Key
	entry.Rev, entry.Stamp = rev, stamp
	return entry, nil
}
