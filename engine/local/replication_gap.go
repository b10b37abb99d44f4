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

// repairInputs returns the inputs of the last repair, which are the copies from which it took data.
// A manifest.RepairSource identifies an input by its last commit. The receiver is added if that
// repair has recovered a later state than the receiver has.
//
// That matters if the receiver is inside a gap in the log, and the repair had a newer backup. The
// empty records in the rest of the gap cannot deliver that state, so the receiver needs a full
// copy. Like an input of the repair, it has no current value that was lost.
func (s *sender) repairInputs(ctx context.Context, base *view.Base, gaps []engine.Gap, receiverRev engine.Rev) ([]manifest.RepairSource, error) {
	inputs := base.Man.RepairSources()
	isInput := slices.ContainsFunc(inputs, func(input manifest.RepairSource) bool { return input.Rev == receiverRev })
	i := slices.IndexFunc(gaps, func(g engine.Gap) bool { return !g.Inexact && g.Has(receiverRev) && receiverRev < g.Last })
	if i < 0 || isInput || receiverRev < base.Man.FirstReadable() {
		return inputs, nil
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
		inputs = append(inputs, manifest.RepairSource{Rev: receiverRev, Stamp: stamp})
	}
	return inputs, err
}

// hasUnloggedWrites reports whether the tables have a write after a revision that is in no record.
// The records up to lastLost are empty. A repair also infers the delete of a key that a backup
// lacks. Such a delete has no origin, and has the backup's revision, which may be after lastLost.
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
