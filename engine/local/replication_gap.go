package local

import (
	"context"
	"errors"
	"slices"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/disk/view"
)

// A repair fills the place of each lost record with an empty placeholder. A range of placeholders
// is a gap in the log. If the repair had a backup from inside or after the gap, the tables contain
// writes that no record has. For example:
//
//	revision      1 .. 4  5 .. 9        10 ..
//	sender's log  intact  placeholders  intact   the tables have the state at 9, from a backup
//	receiver      1 .. 6
//
// Sending the placeholders 7 to 9 would not give the receiver that state, so it needs a full copy.
// This file detects that case. replication_start.go then decides where the stream starts.

// repairInputs returns the inputs of the last repair, which are the copies from which it took data.
// A manifest.RepairSource identifies an input by its last commit. A receiver that matches an input
// has no current value that the repair has lost, so it may safely be replaced by a full copy.
//
// The receiver, whose newest revision is receiverRev, is added to the result if it is inside a gap
// and cannot continue from there. The repair has then recovered a later state, so this receiver has
// no current value that was lost either. The added entry has CanContinue unset, which forces the
// full copy.
func (s *sender) repairInputs(ctx context.Context, base *view.Base, gaps []engine.Gap, receiverRev engine.Rev) ([]manifest.RepairSource, error) {
	inputs := base.Man.RepairSources()
	isInput := slices.ContainsFunc(inputs, func(input manifest.RepairSource) bool { return input.Rev == receiverRev })

	// Look for a gap in the log that contains receiverRev and goes on after it. An inexact gap
	// concerns states, not records.
	i := slices.IndexFunc(gaps, func(g engine.Gap) bool { return !g.Inexact && g.Has(receiverRev) && receiverRev < g.Last })
	if i < 0 || isInput || receiverRev < base.Man.FirstReadable() {
		return inputs, nil
	}

	// The stamp of a placeholder is made up. Use the stamp that a snapshot of this revision would
	// have.
	placeholder, err := s.db.commitID(base, receiverRev)
	if err != nil {
		return nil, err
	}
	stamp, err := s.db.stampInCopies(ctx, placeholder)
	if err != nil {
		return nil, err
	}

	// The receiver cannot continue if it would miss recovered writes, or if the placeholders could
	// make the stamps in its log go backward.
	hasRecovered, err := hasUnloggedWrites(ctx, base, receiverRev, gaps[i].Last)
	isDatedTooEarly := placeholder.stamp < stamp
	if hasRecovered || isDatedTooEarly {
		inputs = append(inputs, manifest.RepairSource{Rev: receiverRev, Stamp: stamp})
	}
	return inputs, err
}

// hasUnloggedWrites reports whether the database has a version newer than revision after that no
// record contains. That is true of any version up to lastLost, the end of the gap, since those
// records are placeholders. It is also true of the deletes that a repair infers for keys that a
// backup lacks. Such a delete has no origin, and has the backup's revision, which may be after
// lastLost.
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
