package repair

import (
	"bytes"
	"slices"

	"kvsh/engine/table"
)

// Often all that is known of a damaged part of a table is its range and how many versions it had. The loss is made up for when
// that many are found elsewhere. So a version must count only once, or it would hide the loss of another one.

// markFoundIn counts v as recovered for the loss that had it, and reports whether it did. wasKept means that a table must have
// had v. Otherwise compaction may have dropped it, so it counts only for a loss that names it.
func markFoundIn(losses []*Loss, v *table.Version, wasKept bool) bool {
	l := ownerOf(losses, v)
	if l == nil || (!l.hasAllKeys && !wasKept) {
		return false
	}
	l.found++
	l.versions = slices.DeleteFunc(l.versions, isSameAs(v))
	return true
}

// ownerOf returns the loss that had v. It returns nil if there is none, or if v fits several tables, as it can after a repair.
// Within a table the first loss wins, because salvage lists single blocks before a range that encloses them.
func ownerOf(losses []*Loss, v *table.Version) *Loss {
	var owner *Loss
	isAmbiguous := false
	for _, l := range losses {
		switch {
		case !l.mayHaveHad(v):
		case l.hasAllKeys, l.isImported:
			return l
		case owner == nil:
			owner = l
		case owner.File != l.File:
			isAmbiguous = true
		}
	}
	if isAmbiguous {
		return nil
	}
	return owner
}

// mayHaveHad reports whether v itself may be one of the versions that a table has lost.
func (l *Loss) mayHaveHad(v *table.Version) bool {
	isInRange := l.lo != nil && l.First <= v.Rev && v.Rev <= min(l.Last, l.maxRev) && l.Has(v.Key) && !l.span.IsInNeighbor(v)
	return isInRange && (!l.hasAllKeys || slices.ContainsFunc(l.versions, isSameAs(v)))
}

func isSameAs(v *table.Version) func(table.Version) bool {
	return func(w table.Version) bool { return w.Rev == v.Rev && bytes.Equal(w.Key, v.Key) }
}

// noteFallback notes that the repair has taken v although a tombstone that compaction has dropped may have deleted it.
func noteFallback(losses []*Loss, v *table.Version) {
	for _, l := range losses {
		if l.lo != nil && !l.hasAllKeys && l.mayInclude(v) {
			l.hasFallbacks = true
		}
	}
}

// countAsLogged notes that a record has v, and that no table does.
func countAsLogged(losses []*Loss, v *table.Version) {
	for _, l := range losses {
		if l.mayHaveHad(v) {
			l.logged++
		}
	}
}

// hasUnloggedVersions reports whether a table has lost more versions than the log could have written to it. Then even a complete log
// does not make up for the loss. The number is too high if some of the versions also live in other tables.
func (g *gatherer) hasUnloggedVersions(l *Loss) bool {
	mayHaveDuplicates := l.isPartlyMoved || g.db.lostManifest
	return l.lo != nil && l.logged < l.N && !mayHaveDuplicates && !g.db.hasOldRules
}

// isFound reports whether every version that a table has lost was recovered from elsewhere.
func (l *Loss) isFound() bool { return l.lo != nil && !l.isLowerBound && l.found >= l.N }
