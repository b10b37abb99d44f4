package repair

import (
	"slices"

	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/table"
	"kvsh/engine/view"
)

// The versions from the states of snapshots are staged in tables of their own. All of them count when the repair works out its
// losses. But some must stay out of the repaired database: values that forget has erased, and stand-ins for versions that a history
// has supplied since.

// adoptStaged moves the staged versions that belong in the repaired database to g.tables.written.
func (g *gatherer) adoptStaged() error {
	erasures := g.db.man.Erasures()
	if len(erasures) == 0 && len(g.histories) == 0 {
		g.tables.keepStaged()
		return nil
	}
	staged, others, all := g.tables.stagedBase(), g.tables.unstagedBase(), g.tables.base()
	defer staged.Release()
	defer others.Release()
	defer all.Release()
	erased := indexErasures(erasures)
	err := g.tables.writeNewRun(func(add func(*table.Version) error) error {
		return scan(g.ctx, staged, table.Query{}, func(v *table.Version) error {
			if v.Origin != g.db.man.Ident.Copy && erased.has(v) { // What this copy wrote is newer than every forget.
				return nil
			}
			isRedundant, err := g.isRedundant(v, others, all)
			if isRedundant || err != nil {
				return err
			}
			return add(v)
		})
	})
	if err != nil {
		return err
	}
	return g.tables.removeStaged()
}

// isRedundant reports whether a history has supplied a staged version, or the real change for which the version stands in. others
// has the versions that are not staged, and all has both kinds.
func (g *gatherer) isRedundant(v *table.Version, others, all *view.Base) (bool, error) {
	other, ok, err := others.Get(v.Key, v.Rev)
	if err != nil || (ok && other.Rev == v.Rev) {
		return true, err
	}
	if v.Origin != 0 { // Only the versions that a repair makes up have no origin.
		return false, nil
	}
	reaches := func(h *savedHistory) bool { return v.Rev <= h.Info.SnapshotRev }
	if !v.Deleted { // See addEndedNotes.
		family, _ := table.SplitKey(v.Key)
		hasEveryDelete := func(h *savedHistory) bool { return reaches(h) && h.completeFrom == 0 }
		return string(family) == history.SyncFamily && slices.ContainsFunc(g.histories, hasEveryDelete), nil
	}
	previous, ok, err := all.Get(v.Key, v.Rev-1)
	hasExpired := previous.Expired(g.db.man.ExpiryTime(v.Rev, v.Stamp.Time()).UnixMilli())
	return ok && (previous.Deleted || (hasExpired && slices.ContainsFunc(g.histories, reaches))), err
}

// An erasureIndex has the revision of the first version of each key that forget has left. It has erased all earlier values.
type erasureIndex struct {
	byKey  map[string]engine.Rev // by internal key
	byHash map[string]engine.Rev // by history.ConflictHash
}

func indexErasures(erasures []engine.Erasure) erasureIndex {
	index := erasureIndex{make(map[string]engine.Rev), make(map[string]engine.Rev)}
	for _, e := range erasures {
		key := string(table.AppendKey(nil, e.Family, e.Key))
		index.byKey[key] = max(index.byKey[key], e.End)
		index.byHash[history.ConflictHash(e.Family, e.Key)] = index.byKey[key]
	}
	return index
}

// has reports whether a version is an erased value, or a sync conflict that may hold one.
func (index erasureIndex) has(v *table.Version) bool {
	family, key := table.SplitKey(v.Key)
	switch {
	case v.Deleted:
		return false
	case string(family) == history.ConflictFamily: // The commit that replaces a value also records its conflict.
		return v.Rev <= index.byHash[history.ConflictHashIn(string(key))]
	}
	return v.Rev < index.byKey[string(v.Key)]
}
