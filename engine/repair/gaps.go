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

// gaps returns what this repair and earlier ones have lost of the history.
func (g *gathering) gaps() []engine.Gap {
	p := g.plan
	gaps := slices.Concat(view.Gaps(g.ctx, g.from, g.man), p.LogGaps)
	if p.InexactTo != 0 {
		gaps = append(gaps, engine.Gap{First: max(p.InexactFrom, 1), Last: p.InexactTo - 1, Inexact: true})
	}
	return gaps
}
