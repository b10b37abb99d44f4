package repair

import (
	"errors"
	"slices"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/internal/unpack"
)

// A snapshot with history has log records and old versions, besides the current version of each
// key. A repair takes them under three rules:
//
//	1. History is never evidence, or a snapshot could confirm itself. The current versions alone
//	   decide which commits are shared and what the user must accept. Only then does the repair take
//	   history, and only from authoritative snapshots, which count as a complete state of the
//	   database (repair_sources_trust.go).
//	2. Nothing that the command forget has erased may come back. MANIFEST does not list every
//	   erasure, but forget gives the database a new copy ID, as restore and repair do. So the
//	   repair takes only history that was saved or written under the current copy ID.
//	3. Nothing that was trimmed (removed because of its age) may come back. Only MANIFEST can tell
//	   trimmed history from lost history, so the repair takes no history if MANIFEST is lost.
//
// Two functions read a history earlier, outside these rules. lastOrigin looks up which copy wrote
// the last commit, and copyRecordedDeletes takes tombstones from a snapshot whose copy has lost
// data.
//
// A gap is a range of revisions that a repair has left incomplete (repair_plan_gaps.go).

// An UnusedHistory is a snapshot with history that the repaired database will lack.
type UnusedHistory struct {
	Path      string // the path as it appears in Options
	Reason    string // a clause that can follow "because"
	IsTrimmed bool   // the database had removed that history before it was damaged
}

// A savedHistory is the part of a snapshot's history that the repair may take. Each bound begins a
// range of revisions that ends with the snapshot.
//
// In this example, a replica has a gap from a repair of its own. The database got a new copy ID
// after revision 6, and has lost the versions of revisions 5 and 8. The version of revision 5 has
// the old copy ID, so rule 2 excludes it.
//
//	revision           1    2    3    4    5    6    7    8    9
//	replica's gap           ------
//	written under      ------- old copy ID ------    - current -
//	lost versions                          x              x
//	intactFrom                        4 ----------------------->
//	versionsFrom                                6 ------------->
//	recordsFrom                                      7 -------->
type savedHistory struct {
	*sourceSnapshot

	// From intactFrom on, the copy that was saved has lost or erased nothing. Nothing earlier is
	// taken. It is wholeHistory for a backup that was saved under the current copy ID.
	intactFrom engine.Rev

	// From recordsFrom on, the snapshot has every record, and all of them may be taken.
	recordsFrom engine.Rev

	// From versionsFrom on, the snapshot supplies every lost version. It is final only after
	// takeVersions, which may find that rule 2 excludes some of them.
	versionsFrom engine.Rev
}

// wholeHistory is a bound that excludes none of the history that the database retains.
const wholeHistory engine.Rev = 0

// suppliesAllVersions reports whether the snapshot supplies every lost version up to its revision.
func (h *savedHistory) suppliesAllVersions() bool { return h.versionsFrom == wholeHistory }

// A recordRange is a range of lost records that a snapshot supplies.
type recordRange struct {
	revRange
	snapshot *sourceSnapshot
}

// errOtherTimeline rejects the history of a snapshot whose commits differ from the database's. Its
// text becomes UnusedHistory.Reason.
var errOtherTimeline = errors.New("it contradicts the log of the database")

// takeHistory takes lost versions and records from the snapshots. lost has the losses that the log
// could not make up for. A history that is unreadable or contradicts the log is skipped.
func (g *gatherer) takeHistory(lost []*Loss) error {
	for _, s := range g.allSources() {
		if !s.Info.HasHistory() {
			continue
		}

		err := g.takeHistoryOf(s, lost)
		switch {
		case isUnreadableHistory(err):
			s.whyUnused = "it cannot be read"
		case errors.Is(err, errOtherTimeline):
			s.whyUnused = err.Error()
		case err != nil:
			return err
		}
	}
	return nil
}

// isUnreadableHistory reports whether an error means that the history of a snapshot cannot be read.
// The repair then goes on without that history. A checksum error shows earlier, when assess
// verifies the file, and makes the whole snapshot unusable.
func isUnreadableHistory(err error) bool {
	return errors.Is(err, engine.ErrDamaged) || errors.Is(err, engine.ErrNewer)
}

// takeHistoryOf takes the history of one snapshot. It sets s.whyUnused if a rule excludes any of
// its history.
func (g *gatherer) takeHistoryOf(s *sourceSnapshot, lost []*Loss) error {
	switch {
	case g.db.lostManifest:
		s.whyUnused = "MANIFEST is lost, and only it says what was removed on purpose"
		return nil
	case s.isLossy:
		s.whyUnused = "it may have lost data itself"
		return nil
	case !s.isAuthoritative:
		s.whyUnused = "nothing proves that it is the history of this database"
		return nil
	}

	// If the snapshot has another copy ID, rule 2 may still allow its most recent history.
	isRestricted := !g.db.isFromCurrentCopyID(s)
	if isRestricted {
		s.whyUnused = "it is from before the last forget, restore or repair, or from another copy"
	}

	h, err := g.usableHistory(s)
	if err != nil {
		return err
	}
	hasUsableRecords := h.recordsFrom <= s.rev()
	if isRestricted && !hasUsableRecords {
		return nil
	}

	if err := g.takeVersions(h, lost); err != nil {
		return err
	}
	g.takeRecords(h)
	g.histories = append(g.histories, h)
	return nil
}

// historyRank says how much of a snapshot's history rule 2 allows. A higher rank is better.
func (g *gatherer) historyRank(s *sourceSnapshot) int {
	const none, some, all = 0, 1, 2
	switch {
	case !s.Info.HasHistory(), g.db.lostManifest:
		return none
	case g.db.isFromCurrentCopyID(s):
		return all
	case s.lastOrigin(g.ctx) == g.db.man.Ident.Copy:
		return some
	}
	return none
}

// usableHistory reads the records of a snapshot, and finds out which part of its history the repair
// may take.
func (g *gatherer) usableHistory(s *sourceSnapshot) (*savedHistory, error) {
	saved := unpack.SavedManifest(&s.Info)
	h := &savedHistory{sourceSnapshot: s, intactFrom: wholeHistory}
	if !g.db.isFromCurrentCopyID(s) {
		// A replica may have had a repair or a forget of its own.
		h.intactFrom = firstIntactRev(saved)
	}

	afterExcluded, err := g.checkRecords(h)
	if err != nil {
		return nil, err
	}
	h.recordsFrom = max(h.intactFrom, saved.HistoryFrom, afterExcluded)

	// The start of the snapshot's history is a limit only if the database retains older history.
	h.versionsFrom = h.intactFrom
	keepsLessHistory := saved.HistoryFrom > g.db.man.HistoryFrom
	if keepsLessHistory {
		h.versionsFrom = max(h.intactFrom, saved.HistoryFrom)
	}
	return h, nil
}

// firstIntactRev returns the first revision after all gaps and erasures in a manifest.
func firstIntactRev(man *manifest.Manifest) engine.Rev {
	first := wholeHistory
	for _, gap := range man.Gaps() {
		first = max(first, gap.Last+1)
	}
	for _, erasure := range man.Erasures() {
		first = max(first, erasure.End)
	}
	return first
}

// checkRecords returns the revision after the last record that rule 2 excludes, or wholeHistory. It
// returns errOtherTimeline if one of the other records contradicts the retained history of the
// database. It also remembers the stamps of the forks.
func (g *gatherer) checkRecords(h *savedHistory) (afterExcluded engine.Rev, err error) {
	err = unpack.EachRecord(g.ctx, h.Table, func(r *log.Record, _ []byte) error {
		switch {
		case !g.mayTake(h, r.Rev, r.Origin):
			afterExcluded = max(afterExcluded, r.Rev+1)
		case r.Rev >= g.db.man.HistoryFrom && g.contradicts(r):
			return errOtherTimeline
		case r.Skipped > 0 && !r.IsPlaceholder():
			g.log.forks = append(g.log.forks, log.Position{Rev: r.Rev, Stamp: r.Stamp})
		}
		return nil
	})
	return afterExcluded, err
}

// mayTake reports whether rule 2 allows a record or a version of h. origin is the copy ID under
// which it was written.
func (g *gatherer) mayTake(h *savedHistory, rev engine.Rev, origin uint64) bool {
	if g.db.isFromCurrentCopyID(h.sourceSnapshot) {
		return true
	}
	return origin == g.db.man.Ident.Copy && rev >= h.intactFrom
}

// contradicts reports whether a record cannot be this database's, because its stamp (its commit
// time) differs from the known stamp of its revision, or does not fit into the log. That can happen
// if its snapshot is only assumed to be authoritative.
func (g *gatherer) contradicts(r *log.Record) bool {
	if r.Origin == noOrigin {
		// An earlier repair has made up the stamp of this placeholder.
		return false
	}
	if stamp, ok := g.evidence.stamps[r.Rev]; ok {
		return stamp != r.Stamp
	}
	return !g.log.fits(r.Rev, r.Stamp)
}

// takeRecords moves the lost records that a snapshot has from the plan to g.log.supplied.
// writeHistory copies them later.
func (g *gatherer) takeRecords(h *savedHistory) {
	var remaining []engine.Gap
	for _, gap := range g.plan.LogGaps {
		first, last := max(gap.First, h.recordsFrom), min(gap.Last, h.rev())
		if first > last {
			remaining = append(remaining, gap)
			continue
		}

		// The snapshot fills first to last. A part of the gap may remain on either side.
		if gap.First < first {
			remaining = append(remaining, engine.Gap{First: gap.First, Last: first - 1})
		}
		if last < gap.Last {
			remaining = append(remaining, engine.Gap{First: last + 1, Last: gap.Last})
		}
		g.log.addSupplied(recordRange{revRange{first, last}, h.sourceSnapshot})
	}
	g.plan.LogGaps = remaining
}

// unusedHistory computes Plan.UnusedHistory from the rest of the plan. It lists a snapshot if its
// history was excluded although it covers a remaining gap, or if it has history that the database
// had trimmed.
func (g *gatherer) unusedHistory() (unused []UnusedHistory) {
	lost := slices.DeleteFunc(g.gaps(), func(gap engine.Gap) bool { return gap.OpenEnd || gap.Unproven })
	if g.db.lostManifest {
		// The plan has no gap for the oldest records then, because they may have been trimmed.
		lost = append(lost, engine.Gap{Last: g.log.firstState()})
	}

	for _, s := range g.allSources() {
		if !s.Info.HasHistory() {
			continue
		}
		saved := unpack.SavedManifest(&s.Info)
		// A snapshot cannot fill a gap that its own manifest lists too.
		couldFill := func(gap engine.Gap) bool {
			overlaps := max(gap.First, saved.HistoryFrom, g.db.man.HistoryFrom) <= min(gap.Last, s.rev())
			return overlaps && !slices.Contains(saved.Gaps(), gap)
		}

		isExcluded := s.whyUnused != ""
		hasTrimmedHistory := saved.HistoryFrom <= min(g.db.man.FirstReadable(), s.rev())

		switch {
		case isExcluded && slices.ContainsFunc(lost, couldFill):
			unused = append(unused, UnusedHistory{Path: s.path, Reason: s.whyUnused})
		case hasTrimmedHistory:
			unused = append(unused, UnusedHistory{Path: s.path, Reason: "the database no longer keeps it", IsTrimmed: true})
		}
	}
	return unused
}
