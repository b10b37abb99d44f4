package repair

import (
	"bytes"
	"slices"

	"kvsh/engine"
	"kvsh/engine/disk/table"
	"kvsh/engine/disk/view"
	"kvsh/engine/internal/unpack"
)

// A snapshot with history has the old versions (single writes) of its keys, and not only the
// current ones. This file copies the lost ones into the repaired database, so that reads of earlier
// revisions are right again. repair_history.go decides which part of a history may be used.
//
// Suppose that key k was written at revisions 3, 6 and 9, that a damaged table had all three
// versions, and that a backup was saved at revision 9. The backup's current value restores only the
// version of revision 9. takeVersions adds the other two.

// A historyRefill copies lost versions from the history of one snapshot.
type historyRefill struct {
	*gatherer
	history   *savedHistory
	damage    []*Loss    // the losses that the history may help with
	needed    []*Loss    // the losses that the log could not make up for
	gathered  *view.Base // the versions so far, except the staged ones (repair_staged.go)
	watermark engine.Rev // the snapshot's sync watermark (repair_sync_metadata.go)
}

// takeVersions copies the lost versions that a history has, and narrows the losses accordingly.
// lost has the losses that the log could not make up for.
func (g *gatherer) takeVersions(h *savedHistory, lost []*Loss) error {
	// Every table loss counts, even if the log has recovered it, because the log lacks the versions
	// that an earlier repair has made up.
	damage := filterLosses(g.losses, func(l *Loss) bool {
		isCoveredLogLoss := l.inLog && l.First <= h.rev()
		return l.isInTable() || isCoveredLogLoss
	})
	if len(damage) == 0 {
		return nil
	}

	watermark, err := h.syncWatermark()
	if err != nil {
		return err
	}
	r := historyRefill{
		gatherer: g, history: h, damage: damage, needed: lost,
		gathered: g.tables.viewUnstaged(), watermark: watermark,
	}
	defer r.gathered.Release()

	wasTrimmed := g.db.man.FirstReadable() > 0
	if h.suppliesAllVersions() && wasTrimmed {
		if err := g.tables.writeNewRun(r.addTrimmedTombstones); err != nil {
			return err
		}
	}

	var afterExcluded engine.Rev
	err = g.tables.writeNewRun(func(add func(*table.Version) error) (err error) {
		afterExcluded, err = r.copyVersions(add)
		return err
	})
	if err != nil {
		return err
	}

	// The history has supplied every lost version from h.versionsFrom on. So a loss that begins
	// there or later no longer affects any state up to the revision of the snapshot.
	h.versionsFrom = max(h.versionsFrom, afterExcluded)
	for _, l := range g.losses {
		if !l.Unproven && h.versionsFrom <= l.firstAffectedRev() {
			l.historyRecoveredBefore = max(l.historyRecoveredBefore, h.rev()+1)
		}
	}
	return nil
}

// retainedVersions returns the versions in the history, except those that a compaction of the database
// would drop.
func (r *historyRefill) retainedVersions() table.Source {
	all := r.gathered.SelectAll()
	retention := all.Retention(r.options.now())
	// Unnoted selects the deletes that must be kept because they have no sync metadata yet. Use the
	// snapshot's sync watermark, because the database may have lost its own.
	retention.Unnoted = func(v *table.Version) bool { return v.Rev > r.watermark }
	return table.Retained(unpack.Versions(r.ctx, r.history.Table), retention)
}

// copyVersions adds the versions of the history that the database has lost. mayTake may exclude
// some of them, because they could be values that the user has erased. copyVersions returns the
// revision after the last needed version that was excluded, or wholeHistory if there is none.
func (r *historyRefill) copyVersions(add func(*table.Version) error) (afterExcluded engine.Rev, err error) {
	iterators, err := r.gathered.Sources(&table.Query{KeysOnly: true}, table.Newest)
	if err != nil {
		return 0, err
	}
	known := newCursor(table.Merge(iterators, false))
	defer known.Close()

	err = table.Each(r.ctx, r.retainedVersions(), func(v *table.Version) error {
		existing, err := known.seek(v.Key, v.Rev)
		if err != nil {
			return err
		}
		isGathered := existing != nil && existing.Rev == v.Rev
		if isGathered || !r.isInDamagedRange(v.Key) {
			return nil
		}

		if r.mayTake(r.history, v.Rev, v.Origin) {
			return add(v)
		}
		if anyMayNeed(r.needed, v) {
			afterExcluded = max(afterExcluded, v.Rev+1)
		}
		return nil
	})
	return afterExcluded, err
}

func (r *historyRefill) isInDamagedRange(key []byte) bool {
	return slices.ContainsFunc(r.damage, func(l *Loss) bool { return l.Has(key) })
}

// addTrimmedTombstones keeps old deletes in force. If a key has a surviving value from before the
// retained history, but the snapshot has no version of it at the start of that history, the key was
// gone by then. Its tombstone is too old to be in the snapshot. So if a loss may include that
// tombstone, a new one is added at the start of the history.
func (r *historyRefill) addTrimmedTombstones(add func(*table.Version) error) error {
	historyStart := r.db.man.FirstReadable()
	saved := newCursor(r.retainedVersions())
	defer saved.Close()

	return scanState(r.ctx, r.gathered, historyStart, func(existing *table.Version) error {
		mayHaveDeleted := func(l *Loss) bool { return l.First <= historyStart && l.mayHaveLostDeleteOf(existing) }
		if existing.Rev == historyStart || !slices.ContainsFunc(r.needed, mayHaveDeleted) {
			return nil
		}
		inHistory, err := saved.seek(existing.Key, historyStart)
		if inHistory != nil || err != nil {
			return err
		}
		return add(&table.Version{Key: existing.Key, Rev: historyStart, Stamp: r.db.man.HistoryStamp, Deleted: true})
	})
}

// A cursor looks up versions in an iterator (a table.Source), which it reads only once.
type cursor struct {
	table.Source
	hasCurrent bool
}

func newCursor(src table.Source) *cursor { return &cursor{Source: src, hasCurrent: src.Next()} }

// seek returns the newest version of a key up to a revision, or nil. The cursor only moves forward,
// so the calls must be in the order of a table: ascending by key, and descending by revision within
// a key.
func (c *cursor) seek(key []byte, rev engine.Rev) (*table.Version, error) {
	for ; c.hasCurrent; c.hasCurrent = c.Next() {
		v := c.Cur()
		order := bytes.Compare(v.Key, key)
		switch {
		case order > 0:
			return nil, nil
		case order == 0 && v.Rev <= rev:
			return v, nil
		}
	}
	return nil, c.Err()
}
