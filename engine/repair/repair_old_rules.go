package repair

// A repair in place that loses data proceeds only if the user passes the size of the loss to
// --accept-loss. Releases of kvsh have counted the same damage differently, and a script that
// worked with an old release must keep working. So if the number is not the current one,
// isLossAccepted plans the repair again as each earlier release would have, and compares the number
// with those plans.
//
// The code that counts losses calls usesOldRule wherever the releases differ. doc.go defines the
// terms that the rules below use, such as source, ancestor and authoritative.

// A release is a version of kvsh that has its own way of counting a loss.
type release int

// The releases, newest first.
const (
	thisRelease release = iota
	release130          // 1.3.0
	release120          // 1.2.0
)

// The rules that no longer apply, each with the last release that had it. They serve only to find an old number, never to build a
// database. If you change how a loss is counted, add the former rule here.
const (
	distrustsReplicas          = release120 // A replica is authoritative only if it is a known ancestor.
	trustsStaleManifest        = release130 // Segments in history/ after the last flush in MANIFEST are always leftovers.
	endsManifestLossAtLog      = release130 // The loss of MANIFEST ends at the last record, even if a table is newer.
	ignoresMovedVersions       = release130 // An imported table supplies no version that a merge has moved out of it.
	ignoresInferredDeletes     = release130 // The log counts as complete where an earlier repair has inferred deletes.
	trustsCompleteLog          = release130 // A complete log makes up for a loss, however few versions it supplies.
	comparesEachSourceAlone    = release130 // The commits of an ancestor are no evidence for another source.
	prefersNewestBackup        = release130 // A newer backup of another copy displaces a backup of this copy.
	usesSupersededSources      = release130 // Any source is used, even if an authoritative ancestor is at least as new.
	trustsLossySources         = release130 // A source that has lost data can be authoritative.
	countsPreviouslyLostWrites = release130 // A version that an earlier repair may have lost counts as found.
	countsExpiredVersions      = release130 // An expired version counts as found, although compaction may have dropped it.
	ignoresRevivedKeys         = release130 // Enough found versions make up for a loss, even if a deleted key may be back.
	skipsDigest                = release130 // The result is not compared with the digest.
)

// usesOldRule reports whether one of the rules above applies. It is false except in the dry runs of
// isLossAccepted, which imitate an earlier release. An older release has a higher number, so a rule
// applies to the last release that had it and to all releases before.
func (d *damagedDB) usesOldRule(lastReleaseWithRule release) bool {
	return d.release >= lastReleaseWithRule
}

// isLossAccepted reports whether Options.AcceptLoss names the loss in the plan, or in the plan that an earlier release would have
// made. The caller holds the write lock.
func (g *gatherer) isLossAccepted() (bool, error) {
	accepted := g.options.AcceptLoss
	if accepted == g.plan.LossN {
		return true, nil
	}
	// An old rule never lets a loss pass without any consent.
	if accepted == 0 {
		return false, nil
	}

	for _, r := range []release{release130, release120} {
		old := gathererFor(g.ctx, g.fsys, g.path, g.options, g.report)
		old.db.release = r
		if err := old.dryRun(); err != nil {
			return false, err
		}
		if accepted == old.plan.LossN {
			return true, nil
		}
	}
	return false, nil
}
