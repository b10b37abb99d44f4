package repair

import (
	"errors"
	"slices"

	"kvsh/engine"
	"kvsh/engine/log"
	"kvsh/engine/manifest"
	"kvsh/engine/table"
)

// After a repair with gaps, send refuses a replica that may have what was lost. That is needless if the database was repaired from
// this very replica, so MANIFEST records the sources.

// absorbedSources returns the replicas and histories all of whose current values the repair could use.
func (g *gatherer) absorbedSources() []*givenSnapshot {
	return slices.DeleteFunc(slices.Clone(g.snapshots), func(s *givenSnapshot) bool {
		at, end := s.position(), g.log.end
		hasGivenHistory := slices.ContainsFunc(g.histories, func(h *savedHistory) bool { return h.givenSnapshot == s })
		switch {
		case g.db.isFromThisCopy(s) && !hasGivenHistory:
			return true
		case s.isState:
			return false
		case s.divergedAt != 0, s.hasForeignVersions:
			return true
		}
		isBeforeEnd := at.Rev < end.Rev && at.Stamp < end.Stamp
		return !isBeforeEnd || !g.log.fits(at.Rev, at.Stamp)
	})
}

// recordSources stores the sources in the manifest of the repaired database, which must have its gaps already.
func (b *builder) recordSources(man *manifest.Manifest) error {
	man.SetRepairSources(nil)
	if len(man.Gaps()) == 0 {
		return nil
	}
	var sources []manifest.RepairSource
	for _, s := range b.sources {
		canContinue, err := b.canContinue(man, s)
		if err != nil {
			return err
		}
		sources = append(sources, manifest.RepairSource{Rev: s.Info.SnapshotRev, Stamp: s.Info.SnapshotStamp, CanContinue: canContinue})
	}
	man.SetRepairSources(sources)
	return nil
}

// canContinue computes manifest.RepairSource.CanContinue.
func (b *builder) canContinue(man *manifest.Manifest, s *givenSnapshot) (bool, error) {
	rev, gaps := s.Info.SnapshotRev, man.Gaps()
	isBeginning := rev == man.FirstReadable() && s.Info.SnapshotStamp == man.HistoryStamp
	if rev < man.HistoryFrom && !isBeginning {
		return false, nil
	}
	isLaterPlaceholder := func(other engine.Rev) bool {
		return other > rev && slices.ContainsFunc(gaps, func(gap engine.Gap) bool { return !gap.Inexact && gap.Has(other) })
	}
	if slices.ContainsFunc(man.Erasures(), func(e engine.Erasure) bool { return isLaterPlaceholder(e.End) }) {
		return false, nil // The replica would keep an erased value.
	}
	base := b.tables.base()
	defer base.Release()

	// A placeholder cannot deliver the writes of its revision that survive in the tables. Nor does any record have a delete that
	// the repair has inferred from a snapshot. Such a delete has no origin.
	err := scan(b.ctx, base, table.Query{KeysOnly: true}, func(v *table.Version) error {
		isLaterInferred := v.Rev > rev && v.Deleted && v.Origin == 0
		if isLaterPlaceholder(v.Rev) || isLaterInferred {
			return log.ErrStop
		}
		return nil
	})
	if err == nil && !s.isState {
		// The repair takes no deletes from such a snapshot, so the database may have more keys.
		saved := newCursor(s.Iter(table.Query{KeysOnly: true}))
		defer saved.Close()
		err = scanState(b.ctx, base, rev, func(v *table.Version) error {
			inSnapshot, err := saved.seek(v.Key, rev)
			if err == nil && inSnapshot == nil && v.Live(b.plannedAt) {
				return log.ErrStop
			}
			return err
		})
	}
	if errors.Is(err, log.ErrStop) {
		return false, nil
	}
	return err == nil, err
}
