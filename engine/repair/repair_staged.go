package repair

import (
	"slices"

	"kvsh/engine"
	"kvsh/engine/disk/table"
	"kvsh/engine/disk/view"
	"kvsh/engine/history"
)

// A repair stages the current versions (single writes of keys) that it copies from snapshots: it
// writes them to tables of their own. All of them count when the repair works out its losses. But
// two kinds must stay out of the repaired database, and adoptStaged filters them out:
//
//   - Values that the user has erased with the command forget after the snapshot was saved. This
//     works only for the erasures that MANIFEST still lists.
//   - Versions that the history of a snapshot has made redundant (see savedHistory). Suppose that a
//     snapshot of revision 9 lacks key k, so the repair has made up a tombstone at revision 9. If
//     the history then supplies the real delete at revision 7, the synthetic tombstone is dropped.

// isSynthetic reports whether a repair may have made up v, in place of a change that it could only
// infer. Such a version is a tombstone or sync metadata. An imported value whose origin was lost
// with MANIFEST also passes this test, so callers must check the kind of v.
func isSynthetic(v *table.Version) bool { return v.Origin == noOrigin }

// adoptStaged moves the staged versions that belong in the repaired database to g.tables.written.
func (g *gatherer) adoptStaged() error {
	erasures := g.db.man.Erasures()
	if len(erasures) == 0 && len(g.histories) == 0 {
		g.tables.keepStaged()
		return nil
	}

	staged := g.tables.viewStaged()
	defer staged.Release()
	unstaged := g.tables.viewUnstaged()
	defer unstaged.Release()
	all := g.tables.viewAll()
	defer all.Release()
	erased := indexErasures(erasures)

	err := g.tables.writeNewRun(func(add func(*table.Version) error) error {
		return scan(g.ctx, staged, table.Query{}, func(v *table.Version) error {
			// Origin is the copy ID under which v was written. Every forget changes the copy ID, so
			// a version with the current one cannot have been erased.
			if v.Origin != g.db.man.Ident.Copy && erased.has(v) {
				return nil
			}
			isRedundant, err := g.isRedundant(v, unstaged, all)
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

// isRedundant reports whether the staged version v can be dropped: either a history has supplied
// the same version, or v is synthetic and a history has supplied the real change. all has both the
// staged and the unstaged versions.
func (g *gatherer) isRedundant(v *table.Version, unstaged, all *view.Base) (bool, error) {
	other, hasOther, err := unstaged.Get(v.Key, v.Rev)
	switch {
	case err != nil:
		return false, err
	case hasOther && other.Rev == v.Rev:
		return true, nil
	case !isSynthetic(v):
		return false, nil
	case v.Deleted:
		return g.isRedundantTombstone(v, all)
	}
	return g.isRedundantSyncMetadata(v), nil
}

// isRedundantTombstone reports whether the key of a synthetic tombstone is gone without it: its
// previous version is a delete, or has expired and a history covers the revision of the tombstone.
func (g *gatherer) isRedundantTombstone(tombstone *table.Version, all *view.Base) (bool, error) {
	previous, hasPrevious, err := all.Get(tombstone.Key, tombstone.Rev-1)
	if err != nil || !hasPrevious {
		return false, err
	}
	if previous.Deleted {
		return true, nil
	}

	deletedAt := g.db.man.ExpiryTime(tombstone.Rev, tombstone.Stamp.Time())
	coversTombstone := func(h *savedHistory) bool { return tombstone.Rev <= h.rev() }
	return previous.Expired(deletedAt.UnixMilli()) && slices.ContainsFunc(g.histories, coversTombstone), nil
}

// isRedundantSyncMetadata reports whether a synthetic version is sync metadata that is no longer
// needed. addUpdatedSyncMetadata makes up such a version to stand in for a lost delete, so it is
// redundant if a history has supplied every lost version up to its revision.
func (g *gatherer) isRedundantSyncMetadata(v *table.Version) bool {
	family, _ := table.SplitKey(v.Key)
	hasEveryDelete := func(h *savedHistory) bool { return v.Rev <= h.rev() && h.suppliesAllVersions() }
	return string(family) == history.SyncFamily && slices.ContainsFunc(g.histories, hasEveryDelete)
}

// An erasureIndex maps each forgotten key to the revision of its first remaining version. All
// earlier values of the key were erased.
type erasureIndex struct {
	byKey  map[string]engine.Rev // by internal key
	byHash map[string]engine.Rev // by history.ConflictHash
}

func indexErasures(erasures []engine.Erasure) erasureIndex {
	index := erasureIndex{byKey: make(map[string]engine.Rev), byHash: make(map[string]engine.Rev)}
	for _, e := range erasures {
		key := string(table.AppendKey(nil, e.Family, e.Key))
		index.byKey[key] = max(index.byKey[key], e.End)
		index.byHash[history.ConflictHash(e.Family, e.Key)] = index.byKey[key]
	}
	return index
}

// has reports whether a version is an erased value, or a sync conflict that may hold one. When two
// peers have changed the same key, a sync stores the losing value in history.ConflictFamily, under a
// hash of that key, so that the user can get it back.
func (index erasureIndex) has(v *table.Version) bool {
	family, key := table.SplitKey(v.Key)
	switch {
	case v.Deleted:
		return false
	case string(family) == history.ConflictFamily:
		// The commit that replaces a value also records its conflict. So a conflict from the
		// revision of the first remaining version still holds an erased value.
		return v.Rev <= index.byHash[history.ConflictHashIn(string(key))]
	}
	return v.Rev < index.byKey[string(v.Key)]
}
