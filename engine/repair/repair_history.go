package repair

import (
	"bytes"
	"errors"
	"slices"

	"kvsh/engine"
	"kvsh/engine/internal/unpack"
	"kvsh/engine/log"
	"kvsh/engine/table"
	"kvsh/engine/view"
)

// A snapshot with history has the records and the old versions that its state lacks. A repair takes them under three rules:
//
//  1. History is never evidence, or a snapshot could prove itself. The states alone decide what is proven and what the user must
//     accept. Only then does the repair take history, and only from snapshots whose state it has accepted.
//  2. Nothing that forget has erased may come back. MANIFEST does not list every erasure, but forget gives the database a new copy
//     number, as restore and repair do. So the repair takes only what was saved or written under the current number.
//  3. Nothing that was trimmed may come back. Only MANIFEST can tell trimmed history from lost history.

// An UnusedHistory is a snapshot with history that the repaired database will lack.
type UnusedHistory struct {
	Path      string // as in Options
	Reason    string // a clause that can follow "because"
	IsTrimmed bool   // the database had removed that history before it was damaged
}

// A savedHistory is the part of a snapshot's history that the repair may take.
type savedHistory struct {
	*givenSnapshot
	recordsFrom  engine.Rev // the first record that may be taken
	intactFrom   engine.Rev // the copy that was saved has lost or erased nothing from this revision on
	completeFrom engine.Rev // the snapshot supplies every lost version from this revision on; 0: all that the database keeps
}

// A recordRange is a range of lost records that a snapshot supplies.
type recordRange struct {
	revRange
	snapshot *givenSnapshot
}

var errOtherHistory = errors.New("it contradicts the log of the database")

// takeHistory takes lost versions and records from the snapshots. lost are the losses that the log could not make up for.
func (g *gatherer) takeHistory(lost []*Loss) error {
	for _, s := range g.withSpare() {
		if !s.Info.HasHistory() {
			continue
		}
		switch err := g.takeHistoryOf(s, lost); {
		case errors.Is(err, engine.ErrDamaged), errors.Is(err, engine.ErrNewer):
			s.whyUnused = "it cannot be read"
		case errors.Is(err, errOtherHistory):
			s.whyUnused = err.Error()
		case err != nil:
			return err
		}
	}
	return nil
}

// takeHistoryOf is takeHistory for one snapshot. It sets s.whyUnused if a rule excludes any of its history.
func (g *gatherer) takeHistoryOf(s *givenSnapshot, lost []*Loss) error {
	switch {
	case g.db.lostManifest:
		s.whyUnused = "MANIFEST is lost, and only it says what was removed on purpose"
		return nil
	case s.isLossy:
		s.whyUnused = "it may have lost data itself"
		return nil
	case !s.isState:
		s.whyUnused = "nothing proves that it is the history of this database"
		return nil
	case !g.db.isSavedByThisCopy(s):
		s.whyUnused = "it is from before the last forget, restore or repair, or from another copy"
	}
	h, err := g.usableHistory(s)
	if err != nil {
		return err
	}
	if !g.db.isSavedByThisCopy(s) && h.recordsFrom > s.Info.SnapshotRev {
		return nil
	}
	if err := g.takeVersions(h, lost); err != nil {
		return err
	}
	g.takeRecords(h)
	g.histories = append(g.histories, h)
	return nil
}

// historyRank says how much of a snapshot's history rule 2 allows. A higher rank is better.
func (g *gatherer) historyRank(s *givenSnapshot) int {
	const none, some, all = 0, 1, 2
	switch {
	case !s.Info.HasHistory(), g.db.lostManifest:
		return none
	case g.db.isSavedByThisCopy(s):
		return all
	case s.lastOrigin(g.ctx) == g.db.man.Ident.Copy:
		return some
	}
	return none
}

// usableHistory reads the records of a snapshot, and finds out which part of its history the repair may take.
func (g *gatherer) usableHistory(s *givenSnapshot) (*savedHistory, error) {
	h, saved := &savedHistory{givenSnapshot: s}, unpack.SavedManifest(&s.Info)
	if !g.db.isSavedByThisCopy(s) { // A replica may have had a repair or a forget of its own.
		for _, gap := range saved.Gaps() {
			h.intactFrom = max(h.intactFrom, gap.Last+1)
		}
		for _, erasure := range saved.Erasures() {
			h.intactFrom = max(h.intactFrom, erasure.End)
		}
	}
	h.recordsFrom, h.completeFrom = max(h.intactFrom, saved.HistoryFrom), h.intactFrom
	if saved.HistoryFrom > g.db.man.HistoryFrom {
		h.completeFrom = h.recordsFrom
	}
	err := unpack.EachRecord(g.ctx, s.Table, func(r *log.Record, _ []byte) error {
		switch {
		case !g.mayTake(h, r.Rev, r.Origin):
			h.recordsFrom = max(h.recordsFrom, r.Rev+1)
		case r.Rev >= g.db.man.HistoryFrom && g.contradicts(r):
			return errOtherHistory
		}
		return nil
	})
	return h, err
}

// mayTake applies rule 2 to a record or a version.
func (g *gatherer) mayTake(h *savedHistory, rev engine.Rev, origin uint64) bool {
	return g.db.isSavedByThisCopy(h.givenSnapshot) || (origin == g.db.man.Ident.Copy && rev >= h.intactFrom)
}

// contradicts reports whether a record cannot be this database's. That can happen if the state of its snapshot is only assumed.
func (g *gatherer) contradicts(r *log.Record) bool {
	if r.Origin == 0 { // An earlier repair has made up the stamp of this placeholder.
		return false
	}
	if stamp, ok := g.evidence.stamps[r.Rev]; ok {
		return stamp != r.Stamp
	}
	return !g.log.fits(r.Rev, r.Stamp)
}

// takeRecords moves the lost records that a snapshot has from the plan to g.log.taken. writeHistory copies them later.
func (g *gatherer) takeRecords(h *savedHistory) {
	var left []engine.Gap
	for _, gap := range g.plan.LogGaps {
		first, last := max(gap.First, h.recordsFrom), min(gap.Last, h.Info.SnapshotRev)
		if first > last {
			left = append(left, gap)
			continue
		}
		if gap.First < first {
			left = append(left, engine.Gap{First: gap.First, Last: first - 1})
		}
		if last < gap.Last {
			left = append(left, engine.Gap{First: last + 1, Last: gap.Last})
		}
		g.log.addTaken(recordRange{revRange{first, last}, h.givenSnapshot})
	}
	g.plan.LogGaps = left
}

// chooseSpare covers a directory in which only some snapshots have history. If the chosen candidates have none, it moves the newest
// intact candidate with history to g.spare.
func (g *gatherer) chooseSpare(chosen []*givenSnapshot) error {
	for i, s := range slices.Backward(g.snapshots) {
		if !s.isCandidate || !s.Info.HasHistory() || slices.Contains(g.plan.Skipped, s.path) {
			continue
		}
		if slices.Contains(chosen, s) {
			return nil
		}
		isUsable, err := g.examine(s)
		if err != nil {
			return err
		}
		if isUsable && s.divergedAt == 0 {
			s.isState = s.isProvenState() // The user is not asked to accept a spare, so it needs proof.
			g.spare, g.snapshots = s, slices.Delete(g.snapshots, i, i+1)
			return nil
		}
	}
	return nil
}

// withSpare returns the snapshots and the spare, oldest first.
func (g *gatherer) withSpare() []*givenSnapshot {
	if g.spare == nil {
		return g.snapshots
	}
	all := append([]*givenSnapshot{g.spare}, g.snapshots...)
	slices.SortStableFunc(all, olderFirst)
	return all
}

// unusedHistory computes Plan.UnusedHistory from the rest of the plan.
func (g *gatherer) unusedHistory() (unused []UnusedHistory) {
	lost := slices.DeleteFunc(g.gaps(), func(gap engine.Gap) bool { return gap.OpenEnd || gap.Unproven })
	if g.db.lostManifest { // The plan has no gap for the oldest records then, because they may have been trimmed.
		lost = append(lost, engine.Gap{Last: g.log.firstState()})
	}
	for _, s := range g.withSpare() {
		saved := unpack.SavedManifest(&s.Info)
		couldFill := func(gap engine.Gap) bool {
			overlaps := max(gap.First, saved.HistoryFrom, g.db.man.HistoryFrom) <= min(gap.Last, s.Info.SnapshotRev)
			return overlaps && !slices.Contains(saved.Gaps(), gap)
		}
		switch {
		case !s.Info.HasHistory():
		case s.whyUnused != "" && slices.ContainsFunc(lost, couldFill):
			unused = append(unused, UnusedHistory{Path: s.path, Reason: s.whyUnused})
		case saved.HistoryFrom <= min(g.db.man.FirstReadable(), s.Info.SnapshotRev):
			unused = append(unused, UnusedHistory{Path: s.path, Reason: "the database no longer keeps it", IsTrimmed: true})
		}
	}
	return unused
}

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
	all := r.survived.SelectAll()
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
