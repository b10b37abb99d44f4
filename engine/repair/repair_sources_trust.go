package repair

import (
	"context"
	"slices"

	"kvsh/engine"
	"kvsh/engine/internal/unpack"
	"kvsh/engine/log"
	"kvsh/engine/table"
)

// A repair asks two questions about each snapshot:
//
//   - How far is it proven? A commit that it shares with the surviving files proves that both have
//     the same history up to that revision.
//   - Is it a state? A state counts as the complete contents of the database at its revision, so a
//     key that it lacks did not exist then. Unless the snapshot is proven, that is an assumption.
//
// First assess examines the snapshots one by one. Once the repair has chosen which of them to use,
// assignRoles compares them with each other. It never changes an assessment.

// An assessment is the result of comparing a snapshot with the damaged database.
type assessment struct {
	provenTo   engine.Rev // the last revision that is known to be shared, or 0
	divergedAt engine.Rev // the first revision that is known to differ, or 0

	// isLossy means that the copy which was saved has lost data. The snapshot still supplies
	// values, but it cannot be a state.
	isLossy bool

	// mayBeState means that the snapshot is a state, unless another snapshot overrules it.
	mayBeState bool
}

// A role says how the later phases of the repair use a snapshot.
type role struct {
	isState bool

	// isSuperseded means that the snapshot is unproven, and a proven state is at least as new. Only
	// its proven versions are used.
	isSuperseded bool
}

func (a *assessment) isProvenAt(rev engine.Rev) bool { return rev <= a.provenTo }
func (a *assessment) sharesCommit() bool             { return a.provenTo != 0 }
func (a *assessment) hasDiverged() bool              { return a.divergedAt != 0 }

// isProven reports whether all of the snapshot provably belongs to this database's history.
func (s *givenSnapshot) isProven() bool { return s.provenTo == s.rev() }

// isProvenState reports whether the snapshot is provably a complete state of this database. No
// other snapshot can overrule that.
func (s *givenSnapshot) isProvenState() bool { return s.mayBeState && s.isProven() }

// assess verifies a snapshot and fills in its assessment.
func (g *gatherer) assess(s *givenSnapshot) error {
	if err := s.VerifyAll(g.ctx); err != nil {
		return err
	}
	if err := g.compare(s); err != nil {
		return err
	}

	isPlausible := !s.hasDiverged() && g.fitsLog(s)
	looksRelated := s.sharesCommit() || isPlausible
	if g.isIDGuessed && !looksRelated {
		return errOtherDatabase
	}
	s.isLossy = g.hasLostData(s)
	s.mayBeState = g.qualifiesAsState(s, isPlausible)

	// An interruption may have cut lastOrigin short, which does not report it.
	return g.ctx.Err()
}

// qualifiesAsState reports whether a snapshot may be a state. isPlausible means that nothing
// contradicts it.
func (g *gatherer) qualifiesAsState(s *givenSnapshot, isPlausible bool) bool {
	switch {
	case s.rev() < g.db.man.FirstReadable():
		// The snapshot is older than the kept history, so the tombstones of later deletes may be
		// gone.
		return false
	case s.isLossy:
		return false
	case s.isProven():
		return true
	case isPlausible:
		return g.db.isFromThisCopy(s) || g.isFromReplica(s)
	}
	return false
}

// assignRoles decides the role of each chosen snapshot, and adds the last commit of each state to
// the known commits of the log.
func (g *gatherer) assignRoles() {
	var newestProven engine.Rev
	for _, s := range g.snapshots {
		if s.isProvenState() {
			s.isState = true
			g.log.addStamp(s.position())
			newestProven = s.rev()
		}
	}

	// An assumed state must fit in with the proven states, and with any newer assumed state.
	for _, s := range slices.Backward(g.snapshots) {
		if s.isProven() {
			continue
		}
		switch {
		case s.rev() <= newestProven && !g.db.release.had(usesSupersededSources):
			s.isSuperseded = true
		case s.mayBeState && g.fitsLog(s):
			s.isState = true
			g.log.addStamp(s.position())
		}
	}
}

// fitsLog reports whether this database could have had the last commit of a snapshot.
func (g *gatherer) fitsLog(s *givenSnapshot) bool { return g.log.fits(s.rev(), s.Info.SnapshotStamp) }

// isFromReplica reports whether this database wrote the last commit of a snapshot, as it has if the
// snapshot is of its replica. A replica that is ahead of MARK and of all other files does not
// count, because the database may have been rolled back on purpose.
func (g *gatherer) isFromReplica(s *givenSnapshot) bool {
	if g.db.release.had(distrustsReplicas) {
		return false
	}
	isAhead := g.db.hasMark && s.rev() > max(g.db.mark.Pos.Rev, g.db.tablesEnd, g.log.lastKept.Rev)
	if isAhead || g.hasOwnLoss(s) {
		return false
	}
	return isSameCopy(s.lastOrigin(g.ctx), g.db.man.Ident.Copy)
}

// hasOwnLoss reports whether the source of a snapshot has lost data in a repair of its own. A key
// that it lacks may then never have been deleted.
func (g *gatherer) hasOwnLoss(s *givenSnapshot) bool {
	return slices.ContainsFunc(unpack.SavedManifest(&s.Info).Gaps(), func(gap engine.Gap) bool {
		isLoss := gap.Inexact && !gap.Unproven
		return isLoss && !slices.Contains(g.db.man.Gaps(), gap)
	})
}

// mayBeOurs reports whether a version in a snapshot could have been written to this database. A
// version that another copy wrote, or that follows a known divergence, could not.
func (g *gatherer) mayBeOurs(s *givenSnapshot, v *table.Version) bool {
	if s.isProvenAt(v.Rev) || s.isState {
		return true
	}
	if s.isSuperseded || !s.mayShare(v.Rev) {
		return false
	}
	fitsLog := v.Rev <= g.log.end.Rev && g.log.fits(v.Rev, v.Stamp)
	isByOtherCopy := v.Origin == s.Info.Copy && !g.db.isFromThisCopy(s)
	return fitsLog && !isByOtherCopy
}

// lastOrigin returns the number of the copy that wrote the last commit of the snapshot, or noOrigin
// if the snapshot has neither a version nor the record of that commit. The origin of an earlier
// commit will not do, because a promoted replica may have deleted keys since.
func (s *givenSnapshot) lastOrigin(ctx context.Context) uint64 {
	if s.cachedOrigin == nil {
		origin := s.findLastOrigin(ctx)
		s.cachedOrigin = &origin
	}
	return *s.cachedOrigin
}

// findLastOrigin searches the versions, and then the records. Damage leaves the origin unknown. It
// is reported when the repair verifies the snapshot or takes its history.
func (s *givenSnapshot) findLastOrigin(ctx context.Context) uint64 {
	found := uint64(noOrigin)
	stopAtLastCommit := func(rev engine.Rev, origin uint64) error {
		if rev != s.rev() || origin == noOrigin {
			return nil
		}
		found = origin
		return log.ErrStop
	}

	err := table.Each(ctx, s.Iter(table.Query{KeysOnly: true}), func(v *table.Version) error {
		return stopAtLastCommit(v.Rev, v.Origin)
	})
	if err == nil && s.Info.HasHistory() {
		_ = unpack.EachRecord(ctx, s.Table, func(r *log.Record, _ []byte) error {
			return stopAtLastCommit(r.Rev, r.Origin)
		})
	}
	return found
}
