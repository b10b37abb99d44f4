package syncer

import (
	"context"
	"errors"

	"kvsh/engine"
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
			n := keyNote{keyRef: k.clone(), note: k.note}
			n.rev = 0 // the transaction that stores the note
			note := n.asWrite(tx.Now(), s.keep)
			family, key := n.split()
			if key == "" {
				return true
			}
			e, getErr := tx.In(family).Get(key)
			switch {
			case errors.Is(getErr, engine.ErrNotFound), k.stale:
				err = put(note)
			case getErr != nil:
				err = getErr
			default:
				err = put(engine.Write{Family: family, Key: key, Value: e.Value, Expires: e.Expires}, note)
			}
			return err == nil
		})
		return errors.Join(err, scanErr)
	})
}
