package session

import (
	"context"
	"fmt"
	"slices"

	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/local"
)

// gapsOf returns what repairs have lost of the history of a store. A store that cannot be read has none: the read itself
// reports the error.
func gapsOf(ctx context.Context, store history.Store) []engine.Gap {
	db, ok := store.(*local.DB)
	if !ok {
		return nil
	}
	gaps, _ := db.Gaps(ctx)
	return gaps
}

// WarnOfLoss warns if the state at one of the revisions depends on something that a repair has lost.
func (s *Session) WarnOfLoss(ctx context.Context, store history.Store, revs ...engine.Rev) {
	warning := ""
	for _, gap := range gapsOf(ctx, store) {
		switch i := slices.IndexFunc(revs, gap.Has); {
		case i < 0:
		case gap.Inexact:
			s.Warn(fmt.Sprintf("the state at revision %d may be wrong: a repair may have lost changes of %s", revs[i], gap))
			return
		default:
			warning = fmt.Sprintf("a repair lost the time of revision %d, so it is not certain which keys had expired by then", revs[i])
		}
	}
	if warning != "" {
		s.Warn(warning)
	}
}

// WarnOfLostVersions warns if a repair may have lost versions of any key.
func (s *Session) WarnOfLostVersions(ctx context.Context, store history.Store) {
	for _, gap := range gapsOf(ctx, store) {
		if gap.Inexact {
			s.Warn(fmt.Sprintf("versions may be missing: a repair may have lost changes of %s", gap))
		}
	}
}

// ViewMoment is like the function ViewMoment, but warns if a repair has lost something of a past state.
func (s *Session) ViewMoment(ctx context.Context, store history.Store, at Moment, fn func(engine.Tx) error) error {
	return ViewMoment(ctx, store, at, func(tx engine.Tx) error {
		if !at.IsNow() {
			s.WarnOfLoss(ctx, store, tx.Rev())
		}
		return fn(tx)
	})
}
