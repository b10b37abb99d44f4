package repair

import (
	"bytes"
	"cmp"
	"slices"

	"kvsh/engine/manifest"
	"kvsh/engine/table"
	"kvsh/engine/vfs"
)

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

// gatherTable keeps an intact table, or copies the readable versions of a damaged one.
func (g *gatherer) gatherTable(line manifest.TableLine) error {
	name := table.FileName(line.Ref.ID)
	if g.db.isDamaged[name] {
		losses, err := g.db.salvage(g.db.dir, name, line, g.tables)
		g.losses = append(g.losses, losses...)
		return err
	}
	g.tables.intact = append(g.tables.intact, line)
	return nil
}

// salvage copies the readable versions of a damaged table, and returns the unreadable ones as losses.
func (d *damagedDB) salvage(dir *vfs.Dir, name string, line manifest.TableLine, into *tableSet) (losses []*Loss, _ error) {
	t, err := table.OpenDamaged(dir, name, line.Ref, line.As)
	if err != nil {
		return nil, err
	}
	defer t.Close()

	err = into.writeRun(line.Run, func(add func(*table.Version) error) error {
		return t.Each(d.ctx, func(v *table.Version) error {
			if string(v.Key) <= line.Lower {
				return nil // a merge has moved it to another table
			}
			return add(v)
		})
	})
	if err != nil {
		return nil, err
	}

	left := line.Ref.Entries - t.Read // lost versions not yet attributed to a span
	unknown := -1                     // the first span with an unknown number of versions
	var parts []keyRange              // of all such spans
	for i := range t.Lost {
		s := &t.Lost[i]
		if s.Entries >= 0 {
			left -= s.Entries
			losses = d.appendTableLoss(losses, t, &line, s, nil)
			continue
		}

		// Without an index, a span begins at the last key that was read, whose newest version is therefore not in the span.
		part := keyRange{lo: bytes.Clone(s.Lo), hi: bytes.Clone(s.Hi), excludesLo: t.Reason != ""}
		isPastEnd := part.excludesLo && line.Last != "" && string(s.Lo) == line.Last
		if !isPastEnd || len(parts) == 0 {
			parts = append(parts, part)
		}
		if unknown < 0 {
			unknown = i
		} else {
			t.Lost[unknown].Extend(s)
		}
	}

	if unknown >= 0 && (left > 0 || line.Ref.Entries < 0) {
		t.Lost[unknown].Entries = max(left, 1)
		losses = d.appendTableLoss(losses, t, &line, &t.Lost[unknown], parts)
	}
	return losses, nil
}

// appendTableLoss appends a span of unreadable versions to losses. It ignores keys that a merge has already moved to other
// tables. parts becomes Loss.parts.
func (d *damagedDB) appendTableLoss(losses []*Loss, t *table.Damaged, line *manifest.TableLine, span *table.Span, parts []keyRange) []*Loss {
	lo, hi := max(string(span.Lo), line.First, line.Lower), line.Last
	if span.Hi != nil && (hi == "" || string(span.Hi) < hi) {
		hi = string(span.Hi)
	}
	if hi != "" && (lo > hi || hi <= line.Lower) {
		return losses // a merge has moved all of them
	}
	l := &Loss{
		File: t.Name, Offset: span.Offset, Reason: cmp.Or(t.Reason, "checksum mismatch"), First: line.MinRev, Last: line.MaxRev,
		N: span.Entries, lo: []byte(lo), versions: span.Versions, hasAllKeys: span.Versions != nil,
		isLowerBound: line.Ref.Entries < 0, span: *span, maxRev: line.MaxRev, isImported: line.As.Rev != 0,
		parts: parts, isPartlyMoved: line.IsPartlyMoved(),
	}
	l.span.Lo, l.span.Hi = bytes.Clone(span.Lo), bytes.Clone(span.Hi) // The loss outlives the table.
	if !l.hasAllKeys {
		// Compaction drops a tombstone together with the versions it hides. So an old version from the log or from a
		// snapshot is safe to use only if everything up to the start of the kept history is known too.
		l.Last = max(l.Last, d.man.FirstReadable())
	}
	if hi != "" {
		l.hi = []byte(hi)
	}
	return append(losses, l)
}
