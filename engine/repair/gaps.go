package repair

import (
	"slices"

	"kvsh/engine"
	"kvsh/engine/view"
)

// addLogGap notes that the records of some revisions are lost, even if their changes survive.
func (g *gatherer) addLogGap(first, last engine.Rev) {
	first = max(first, g.man.HistoryFrom)
	if first <= last {
		g.plan.LogGaps = append(g.plan.LogGaps, engine.Gap{First: first, Last: last})
	}
}

// lostBefore computes Plan.LostBefore.
func (g *gatherer) lostBefore() engine.Rev {
	first := g.log.firstState()
	if g.lostManifest || first <= max(g.man.FirstReadable(), 1) || g.isSnapshot {
		return 0
	}
	return first
}

// gaps returns the gaps in the history that this repair and earlier repairs have left.
//
// Only MANIFEST records them, so a snapshot without history has none. If both copies of MANIFEST are lost, lost history
// cannot be told from expired history. A lost MARK leaves no gap if a write has recreated it, or if there is nothing to repair.
func (g *gatherer) gaps() []engine.Gap {
	p := g.plan
	gaps := slices.Concat(view.Gaps(g.ctx, g.source, g.man), p.LogGaps)
	if p.InexactTo != 0 {
		gaps = append(gaps, engine.Gap{First: max(p.InexactFrom, 1), Last: p.InexactTo - 1, Inexact: true})
	}
	for _, l := range p.Losses {
		if l.Unproven {
			gaps = append(gaps, engine.Gap{First: l.First, Last: p.Rev, Inexact: true, Unproven: true})
		}
	}
	end := engine.Gap{First: p.Rev, Last: p.Rev, Inexact: true, OpenEnd: true}
	isOpen := p.EndUnknown || slices.ContainsFunc(p.Losses, func(l Loss) bool { return l.inLog && l.isLowerBound })
	if isOpen && !slices.Contains(gaps, end) {
		gaps = append(gaps, end)
	}
	return gaps
}
