package repair

import (
	"slices"

	"kvsh/engine"
	"kvsh/engine/view"
)

// loseLog notes that the records of some revisions are gone, whether or not their changes are.
func (g *gathering) loseLog(first, last engine.Rev) {
	if first = max(first, g.man.HistoryFrom); first <= last {
		g.plan.LogGaps = append(g.plan.LogGaps, engine.Gap{First: first, Last: last})
	}
}

// lostBefore returns Plan.LostBefore. History begins with the first segment that is left, see writeHistory.
func (g *gathering) lostBefore() engine.Rev {
	l := &g.log
	first := l.end.Rev
	if len(l.segments) > 0 && l.end.Stamp != 0 {
		first = min(first, l.segments[0].First-1)
	}
	if g.lostManifest || first <= max(g.man.FirstReadable(), 1) || g.isSnapshot {
		return 0
	}
	return first
}

// gaps returns what this repair and earlier ones have lost of the history.
func (g *gathering) gaps() []engine.Gap {
	p := g.plan
	gaps := slices.Concat(view.Gaps(g.ctx, g.from, g.man), p.LogGaps)
	if p.InexactTo != 0 {
		gaps = append(gaps, engine.Gap{First: max(p.InexactFrom, 1), Last: p.InexactTo - 1, Inexact: true})
	}
	for _, l := range p.Losses {
		if l.Unproven {
			gaps = append(gaps, engine.Gap{First: l.First, Last: p.Rev, Inexact: true, Unproven: true})
		}
	}
	end := engine.Gap{First: p.Rev, Last: p.Rev, Inexact: true, OpenEnd: true}
	isOpen := p.EndUnknown || slices.ContainsFunc(p.Losses, func(l Loss) bool { return l.inLog && l.open })
	if isOpen && !slices.Contains(gaps, end) {
		gaps = append(gaps, end)
	}
	return gaps
}
