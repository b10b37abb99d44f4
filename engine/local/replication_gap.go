package local

import (
	"context"
	"errors"
	"slices"

	"kvsh/engine"
	"kvsh/engine/log"
	"kvsh/engine/manifest"
	"kvsh/engine/table"
	"kvsh/engine/view"
)

// repairSources returns the copies from which the last repair took data. It adds the receiver if
// that repair has recovered a later state than the receiver has.
//
// That matters if the receiver is inside a gap in the log, and the repair had a newer backup. The
// empty records in the rest of the gap cannot deliver that state, so the receiver needs a full
// copy. Like a source of the repair, it has no current value that was lost.
func (s *sender) repairSources(ctx context.Context, base *view.Base, gaps []engine.Gap, receiverRev engine.Rev) ([]manifest.RepairSource, error) {
	sources := base.Man.RepairSources()
	isSource := slices.ContainsFunc(sources, func(source manifest.RepairSource) bool { return source.Rev == receiverRev })
	i := slices.IndexFunc(gaps, func(g engine.Gap) bool { return !g.Inexact && g.Has(receiverRev) && receiverRev < g.Last })
	if i < 0 || isSource || receiverRev < base.Man.FirstReadable() {
		return sources, nil
	}
	placeholder, err := s.db.commitID(base, receiverRev)
	if err != nil {
		return nil, err
	}
	stamp, err := s.db.stampInCopies(ctx, placeholder)
	if err != nil {
		return nil, err
	}
	hasRecovered, err := hasUnloggedWrites(ctx, base, receiverRev, gaps[i].Last)
	isDatedTooEarly := placeholder.stamp < stamp // The stamps of the receiver's log would go backward.
	if hasRecovered || isDatedTooEarly {
		sources = append(sources, manifest.RepairSource{Rev: receiverRev, Stamp: stamp})
	}
	return sources, err
}

// hasUnloggedWrites reports whether the tables have a write after a revision that is in no record. The records up to lastLost are
// empty. A delete that a repair has inferred has no origin, and its revision may be later.
func hasUnloggedWrites(ctx context.Context, base *view.Base, after, lastLost engine.Rev) (bool, error) {
	sources, err := base.Sources(&table.Query{KeysOnly: true}, table.Newest)
	if err != nil {
		return false, err
	}
	err = table.Each(ctx, table.Merge(sources, false), func(v *table.Version) error {
		isInferred := v.Deleted && v.Origin == 0
		if v.Rev > after && (v.Rev <= lastLost || isInferred) {
			return log.ErrStop
		}
		return nil
	})
	if errors.Is(err, log.ErrStop) {
		return true, nil
	}
	return false, err
}
