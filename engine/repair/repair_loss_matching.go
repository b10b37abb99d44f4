package repair

import (
	"bytes"
	"slices"

	"kvsh/engine/disk/table"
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

// countFoundIn counts v as found for the loss that it belongs to, and reports whether it did.
// wasInTable means that v must have been in a table when the damage occurred. Otherwise compaction
// may have dropped v before, so it counts only for a loss that lists it by key and revision.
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

// ownerOf returns the loss that v belongs to, or nil if there is none. If v fits losses in several
// tables, as it can after an earlier repair, the result is nil unless one of them lists v or is the
// import that wrote v. Within a table the first loss wins, because salvage lists single blocks
// before a range that encloses them.
func ownerOf(losses []*Loss, v *table.Version) *Loss {
	var owner *Loss
	isAmbiguous := false
	for _, l := range losses {
		if !l.mayHaveLostExactly(v) {
			continue
		}
		switch {
		case l.hasAllKeys, l.isImported:
			// There is no doubt: either the loss lists v, or its table is a large import that holds
			// the writes of the very commit that wrote v.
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

// flagPossiblyDeleted records that the repair has taken v, although its key may have been deleted
// later by a tombstone that compaction has dropped. It sets mayReviveDeletedKey in each table loss
// that may need v and whose keys are unreadable. See refill.isFullyRecovered for the effect.
func flagPossiblyDeleted(losses []*Loss, v *table.Version) {
	for _, l := range losses {
		hasUnknownKeys := l.isInTable() && !l.hasAllKeys
		if hasUnknownKeys && l.mayNeed(v) {
			l.mayReviveDeletedKey = true
		}
	}
}

// countAsLogged increments Loss.logged in each loss that may include v. The caller has found v in
// the log, but in none of the remaining tables.
func countAsLogged(losses []*Loss, v *table.Version) {
	for _, l := range losses {
		if l.mayHaveLostExactly(v) {
			l.logged++
		}
	}
}

// hasUnloggedVersions reports whether a table has lost more versions than the log could have
// written to it. Then some of the lost versions are in no record, and even a complete log does not
// recover the loss.
func (g *gatherer) hasUnloggedVersions(l *Loss) bool {
	if !l.isInTable() {
		return false
	}
	// N is too high for this comparison if some of the versions are also in other tables.
	mayHaveDuplicates := l.isPartlyMoved || g.db.lostManifest
	return l.logged < l.N && !mayHaveDuplicates
}
