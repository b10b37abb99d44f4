package repair

import (
	"cmp"
	"slices"

	"kvsh/engine"
	"kvsh/engine/disk/view"
)

// A gap is a range of revisions whose history is incomplete after a repair. The state at a revision
// is the keys and values that a reader sees there. MANIFEST records four kinds of gap, as an
// engine.Gap with these flags:
//
//	kind      flags              meaning
//	log       none               The times, authors and messages of these revisions are lost.
//	state     Inexact            The states at these revisions may lack changes.
//	unproven  Inexact, Unproven  These states rely on a snapshot of a copy that may have diverged.
//	end       Inexact, OpenEnd   Transactions after this revision may be lost.
//
// The command snapshot save compares earlier backups with the log. If the record of a backup's last
// commit is lost, and lies in a "state" gap that reaches the repair's last revision, the command
// reports that backup, because it may have a write that exists nowhere else. An "unproven" gap
// alone is no reason for a report, because the user has accepted it.

// addInexact extends InexactFrom and InexactTo to cover the states that a loss affects.
func (p *Plan) addInexact(l *Loss) {
	from, to := l.firstAffectedRev(), l.firstRevAfterEffect(p.Rev)
	if from >= to {
		return
	}
	p.InexactFrom = min(cmp.Or(p.InexactFrom, from), from)
	p.InexactTo = max(p.InexactTo, to)
}

// addLogGap adds revisions whose records are lost to the plan, even if their changes survive. It
// leaves out the revisions before the retained history.
func (g *gatherer) addLogGap(first, last engine.Rev) {
	first = max(first, g.db.man.HistoryFrom)
	if first <= last {
		g.plan.LogGaps = append(g.plan.LogGaps, engine.Gap{First: first, Last: last})
	}
}

// lostBefore computes Plan.LostBefore.
func (g *gatherer) lostBefore() engine.Rev {
	first := g.log.firstState()
	isOldStartKnown := !g.db.lostManifest && !g.db.isSnapshot
	// A history that begins with the state at revision 1 does not count as shortened.
	beginsLater := first > max(g.db.man.FirstReadable(), 1)
	if !isOldStartKnown || !beginsLater {
		return 0
	}
	return first
}

// gaps returns the gaps in the history that this repair and earlier repairs have left.
//
// Some losses leave no gap. Only MANIFEST records gaps, so a snapshot without history has none. If
// MANIFEST and its duplicate are lost, lost history cannot be told from history that was removed
// because of its age. The loss of MARK leaves no "end" gap if a write has recreated the file, or if
// there is nothing to repair.
func (g *gatherer) gaps() []engine.Gap {
	p := g.plan
	gaps := slices.Concat(view.Gaps(g.ctx, g.db.dir, g.db.man), p.LogGaps, inexactStates(g.losses, p.Rev))
	for _, l := range p.Losses {
		if l.Unproven {
			gaps = append(gaps, engine.Gap{First: l.First, Last: p.Rev, Inexact: true, Unproven: true})
		}
	}

	// An open end says that transactions after the last revision may be lost.
	end := engine.Gap{First: p.Rev, Last: p.Rev, Inexact: true, OpenEnd: true}
	isOpen := p.EndUnknown || slices.ContainsFunc(p.Losses, func(l Loss) bool { return l.inLog && l.isLowerBound })
	if isOpen && !slices.Contains(gaps, end) {
		gaps = append(gaps, end)
	}
	return gaps
}

// inexactStates returns the sorted ranges of states that may lack changes, up to revision end. A
// state that a snapshot has supplied is exact, so it ends a range. A later backup relies on that:
// if the range ends before the last revision, the earlier snapshots hold no current value that was
// lost.
func inexactStates(losses []*Loss, end engine.Rev) []engine.Gap {
	var gaps []engine.Gap
	for _, l := range losses {
		if l.isFromEarlierRepair || l.Unproven {
			// Earlier losses and unproven snapshots have gaps of their own.
			continue
		}
		gap := engine.Gap{First: max(l.firstAffectedRev(), 1), Last: l.firstRevAfterEffect(end) - 1, Inexact: true}
		if gap.First <= gap.Last {
			gaps = append(gaps, gap)
		}
	}
	return mergeGaps(gaps)
}

// mergeGaps sorts gaps, and joins any that overlap or touch.
func mergeGaps(gaps []engine.Gap) (merged []engine.Gap) {
	slices.SortFunc(gaps, func(a, b engine.Gap) int { return cmp.Compare(a.First, b.First) })
	for _, gap := range gaps {
		last := len(merged) - 1
		if last >= 0 && gap.First <= merged[last].Last+1 {
			merged[last].Last = max(merged[last].Last, gap.Last)
		} else {
			merged = append(merged, gap)
		}
	}
	return merged
}
