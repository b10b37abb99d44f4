package syncer

import (
	"context"
	"errors"

	"kvsh/engine"
	"kvsh/engine/history"
)

// Export calls put for each key of a synced store, with the writes that recreate the key and its sync metadata in a store that
// numbers its revisions differently. The writes of one call must be committed together. The copied keys keep their versions,
// so that they do not win over the writes that other copies have made since.
func Export(ctx context.Context, from Store, put func(...engine.Write) error) error {
	s := storeEnd{Store: from}
	if err := s.prepare(ctx); err != nil {
		return err
	}

	return from.View(ctx, func(tx engine.Tx) error {
		state, err := s.stateIn(tx)
		if err != nil {
			return err
		}

		scanErr := state.forEachKey(tx, func(k *keyState) bool {
			meta := keyedMetadata{keyRef: k.clone(), metadata: k.metadata}
			meta.rev = 0 // the transaction that stores the note
			metadata := meta.asWrite(tx.Now(), s.keep)
			family, key := meta.split()
			if key == "" {
				return true
			}

			e, getErr := tx.In(family).Get(key)
			switch {
			case errors.Is(getErr, engine.ErrNotFound), k.isResurrected:
				err = put(metadata)
			case getErr != nil:
				err = getErr
			default:
				err = put(engine.Write{Family: family, Key: key, Value: e.Value, Expires: e.Expires}, metadata)
			}
			return err == nil
		})
		return errors.Join(err, scanErr)
	})
}

// PendingNotes calls put with the sync metadata that the next sync of a store would write, dated as if an earlier sync had written
// it. A copy that keeps the revisions of the writes but not their origins needs these entries. Without them, it would give other
// versions to the writes that were not synced yet, which causes false conflicts.
//
// Only the implementation of a store needs PendingNotes. The keys of the entries are internal keys, see history.Lister.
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
		watermark, err := history.LastVersion(tx, syncFamily, history.NotedKey)
		if err != nil || watermark.Rev == 0 {
			return err
		}

		scanErr := state.forEachKey(tx, func(k *keyState) bool {
			if !k.needsUpdate || k.isResurrected || k.stamp == 0 { // The copy finds stale and lost values by itself.
				return true
			}

			dated := watermark
			if k.metadataRev > watermark.Rev {
				dated, err = history.LastVersion(tx, syncFamily, k.id)
			}
			if err == nil {
				w := k.asWrite(tx.Now(), s.keep)
				e := w.Entry()
				e.Key, e.Rev, e.Stamp = w.Family+"\x00"+w.Key, dated.Rev, dated.Stamp
				err = put(e)
			}
			return err == nil
		})
		return errors.Join(err, scanErr)
	})
}
