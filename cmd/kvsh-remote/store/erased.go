package store

import (
	"context"
	"errors"
	"strings"

	"kvsh/engine"
	"kvsh/engine/manifest"
)

// erasedSetting is a setting that users do not see. It lists what Forget has erased, because in the log an erased value looks
// like a key that did not exist, and undo would delete the key. Releases up to 1.0.0 ignore the setting.
const erasedSetting = "erased"

// Erasures implements history.Erasures.
func (t *tx) Erasures() ([]engine.Erasure, error) {
	text, err := t.store.backend.Setting(t.ctx, erasedSetting)
	return manifest.DecodeErasures(text), err
}

// erasuresEndingHere returns the erasures that will end at this transaction, because it has
// overwritten a value that mustErase selects. Every such value has been overwritten, if only by the
// delete of Forget. An erasure has the first and the last revision that wrote an erased value, and
// in End the revision from which the key is known again.
func (r *Record) erasuresEndingHere(mustErase func(*engine.Entry) bool) (all []engine.Erasure) {
	for _, c := range r.Changes {
		family, key, _ := strings.Cut(c.Old.Key, "\x00")
		if mustErase(&c.Old) && !engine.IsReserved(family) {
			all = append(all, engine.Erasure{Family: family, Key: key, First: c.Old.Rev, Last: c.Old.Rev, End: r.Rev})
		}
	}
	return all
}

// updateErasures adds to the list of erasures, and drops those that hide no revision from first on.
// As in a local database, a list that would become too long stays as it is.
func (s *Store) updateErasures(ctx context.Context, added []engine.Erasure, first engine.Rev) error {
	b, ok := unguarded(s.backend).(SettingSwapper)
	if !ok {
		return nil
	}
	for { // Another client may win the swap, so the loop ends only when it reads a list that needs no change.
		old, err := s.backend.Setting(ctx, erasedSetting)
		if err != nil {
			return err
		}
		text, fits := manifest.EncodeErasures(append(manifest.DecodeErasures(old), added...), first)
		if text == old || !fits {
			return nil
		}
		if err := b.SwapSetting(ctx, erasedSetting, old, text); err != nil {
			return err
		}
	}
}

// trimErasures drops the erasures that are older than the log, and with them the names of their keys.
func (s *Store) trimErasures(ctx context.Context) error {
	head, err := s.backend.Head(ctx) // The server may have trimmed less than it was asked to.
	if err != nil {
		return err
	}
	err = s.updateErasures(ctx, nil, head.First)
	if errors.Is(err, ErrFull) {
		return nil // A trim must work on a full server. A later one shortens the list.
	}
	return err
}
