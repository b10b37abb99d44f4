package repair

import (
	"bytes"
	"slices"

	"kvsh/engine"
	"kvsh/engine/internal/unpack"
	"kvsh/engine/manifest"
	"kvsh/engine/table"
	"kvsh/engine/view"
)

// A historyRefill copies lost versions from the history of one snapshot.
type historyRefill struct {
	*gatherer
	history  *savedHistory
	damage   []*Loss    // the losses that the history may help with
	needed   []*Loss    // the losses that the log could not make up for
	survived *view.Base // what had been gathered before, apart from the states of snapshots
	noted    engine.Rev // the snapshot's sync watermark
}

// takeVersions copies the lost versions that a history has, and notes which states are exact again.
func (g *gatherer) takeVersions(h *savedHistory, lost []*Loss) error {
	rev := h.Info.SnapshotRev
	// The log cannot replace all of a table, because it lacks the versions that an earlier repair has made up.
	damage := slices.DeleteFunc(slices.Clone(g.losses), func(l *Loss) bool {
		isInTable := l.lo != nil
		return !isInTable && (!l.inLog || l.First > rev)
	})
	if len(damage) == 0 {
		return nil
	}
	noted, err := h.syncWatermark()
	if err != nil {
		return err
	}
	r := historyRefill{gatherer: g, history: h, damage: damage, needed: lost, survived: g.tables.unstagedBase(), noted: noted}
	defer r.survived.Release()
	if h.completeFrom == 0 && g.db.man.FirstReadable() > 0 {
		if err := g.tables.writeNewRun(r.addTrimmedTombstones); err != nil {
			return err
		}
	}
	if err := g.tables.writeNewRun(r.copyVersions); err != nil {
		return err
	}
	for _, l := range g.losses {
		if !l.Unproven && h.completeFrom <= l.firstInexact() {
			l.exactBefore = max(l.exactBefore, rev+1)
		}
	}
	return nil
}

// keptVersions returns the versions in the history, except those that a compaction of the database would drop.
func (r *historyRefill) keptVersions() table.Source {
	all := r.survived.Select(func(*manifest.TableLine) bool { return true })
	retention := all.Retention(r.options.now())
	// Keep each delete until a sync has noted it. Use the snapshot's watermark, because the database may have lost its own.
	retention.Unnoted = func(v *table.Version) bool { return v.Rev > r.noted }
	return table.Retained(unpack.Versions(r.ctx, r.history.Table), retention)
}

// copyVersions adds the versions of the history that the database has lost.
func (r *historyRefill) copyVersions(add func(*table.Version) error) error {
	sources, err := r.survived.Sources(&table.Query{KeysOnly: true}, table.Newest)
	if err != nil {
		return err
	}
	h, survivors := r.history, newCursor(table.Merge(sources, false))
	defer survivors.Close()
	return table.Each(r.ctx, r.keptVersions(), func(v *table.Version) error {
		survivor, err := survivors.seek(v.Key, v.Rev)
		switch {
		case err != nil:
			return err
		case survivor != nil && survivor.Rev == v.Rev:
			return nil
		case !slices.ContainsFunc(r.damage, func(l *Loss) bool { return l.Has(v.Key) }):
			return nil
		case r.mayTake(h, v.Rev, v.Origin):
			return add(v)
		case slices.ContainsFunc(r.needed, func(l *Loss) bool { return l.mayInclude(v) }):
			h.completeFrom = max(h.completeFrom, v.Rev+1)
		}
		return nil
	})
}

// addTrimmedTombstones deletes the keys that did not exist at the beginning of the kept history, but have a surviving value from
// before it. The damage has then destroyed a tombstone that is too old to be in the snapshot.
func (r *historyRefill) addTrimmedTombstones(add func(*table.Version) error) error {
	first, saved := r.db.man.FirstReadable(), newCursor(r.keptVersions())
	defer saved.Close()
	return scanState(r.ctx, r.survived, first, func(v *table.Version) error {
		mayHaveDeleted := func(l *Loss) bool { return l.Has(v.Key) && l.First <= first && l.Last > v.Rev }
		if v.Rev == first || !slices.ContainsFunc(r.needed, mayHaveDeleted) {
			return nil
		}
		inHistory, err := saved.seek(v.Key, first)
		if inHistory != nil || err != nil {
			return err
		}
		return add(&table.Version{Key: v.Key, Rev: first, Stamp: r.db.man.HistoryStamp, Deleted: true})
	})
}

// A cursor looks up versions in a source, which it reads only once.
type cursor struct {
	table.Source
	hasCurrent bool
}

func newCursor(src table.Source) *cursor { return &cursor{Source: src, hasCurrent: src.Next()} }

// seek returns the newest version of a key up to a revision, or nil. The calls must be in the order of a table.
func (c *cursor) seek(key []byte, rev engine.Rev) (*table.Version, error) {
	for ; c.hasCurrent; c.hasCurrent = c.Next() {
		v := c.Cur()
		switch order := bytes.Compare(v.Key, key); {
		case order > 0:
			return nil, nil
		case order == 0 && v.Rev <= rev:
			return v, nil
		}
	}
	return nil, c.Err()
}
