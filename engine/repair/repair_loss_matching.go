package repair

import (
	"bytes"
	"slices"

	"kvsh/engine/table"
)

// This file matches versions (single writes of keys) from the log and from snapshots with losses.
//
// Often all that is known of a damaged part of a table is its range of keys, its range of
// revisions, and how many versions it had (see Loss). The loss is recovered when that many versions
// are found elsewhere. So a version must count only once, and only if the table really had it.
// Otherwise it would hide the loss of another version.
//
// Two questions must be kept apart: whether the repair should copy a version (mayNeed), and whether
// that version counts as found (mayHaveLostExactly). Suppose that a table has lost the value that
// key k got at revision 7, but the key is still readable:
//
//	version  mayNeed  mayHaveLostExactly
//	k at 9   no       no                  it is newer than the lost version
//	k at 7   yes      yes                 it is the lost version
//	k at 3   yes      no                  the key can fall back to it

// mayNeed reports whether v may be one of the lost versions, or an older version of a key that is
// known to be lost.
func (l *Loss) mayNeed(v *table.Version) bool {
	if !l.Has(v.Key) || v.Rev > l.Last {
		return false
	}
	if !l.hasAllKeys {
		return l.First <= v.Rev
	}
	return slices.ContainsFunc(l.versions, func(lost table.Version) bool {
		return bytes.Equal(lost.Key, v.Key) && lost.Rev >= v.Rev
	})
}

// anyMayNeed reports whether one of the losses may need v.
func anyMayNeed(losses []*Loss, v *table.Version) bool {
	return slices.ContainsFunc(losses, func(l *Loss) bool { return l.mayNeed(v) })
}

// mayHaveLostExactly reports whether v itself may be one of the versions that a table has lost.
func (l *Loss) mayHaveLostExactly(v *table.Version) bool {
	fitsRevisions := l.First <= v.Rev && v.Rev <= min(l.Last, l.maxRev)
	if !l.isInTable() || !fitsRevisions {
		return false
	}

	// The versions of the first and the last key may continue in the neighboring blocks.
	fitsKeys := l.Has(v.Key) && !l.span.IsInNeighbor(v)
	if !fitsKeys {
		return false
	}
	return !l.hasAllKeys || slices.ContainsFunc(l.versions, isSameAs(v))
}

func isSameAs(v *table.Version) func(table.Version) bool {
	return func(other table.Version) bool { return other.Rev == v.Rev && bytes.Equal(other.Key, v.Key) }
}

// countFoundIn counts v as found for the loss that had it, and reports whether it did. wasInTable
// means that a table must have had v. Otherwise compaction may have dropped v, so it counts only
// for a loss that names it.
func countFoundIn(losses []*Loss, v *table.Version, wasInTable bool) bool {
	owner := ownerOf(losses, v)
	if owner == nil {
		return false
	}
	if !wasInTable && !owner.hasAllKeys {
		return false
	}
	owner.found++
	owner.versions = slices.DeleteFunc(owner.versions, isSameAs(v))
	return true
}

// ownerOf returns the loss that had v. It returns nil if there is none, or if v fits several
// tables, as it can after a repair. Within a table the first loss wins, because salvage lists
// single blocks before a range that encloses them.
func ownerOf(losses []*Loss, v *table.Version) *Loss {
	var owner *Loss
	isAmbiguous := false
	for _, l := range losses {
		if !l.mayHaveLostExactly(v) {
			continue
		}
		switch {
		case l.hasAllKeys, l.isImported:
			// The loss names v, or its table is the one that the commit of v wrote.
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

// areAllVersionsFound reports whether every version that a table has lost was found elsewhere.
func (l *Loss) areAllVersionsFound() bool {
	return l.isInTable() && !l.isLowerBound && l.found >= l.N
}

// flagPossiblyDeleted tells the losses that the repair has taken v, although a tombstone that
// compaction has dropped may have deleted it.
func flagPossiblyDeleted(losses []*Loss, v *table.Version) {
	for _, l := range losses {
		hasUnknownKeys := l.isInTable() && !l.hasAllKeys
		if hasUnknownKeys && l.mayNeed(v) {
			l.mayReviveDeletedKey = true
		}
	}
}

// countAsLogged counts v, which a record has and no table does, for each loss that may have had it.
func countAsLogged(losses []*Loss, v *table.Version) {
	for _, l := range losses {
		if l.mayHaveLostExactly(v) {
			l.logged++
		}
	}
}

// hasUnloggedVersions reports whether a table has lost more versions than the log could have
// written to it. Then even a complete log does not recover the loss.
func (g *gatherer) hasUnloggedVersions(l *Loss) bool {
	if !l.isInTable() || g.db.usesOldRule(trustsCompleteLog) {
		return false
	}
	// N is too high for this comparison if some of the versions are also in other tables.
	mayHaveDuplicates := l.isPartlyMoved || g.db.lostManifest
	return l.logged < l.N && !mayHaveDuplicates
}
