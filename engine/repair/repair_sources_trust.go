package repair

import (
	"context"
	"slices"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/table"
	"kvsh/engine/internal/unpack"
)

// A snapshot may come from another copy of the database, such as a replica, and that copy may have
// been written to separately. So a repair asks two questions about each snapshot:
//
//   - How many commits does it share with the database? A commit that is also in the surviving
//     files shows that both have the same timeline up to that revision. If that is its last commit,
//     the snapshot is an ancestor of the database, as in git.
//   - Is it authoritative? Then it counts as the entire state of the database at its revision, so a
//     key that it lacks did not exist then.
//
// The damage may have destroyed the only commit that could identify an ancestor. So a snapshot that
// nothing contradicts is assumed to be authoritative in two cases:
//
//   - It was saved from this copy.
//   - This copy wrote its last commit, as is the case for a replica, and MARK does not show the
//     snapshot to be ahead. The replica must not have lost data in a repair of its own.
//
// A replica that has become a primary and has writes of its own fails the second test. So does a
// snapshot that ends in a delete and has no log record of it, which can happen to a replica's
// backup without history.
//
// A snapshot that is older than the retained history is never authoritative, because it may contain
// keys that were deleted later. It can replace a damaged table only if the table's keys are
// readable.
//
// First assess examines the snapshots one by one. Once the repair has chosen which of them to use,
// assignRoles compares them with each other. It never changes an assessment.

// An assessment is the result of comparing a snapshot with the damaged database.
type assessment struct {
	sharedUpTo engine.Rev // the last revision that is known to be shared, or 0
	divergedAt engine.Rev // the first revision that is known to differ, or 0

	// isPlausible means that nothing in the database contradicts the snapshot.
	isPlausible bool

	// isLossy means that the copy which was saved has lost data. The snapshot still supplies
	// values, but it cannot be authoritative.
	isLossy bool

	// mayBeAuthoritative means that the snapshot is authoritative, unless another one overrules it.
	mayBeAuthoritative bool
}

// A role says how the later phases of the repair use a snapshot.
type role struct {
	isAuthoritative bool

	// isSuperseded means that the snapshot is not known to be an ancestor, and an authoritative
	// ancestor is at least as new. Only its versions from shared commits are used.
	isSuperseded bool
}

func (a *assessment) isSharedAt(rev engine.Rev) bool { return rev <= a.sharedUpTo }
func (a *assessment) sharesCommit() bool             { return a.sharedUpTo != 0 }
func (a *assessment) hasDiverged() bool              { return a.divergedAt != 0 }

// isAncestor reports whether the last commit of the snapshot, and so each of its commits, is known
// to be this database's.
func (s *sourceSnapshot) isAncestor() bool { return s.sharedUpTo == s.rev() }

// isAuthoritativeAncestor reports whether the snapshot is an ancestor, and also has the entire
// state of the database at its revision. It is then authoritative, and no other snapshot can
// overrule that.
func (s *sourceSnapshot) isAuthoritativeAncestor() bool {
	return s.mayBeAuthoritative && s.isAncestor()
}

// assess verifies the checksums of a snapshot and fills in its assessment. If the database ID was
// only guessed from the snapshots, it returns errOtherDatabase for a snapshot that neither shares a
// commit with the database nor fits its log.
func (g *gatherer) assess(s *sourceSnapshot) error {
	if err := s.VerifyAll(g.ctx); err != nil {
		return err
	}
	if err := g.compare(s); err != nil {
		return err
	}

	s.isPlausible = !s.hasDiverged() && g.fitsLog(s)
	looksRelated := s.sharesCommit() || s.isPlausible
	if g.isIDGuessed && !looksRelated {
		return errOtherDatabase
	}
	s.isLossy = g.isLossy(s)
	s.mayBeAuthoritative = g.qualifiesAsAuthoritative(s)

	// lastOrigin reports no errors, so a canceled context may have cut its search short unnoticed.
	return g.ctx.Err()
}

// qualifiesAsAuthoritative reports whether a snapshot may be authoritative.
func (g *gatherer) qualifiesAsAuthoritative(s *sourceSnapshot) bool {
	switch {
	case s.rev() < g.db.man.FirstReadable():
		// The snapshot is older than the retained history, so the tombstones of later deletes may be
		// gone.
		return false
	case s.isLossy:
		return false
	case s.isAncestor():
		return true
	case s.isPlausible:
		return g.db.isFromThisCopy(s) || g.isFromReplica(s)
	}
	return false
}

// assignRoles decides the role of each chosen snapshot, and adds the last commit of each
// authoritative one to the known commits of the log. g.snapshots must be sorted oldest first.
func (g *gatherer) assignRoles() {
	var newestAncestor engine.Rev
	for _, s := range g.snapshots {
		if s.isAuthoritativeAncestor() {
			s.isAuthoritative = true
			g.log.addStamp(s.position())
			newestAncestor = s.rev()
		}
	}

	// To be assumed authoritative, a snapshot must fit in with the authoritative ancestors, and
	// with any newer snapshot for which that is assumed.
	for _, s := range slices.Backward(g.snapshots) {
		if s.isAncestor() {
			continue
		}
		switch {
		case s.rev() <= newestAncestor:
			s.isSuperseded = true
		case s.mayBeAuthoritative && g.fitsLog(s):
			s.isAuthoritative = true
			g.log.addStamp(s.position())
		}
	}
}

// fitsLog reports whether this database could have had the last commit of a snapshot.
func (g *gatherer) fitsLog(s *sourceSnapshot) bool { return g.log.fits(s.rev(), s.Info.SnapshotStamp) }

// isFromReplica reports whether this database wrote the last commit of a snapshot, as it has if the
// snapshot is of its replica. A replica that is ahead of MARK and of all other files does not
// count, because the database may have been rolled back on purpose.
func (g *gatherer) isFromReplica(s *sourceSnapshot) bool {
	isAhead := g.db.hasMark && s.rev() > max(g.db.mark.Pos.Rev, g.db.tablesEnd, g.log.lastKept.Rev)
	if isAhead || g.hasOwnInexactGap(s) {
		return false
	}
	return isSameCopy(s.lastOrigin(g.ctx), g.db.man.Ident.Copy)
}

// hasOwnInexactGap reports whether the manifest of a snapshot has a gap that the database does not
// share, and that stands for lost changes or a lost end of the log (the kinds "state" and "end" in
// repair_plan_gaps.go). It looks only at gaps, so it is not the test for a lossy snapshot, which is
// isLossy.
func (g *gatherer) hasOwnInexactGap(s *sourceSnapshot) bool {
	return slices.ContainsFunc(unpack.SavedManifest(&s.Info).Gaps(), func(gap engine.Gap) bool {
		isLoss := gap.Inexact && !gap.Unproven
		return isLoss && !slices.Contains(g.db.man.Gaps(), gap)
	})
}

// mayBeOurs reports whether a version in a snapshot could have been written to this database. It
// accepts every version of a shared commit or of an authoritative snapshot. Any other version is
// rejected if, for example, another copy has written it and saved the snapshot, or if it follows a
// known divergence.
func (g *gatherer) mayBeOurs(s *sourceSnapshot, v *table.Version) bool {
	if s.isSharedAt(v.Rev) || s.isAuthoritative {
		return true
	}
	if s.isSuperseded || !s.mayShare(v.Rev) {
		return false
	}
	fitsLog := v.Rev <= g.log.end.Rev && g.log.fits(v.Rev, v.Stamp)
	isByOtherCopy := v.Origin == s.Info.Copy && !g.db.isFromThisCopy(s)
	return fitsLog && !isByOtherCopy
}

// lastOrigin returns the ID of the copy that wrote the last commit of the snapshot, or noOrigin
// if the snapshot has neither a version nor the record of that commit. The origin of an earlier
// commit will not do, because a replica that has become a primary may have deleted keys since.
func (s *sourceSnapshot) lastOrigin(ctx context.Context) uint64 {
	if s.cachedOrigin == nil {
		origin := s.findLastOrigin(ctx)
		s.cachedOrigin = &origin
	}
	return *s.cachedOrigin
}

// findLastOrigin searches the versions, and then the records. If the snapshot is damaged, it may
// return noOrigin without an error. The damage is reported when the repair verifies the snapshot or
// takes its history.
func (s *sourceSnapshot) findLastOrigin(ctx context.Context) uint64 {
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
