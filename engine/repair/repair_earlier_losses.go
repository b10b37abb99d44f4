package repair

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"kvsh/engine"
	"kvsh/engine/disk/table"
	"kvsh/engine/disk/view"
	"kvsh/engine/internal/unpack"
)

// A Loss in a table is recovered if the log has all of its revisions, or if as many versions
// (single writes of keys) are found elsewhere as were lost. Both arguments need care if the
// database has been repaired before:
//
//   - The earlier repair may have inferred deletes: it wrote tombstones for the keys that a
//     snapshot lacked. No record has those tombstones, so the log is incomplete at their revision.
//   - An old snapshot may have writes that the earlier repair lost. The damaged tables never had
//     them, so they do not count as found. They also change keys that the new damage did not touch,
//     so the plan names those keys in a warning.
//
// MANIFEST describes the earlier repairs with a manifest.LossMark each, and with gaps: ranges of
// revisions whose states may lack changes (see lacksChanges).

// inferredDeletes returns the revisions at which earlier repairs may have inferred deletes. A
// repair writes those tombstones at the revision of the snapshot, where the state is exact again.
// So the result has the revision just after each gap.
func (d *damagedDB) inferredDeletes() (revs []revRange) {
	for _, gap := range d.man.Gaps() {
		if lacksChanges(gap) {
			revs = append(revs, revRange{gap.Last + 1, gap.Last + 1})
		}
	}
	return revs
}

// revsLostInEarlierRepairs returns the revisions at which s may have writes that an earlier repair
// of the database has lost. A repair changes the copy ID, so a snapshot with the current copy ID
// was saved after the last repair, and has no such writes.
func (g *gatherer) revsLostInEarlierRepairs(s *sourceSnapshot) (lost revRanges) {
	if g.db.isFromCurrentCopyID(s) {
		return nil
	}

	// A snapshot includes the MANIFEST of its copy. A repair that both manifests list has left the
	// snapshot without those writes too.
	saved := unpack.SavedManifest(&s.Info)
	for _, repair := range repairsOnlyIn(g.db.man, saved) {
		lost = append(lost, revRange{repair.First, min(repair.Last, s.rev())})
	}

	// Releases up to 1.3.0 record only gaps, and no LossMark.
	for _, gap := range g.db.man.Gaps() {
		if lacksChanges(gap) && gap.Has(s.rev()) {
			lost = append(lost, revRange{gap.First, s.rev()})
		}
	}
	return lost
}

// previouslyLostWrites are the writes that the repair has taken from snapshots, and that an earlier
// repair may have lost. The reserved column families are left out.
type previouslyLostWrites struct {
	writes   int64
	removals int64 // how many of the writes delete their key, or let it expire

	// byKey has at most maxLostKeys of the writes, by internal key (column family and key).
	byKey map[string]previouslyLostWrite
}

type previouslyLostWrite struct {
	rev       engine.Rev
	hasExpiry bool // this version or the version that it replaces has an expiry
}

// add counts v, which a snapshot has supplied. replaced is the version that the key had before, and
// is zero if it had none.
func (w *previouslyLostWrites) add(v, replaced *table.Version) {
	family, _ := table.SplitKey(v.Key)
	if engine.IsReserved(string(family)) {
		return
	}

	w.writes++
	if v.Deleted || v.Expires != 0 {
		w.removals++
	}

	if w.byKey == nil {
		w.byKey = make(map[string]previouslyLostWrite)
	}
	if len(w.byKey) < maxLostKeys {
		hasExpiry := v.Expires != 0 || replaced.Expires != 0
		w.byKey[string(v.Key)] = previouslyLostWrite{rev: v.Rev, hasExpiry: hasExpiry}
	}
}

// warnOfPreviouslyLostWrites adds a warning that names the keys whose newest version in the
// repaired database is a write that an earlier repair may have lost.
func (g *gatherer) warnOfPreviouslyLostWrites() error {
	writes := &g.previouslyLost
	mayHaveMore := len(writes.byKey) == maxLostKeys
	if g.plan.Digest == DigestMatches {
		// The result matches the checksum of the keys from before the damage, so the database had
		// these versions all along. But that checksum leaves out the keys with an expiry, so they
		// stay in the warning.
		maps.DeleteFunc(writes.byKey, func(_ string, write previouslyLostWrite) bool { return !write.hasExpiry })
	}

	repaired := g.tables.viewAll()
	defer repaired.Release()
	names, err := writes.currentKeys(repaired)
	if err != nil || len(names) == 0 {
		return err
	}
	if mayHaveMore {
		names = append(names, "and more")
	}

	const warning = "the sources have writes that an earlier repair lost, so these keys may change: "
	g.plan.Warnings = append(g.plan.Warnings, warning+strings.Join(names, ", "))
	return nil
}

// currentKeys returns the quoted names of the keys in w whose write is their newest version in the
// repaired database, in sorted order.
func (w *previouslyLostWrites) currentKeys(repaired *view.Base) (names []string, err error) {
	for _, ikey := range slices.Sorted(maps.Keys(w.byKey)) {
		newest, _, err := repaired.Get([]byte(ikey), table.Newest)
		if err != nil {
			return nil, err
		}
		if newest.Rev != w.byKey[ikey].rev {
			continue
		}

		family, key := table.SplitKey([]byte(ikey))
		if len(family) == 0 {
			names = append(names, fmt.Sprintf("%q", key))
		} else {
			names = append(names, fmt.Sprintf("%q in %q", key, family))
		}
	}
	return names, nil
}
