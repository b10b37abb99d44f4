package repair

import (
	"bytes"
	"cmp"
	"slices"

	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/vfs"
)

// The tables phase keeps the intact tables of a database. From each damaged table it copies the
// readable versions (single writes of keys) to new tables, and describes the rest as a Loss.
//
// A manifest.TableLine is what MANIFEST says about a table: its number of versions, and its ranges
// of keys and revisions. A merge that is under way may have moved the keys up to TableLine.Lower to
// another table. They are neither copied nor lost.
//
// A table.Damaged reads a damaged table, and reports each unreadable range of keys as a table.Span.

// gatherTables gathers every table that MANIFEST lists.
func (g *gatherer) gatherTables() error {
	for _, line := range g.db.man.Tables {
		if err := g.gatherTable(line); err != nil {
			return err
		}
	}
	g.salvagedTables = slices.Clone(g.tables.written)
	return nil
}

// gatherTable keeps an intact table, or salvages a damaged one.
func (g *gatherer) gatherTable(line manifest.TableLine) error {
	name := table.FileName(line.Ref.ID)
	if g.db.isDamaged[name] {
		return g.salvage(g.db.dir, name, line)
	}
	g.tables.intact = append(g.tables.intact, line)
	return nil
}

// salvage copies the readable versions of a damaged table, and adds the others to g.losses.
func (g *gatherer) salvage(dir *vfs.Dir, name string, line manifest.TableLine) error {
	damaged, err := g.db.openDamagedTable(dir, name, line)
	if err != nil {
		return err
	}
	defer damaged.Close()

	err = g.tables.writeRun(line.Run, func(add func(*table.Version) error) error {
		return damaged.Each(g.ctx, func(v *table.Version) error {
			if damaged.wasMoved(string(v.Key)) {
				return nil
			}
			return add(v)
		})
	})
	if err != nil {
		return err
	}

	g.losses = append(g.losses, damaged.losses()...)
	return nil
}

// A damagedTable is an open damaged table, together with what MANIFEST says about it.
type damagedTable struct {
	*table.Damaged
	line         manifest.TableLine
	historyStart engine.Rev // the oldest revision whose state is retained
}

// openDamagedTable opens a table, even if its file is missing. The caller must close it.
func (d *damagedDB) openDamagedTable(dir *vfs.Dir, name string, line manifest.TableLine) (*damagedTable, error) {
	t, err := table.OpenDamaged(dir, name, line.Ref, line.As)
	if err != nil {
		return nil, err
	}
	return &damagedTable{Damaged: t, line: line, historyStart: d.man.FirstReadable()}, nil
}

const (
	// unknownCount is the number of versions of a table or a span if the damage hides it.
	unknownCount = -1

	// unknownLastKey is TableLine.Last if the damage hides it. The range then has no end.
	unknownLastKey = ""
)

func hasCount(span table.Span) bool { return span.Entries > unknownCount }

func (t *damagedTable) hasTotalCount() bool      { return t.line.Ref.Entries > unknownCount }
func (t *damagedTable) wasMoved(key string) bool { return key <= t.line.Lower }

// losses returns the losses of the table, once Each has read it.
//
// A span whose number of versions is known is a loss of its own. The other spans can only be
// counted together, by subtraction, so they become one loss. If a table had 1,000 versions, 900
// were read, and one bad block had 40, then the spans without a count share the remaining 60.
func (t *damagedTable) losses() (losses []*Loss) {
	var uncounted []table.Span
	remaining := t.line.Ref.Entries - t.Read
	for _, span := range t.Lost {
		if hasCount(span) {
			remaining -= span.Entries
			losses = t.appendLoss(losses, span, nil)
		} else {
			uncounted = append(uncounted, span)
		}
	}

	isAllAccountedFor := t.hasTotalCount() && remaining <= 0
	if len(uncounted) == 0 || isAllAccountedFor {
		return losses
	}
	combined := uncounted[0]
	combined.Extend(&uncounted[len(uncounted)-1])
	combined.Entries = max(remaining, 1)
	return t.appendLoss(losses, combined, t.partsOf(uncounted))
}

// partsOf returns the ranges of keys whose newest version may be in one of the spans. The keys
// between these ranges were read, so the plan need not report them as out of date.
func (t *damagedTable) partsOf(spans []table.Span) (parts []keyRange) {
	// Reason is set if the table cannot be opened, and so has no usable index. A span then begins
	// at the last key that was read. Newer versions come first, so the newest version of that key
	// is not in the span.
	lacksIndex := t.Reason != ""

	for i, span := range spans {
		// If that key is also the last key of the table, no key can have its newest version in the
		// span.
		beginsAtLastKey := t.line.Last != unknownLastKey && string(span.Lo) == t.line.Last
		isPastEnd := lacksIndex && beginsAtLastKey

		// The first part always stays, because a loss without parts affects its whole range.
		if isPastEnd && i > 0 {
			continue
		}
		parts = append(parts, keyRange{lo: bytes.Clone(span.Lo), hi: bytes.Clone(span.Hi), excludesLo: lacksIndex})
	}
	return parts
}

// appendLoss appends the loss of a span to losses, unless a merge has moved all of its keys. parts
// is nil if any key of the span may be affected.
func (t *damagedTable) appendLoss(losses []*Loss, span table.Span, parts []keyRange) []*Loss {
	keys, ok := t.keysOf(span)
	if !ok {
		return losses
	}

	lastRev := t.line.MaxRev
	if !keys.hasAllKeys {
		// Compaction drops a tombstone together with the versions that it hides. So an old version
		// from the log or from a snapshot is safe to use only if all later changes up to the start
		// of the retained history are known too. The loss therefore extends at least to that
		// revision.
		lastRev = max(lastRev, t.historyStart)
	}

	// The bounds may point into the file, and the loss outlives the table.
	span.Lo, span.Hi = bytes.Clone(span.Lo), bytes.Clone(span.Hi)
	damage := tableDamage{
		span:          span,
		parts:         parts,
		maxRev:        t.line.MaxRev,
		isImported:    t.line.As.Rev != 0,
		isPartlyMoved: t.line.IsPartlyMoved(),
	}
	return append(losses, &Loss{
		File:         t.Name,
		Offset:       span.Offset,
		Reason:       cmp.Or(t.Reason, "checksum mismatch"),
		First:        t.line.MinRev,
		Last:         lastRev,
		N:            span.Entries,
		isLowerBound: !t.hasTotalCount(),
		affectedKeys: keys,
		tableDamage:  damage,
	})
}

// keysOf narrows a span to the keys that MANIFEST still expects in the table. It returns false if
// none is left.
func (t *damagedTable) keysOf(span table.Span) (keys affectedKeys, ok bool) {
	lo := max(string(span.Lo), t.line.First, t.line.Lower)
	hi := t.line.Last
	if span.Hi != nil && (hi == unknownLastKey || string(span.Hi) < hi) {
		hi = string(span.Hi)
	}

	keys = affectedKeys{lo: []byte(lo), versions: span.Versions, hasAllKeys: span.Versions != nil}
	if hi == unknownLastKey {
		return keys, true
	}
	keys.hi = []byte(hi)
	return keys, lo <= hi && !t.wasMoved(hi)
}
