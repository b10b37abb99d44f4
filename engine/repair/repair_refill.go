package repair

import (
	"bytes"
	"slices"

	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/disk/view"
	"kvsh/engine/internal/unpack"
)

// The refill phase of a repair makes up for the remaining losses (see Loss) with the current
// versions of the snapshots. A version is a single write of a key. How much a snapshot can do
// depends on the trust that it has earned (repair_sources_trust.go):
//
//   - Every snapshot supplies values.
//   - An authoritative snapshot has the entire state at one revision, so it also shows which keys
//     were deleted.
//   - If the repair uses a snapshot beyond the last commit that it is known to share with this
//     database, the user must accept this assumption as a loss (Loss.Unproven). An ancestor is a
//     snapshot that shares all of its commits, so it needs no assumption.
//
// The copied versions are staged: they go to tables of their own, until adoptStaged
// (repair_staged.go) decides which of them stay.

// A refill makes up for losses with the data of one snapshot.
type refill struct {
	*gatherer
	snapshot *sourceSnapshot
	needed   []*Loss    // the losses that the snapshot may help with
	gathered *view.Base // the versions that were gathered before this snapshot

	// An earlier repair may have lost writes of these revisions, which the snapshot still has.
	previouslyLostRevs revRanges

	// assumed grows whenever the refill uses the snapshot beyond its shared commits.
	assumed assumption
}

// refillFromSnapshots takes the data that the log could not supply from the snapshots: first from
// their current versions, then from their history.
func (g *gatherer) refillFromSnapshots() error {
	lost := filterLosses(g.losses, func(l *Loss) bool { return !l.isFromEarlierRepair && !l.isRecovered() })
	for _, s := range g.snapshots {
		if err := g.refillFrom(s); err != nil {
			return err
		}
	}

	if err := g.takeHistory(lost); err != nil {
		return err
	}

	// g.historyOnly is an older snapshot that was chosen for its history alone. That history may
	// have brought back keys that were deleted later.
	isHistoryOnlyUsed := slices.ContainsFunc(g.histories, func(h *savedHistory) bool { return h.sourceSnapshot == g.historyOnly })
	if isHistoryOnlyUsed {
		if err := g.deleteAfterHistoryOnly(lost); err != nil {
			return err
		}
	}
	return g.adoptStaged()
}

// refillFrom copies lost versions from a snapshot, and reduces the losses accordingly. If it relies
// on a part of the snapshot that is not known to be on this database's timeline, it adds a loss
// that says so.
func (g *gatherer) refillFrom(s *sourceSnapshot) error {
	needed := filterLosses(g.losses, func(l *Loss) bool {
		isMissingData := !l.isRecovered() && !l.Unproven
		return isMissingData && l.First <= s.rev()
	})
	if len(needed) == 0 {
		return nil
	}

	r := refill{gatherer: g, snapshot: s, needed: needed, gathered: g.tables.viewAll(), previouslyLostRevs: g.revsLostInEarlierRepairs(s)}
	defer r.gathered.Release()
	if err := r.stageVersions(); err != nil {
		return err
	}

	for _, l := range needed {
		switch {
		case s.isAuthoritativeAncestor():
			// The snapshot is proven to be the state at its revision.
			g.recoverLossAt(l, s.rev())
		case r.isFullyRecovered(l):
			l.setFullyRecovered()
		case s.isAuthoritative:
			// The snapshot is only assumed to be that state.
			r.assumed.addLoss(l)
			g.recoverLossAt(l, s.rev())
		}
	}
	if !r.assumed.isEmpty() {
		g.losses = append(g.losses, r.assumed.asLoss(s, g.log.end.Rev))
	}
	return nil
}

// stageVersions stages the values of the snapshot, and the deletes that it reliably shows. A lossy
// snapshot, whose copy has lost data itself, shows a delete only if its history has the tombstone.
func (r *refill) stageVersions() error {
	if err := r.tables.stageRun(r.copyVersions); err != nil {
		return err
	}

	s := r.snapshot
	if s.isAuthoritative {
		if err := r.tables.stageRun(r.addTombstones); err != nil {
			return err
		}
		return r.tables.stageRun(r.addUpdatedSyncMetadata)
	}
	if s.isLossy && s.Info.HasHistory() {
		return r.tables.stageRun(r.copyRecordedDeletes)
	}
	return nil
}

// isFullyRecovered reports whether all versions of a loss were found, and no deleted key can have
// come back with them. If the repair has taken a value that may have been deleted since, only an
// authoritative snapshot rules that out.
func (r *refill) isFullyRecovered(l *Loss) bool {
	if !l.areAllVersionsFound() {
		return false
	}
	return !l.mayReviveDeletedKey || r.snapshot.isAuthoritative
}

// recoverLossAt ends a loss at revision rev, whose state is known again. If the loss has later
// revisions that the log lacks too, they become a new loss. For example, if records 10 to 20 are
// lost and a backup has the state at revision 15, the new loss has the records 16 to 20.
func (g *gatherer) recoverLossAt(l *Loss, rev engine.Rev) {
	firstMissing, lastMissing, hasLaterMissing := g.log.missingRange(rev+1, l.Last)
	if l.File == manifest.File && hasLaterMissing {
		// The loss of MANIFEST is never split.
		return
	}

	l.recoveredAt = max(l.First, rev)
	if hasLaterMissing && !l.areAllVersionsFound() {
		g.losses = append(g.losses, l.remainder(firstMissing, lastMissing))
	}
}

// remainder returns a clone of the loss that is limited to the revisions first to last.
func (l *Loss) remainder(first, last engine.Rev) *Loss {
	rest := *l
	rest.First, rest.Last = first, last
	rest.recoveredAt = notRecovered
	if !l.isInTable() {
		// The log loses one transaction for each revision.
		rest.N = int64(last - first + 1)
	}
	return &rest
}

// copyVersions adds the versions of the snapshot that may be among the lost ones. It skips a
// version that cannot be this database's. It also skips a version if the repair already has the
// same or a newer version of that key, up to the snapshot's revision.
func (r *refill) copyVersions(add func(*table.Version) error) error {
	s := r.snapshot
	return table.Each(r.ctx, s.Iter(table.Query{}), func(v *table.Version) error {
		if !anyMayNeed(r.needed, v) {
			return nil
		}
		if !r.mayBeOurs(s, v) {
			s.hasForeignVersions = true
			return nil
		}

		existing, hasExisting, err := r.gathered.Get(v.Key, s.rev())
		if err != nil {
			return err
		}
		if hasExisting && existing.Rev >= v.Rev {
			return nil
		}

		if s.isSharedAt(v.Rev) {
			r.countAsFound(v)
		} else {
			r.assumed.addKey(v.Key, v.Rev)
		}
		if r.previouslyLostRevs.has(v.Rev) {
			r.previouslyLost.add(v, &existing)
		}
		return add(v)
	})
}

// countAsFound counts a version of a shared commit toward the table loss that it belongs to.
func (r *refill) countAsFound(v *table.Version) {
	// If an earlier repair has lost the version, the damaged table did not have it.
	isEarlierLoss := func(l *Loss) bool { return l.isFromEarlierRepair && l.First <= v.Rev && v.Rev <= l.Last }
	if slices.ContainsFunc(r.needed, isEarlierLoss) {
		return
	}

	// If compaction may have dropped v before the damage, the table did not necessarily have it,
	// and counting it could hide the loss of another version.
	mayBeReplaced := r.mayBeReplaced(v)
	if mayBeReplaced {
		flagPossiblyDeleted(r.needed, v)
	}
	mayBeCompacted := mayBeReplaced || r.mayHaveExpired(v)
	wasInTable := !mayBeCompacted && !r.previouslyLostRevs.has(v.Rev)
	countFoundIn(r.needed, v, wasInTable)
}

// mayBeReplaced reports whether v may have been overwritten or deleted before the retained history
// begins, so that compaction has removed it. The snapshot rules that out if it still has v at a
// revision within the retained history, unless it has lost the write that replaced v.
func (r *refill) mayBeReplaced(v *table.Version) bool {
	historyStart := r.db.man.FirstReadable()
	if !r.snapshot.isSharedAt(historyStart) {
		return true
	}
	return r.snapshot.isLossy && v.Rev < historyStart
}

// mayHaveExpired reports whether compaction may have removed a version because it had expired.
func (g *gatherer) mayHaveExpired(v *table.Version) bool {
	man := g.db.man
	isRemovable := v.Expires != 0 && v.Rev <= man.FirstReadable()
	if !isRemovable {
		return false
	}
	// ExpiryTime is the time that decides which keys have expired in the state at a revision.
	trimmedAt := man.ExpiryTime(man.FirstReadable(), man.HistoryStamp.Time())
	return v.Expired(max(g.now, trimmedAt.UnixMilli()))
}

// addTombstones deletes the keys that the snapshot lacks, because they did not exist at its
// revision. Otherwise an older version would come back if the original tombstone is lost. It
// deletes a key only if one of the losses may include such a tombstone. The new tombstones have no
// origin (the ID of the copy that wrote a version), which tells a sync that they are not new
// deletes.
func (r *refill) addTombstones(add func(*table.Version) error) error {
	s := r.snapshot
	return scanState(r.ctx, r.gathered, s.rev(), func(existing *table.Version) error {
		mayHaveDeleted := func(l *Loss) bool { return l.mayHaveLostDeleteOf(existing) }
		if existing.Rev == s.rev() || !slices.ContainsFunc(r.needed, mayHaveDeleted) {
			return nil
		}
		isInSnapshot, err := s.Get(existing.Key, s.rev(), new(table.Version))
		if isInSnapshot || err != nil {
			return err
		}

		tombstone := &table.Version{Key: existing.Key, Rev: s.rev(), Stamp: s.Info.SnapshotStamp, Deleted: true}
		if !s.isAncestor() {
			r.assumed.addKey(tombstone.Key, tombstone.Rev)
		}
		if r.previouslyLostRevs.overlaps(existing.Rev+1, s.rev()) && existing.Live(r.now) {
			r.previouslyLost.add(tombstone, existing)
		}
		return add(tombstone)
	})
}

// mayHaveLostDeleteOf reports whether the loss may include a tombstone that is newer than v.
func (l *Loss) mayHaveLostDeleteOf(v *table.Version) bool { return l.Has(v.Key) && l.Last > v.Rev }

// copyRecordedDeletes takes the place of addTombstones for a snapshot that has lost data itself. A
// missing key proves nothing then, so it copies only the tombstones that are in the snapshot's
// history.
func (r *refill) copyRecordedDeletes(add func(*table.Version) error) error {
	s := r.snapshot
	saved := newCursor(unpack.Versions(r.ctx, s.Table))
	defer saved.Close()

	return scanState(r.ctx, r.gathered, s.rev(), func(existing *table.Version) error {
		newest, err := saved.seek(existing.Key, s.rev())
		if isUnreadableHistory(err) {
			return nil
		}
		if err != nil {
			return err
		}
		isNewer := newest != nil && newest.Rev > existing.Rev
		if !isNewer || !r.isLostDelete(newest) {
			return nil
		}

		if !s.isSharedAt(newest.Rev) {
			r.assumed.addKey(newest.Key, newest.Rev)
		}
		if r.previouslyLostRevs.has(newest.Rev) {
			r.previouslyLost.add(newest, existing)
		}
		return add(newest)
	})
}

// isLostDelete reports whether a version in the history of a lossy snapshot is a real delete that
// this database may have had and lost.
func (r *refill) isLostDelete(v *table.Version) bool {
	if !v.Deleted || isSynthetic(v) {
		return false
	}

	// mayBeOurs recognizes the writes of the other copy by the snapshot's copy ID. But that copy
	// got a new ID in its repair, so its earlier deletes would pass for ours. Require our origin
	// too.
	hasOurOrigin := isSameCopy(v.Origin, r.db.man.Ident.Copy)
	isOurs := r.snapshot.isSharedAt(v.Rev) || (hasOurOrigin && r.mayBeOurs(r.snapshot, v))
	return isOurs && anyMayNeed(r.needed, v)
}

// deleteAfterHistoryOnly deletes the keys that g.historyOnly has brought back, although a later
// authoritative snapshot lacks them.
func (g *gatherer) deleteAfterHistoryOnly(lost []*Loss) error {
	for _, s := range g.snapshots {
		isLaterAuthoritative := s.isAuthoritative && s.rev() > g.historyOnly.rev()
		if !isLaterAuthoritative {
			continue
		}

		keys := refill{gatherer: g, snapshot: s, needed: lost, gathered: g.tables.viewAll()}
		err := g.tables.stageRun(keys.addTombstones)
		keys.gathered.Release()
		if err != nil {
			return err
		}

		// adoptStaged will prefer the sync metadata of g.historyOnly to the staged metadata. But
		// only the metadata in s says when those keys were deleted, so it is staged again as newer
		// versions.
		metadata := refill{gatherer: g, snapshot: s, gathered: g.tables.viewUnstaged()}
		err = g.tables.stageRun(metadata.addUpdatedSyncMetadata)
		metadata.gathered.Release()
		if err != nil {
			return err
		}
	}
	return nil
}

// An assumption describes the data that a refill has taken from commits of its snapshot that are
// not known to be this database's.
type assumption struct {
	first engine.Rev      // the first revision that depends on the assumption; 0 if none does
	keys  []table.Version // at most maxLostKeys affected keys; only Key is set
}

func (a *assumption) isEmpty() bool { return a.first == 0 }

// extendTo records that the states from revision rev on depend on the assumption.
func (a *assumption) extendTo(rev engine.Rev) {
	if a.isEmpty() || rev < a.first {
		a.first = rev
	}
}

// addKey records that a key depends on the assumption from revision rev on.
func (a *assumption) addKey(key []byte, rev engine.Rev) {
	a.extendTo(rev)
	if len(a.keys) < maxLostKeys {
		a.keys = append(a.keys, table.Version{Key: bytes.Clone(key)})
	}
}

// addLoss records that a loss is recovered by a snapshot that is only assumed to be authoritative.
// The keys of the loss depend on the assumption.
func (a *assumption) addLoss(l *Loss) {
	first := max(l.First, 1)
	a.extendTo(first)
	for i := range l.versions {
		a.addKey(l.versions[i].Key, first)
	}
}

// asLoss returns the loss that the user must accept, in a database that ends at revision end.
func (a *assumption) asLoss(s *sourceSnapshot, end engine.Rev) *Loss {
	return &Loss{
		File:         s.Name,
		Reason:       "nothing that survives proves that this snapshot has the same history as the database",
		First:        a.first,
		Last:         min(s.rev(), end),
		N:            1,
		Unproven:     true,
		isLowerBound: true,
		versions:     a.keys,
	}
}
