package repair

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"kvsh/engine"
	"kvsh/engine/log"
	"kvsh/engine/manifest"
	"kvsh/engine/progress"
	"kvsh/engine/recovery"
	"kvsh/engine/table"
)

// log checks every segment of log/ and history/.
func (c *checker) log() error {
	places, _, err := log.List(c.dir)
	if err != nil {
		return err
	}
	if places, err = c.leftovers(places); err != nil {
		return err
	}
	if c.man != nil {
		// Ignore segments that end before the kept history begins. They were deleted, but a
		// power failure can bring back some of them.
		places = slices.DeleteFunc(places, func(p *log.Segment) bool { return p.Next != 0 && p.Next <= c.man.HistoryFrom })
	}
	if len(places) > 0 && c.man != nil && places[0].First > c.man.HistoryFrom {
		if c.manifestReplaced() {
			return errCheckAgain
		}
		rev := c.man.HistoryFrom
		c.fault(Fault{
			File: log.HistoryDir, Rev: rev, Acknowledged: c.acknowledged(rev),
			Reason: fmt.Sprintf("the segment with this revision is missing, the first is that of revision %d", places[0].First),
		})
	}
	if err := c.misplaced(places); err != nil {
		return err
	}
	// Do not check records after the end that recovery found: they were written during this
	// check.
	var until *log.Position
	if c.end != nil && c.end.End.Segment != 0 && c.end.Torn == nil && c.Verdict != VerdictDamaged {
		until = &c.end.End
	}
	total := int64(0)
	for _, p := range places {
		if info, err := c.dir.Stat(p.File()); err == nil {
			total += info.Size()
		}
	}
	w := logCheck{c: c, keys: make(map[string]struct{}), unproven: len(c.Faults) > 0, step: progress.Begin(c.ctx, progress.Progress{Doing: "verify", Total: total, Bytes: true})}
	if err := log.Walk(c.ctx, c.dir, places, until, w.piece); err != nil {
		return err
	}
	for _, p := range places {
		c.counted(p.File())
	}
	if c.end == nil {
		c.Rev = w.last.Rev
	}
	if n := len(c.Faults); n > 0 && c.marked && w.last.Rev+1 < c.mark.Pos.Rev {
		c.Faults[n-1].AtLeast = true // several records are missing at the end
	}
	c.addKeys(int64(len(w.keys)), true)
	return nil
}

// leftovers reports the segments that the next writer will move out of history/, and
// returns the other segments.
func (c *checker) leftovers(places []*log.Segment) ([]*log.Segment, error) {
	if c.end == nil || c.Verdict == VerdictDamaged {
		return places, nil
	}
	left, err := c.end.Leftovers(c.dir)
	if err != nil || len(left) == 0 {
		return places, err
	}
	if c.manifestReplaced() {
		return nil, errCheckAgain
	}
	for _, p := range places {
		if slices.Contains(left, p.First) && slices.Contains(c.end.Firsts, p.First) {
			p.Folder = log.Dir // the segment is in both folders, and log.List returned only one
		}
	}
	places = slices.DeleteFunc(places, func(p *log.Segment) bool { return p.Folder == log.HistoryDir && slices.Contains(left, p.First) })
	places = slices.CompactFunc(places, func(a, b *log.Segment) bool { return a.First == b.First })
	for i := range places[:max(len(places)-1, 0)] {
		places[i].Next = places[i+1].First
	}
	for _, first := range left {
		c.fault(Fault{File: log.HistoryDir + "/" + log.SegmentName(first), Rev: first, Reason: recovery.LeftoverReason, Acknowledged: AcknowledgedNo})
	}
	c.Next = fmt.Sprintf("moves what is left of a newer state to %s/", manifest.QuarantineDir)
	return places, nil
}

// misplaced reports segments of history/ with records that are not in the tables yet. They belong
// in log/: transactions look for such records only there.
func (c *checker) misplaced(places []*log.Segment) error {
	for i, p := range places {
		if c.man == nil || p.Folder != log.HistoryDir || i+1 < len(places) && places[i+1].First <= c.man.Folded.Rev+1 {
			continue
		}
		isMisplaced, err := c.hasUnfoldedRecord(p)
		if err != nil {
			return err
		}
		if !isMisplaced {
			continue
		}
		if c.manifestReplaced() {
			return errCheckAgain
		}
		c.fault(Fault{
			File: p.File(), Rev: max(p.First, c.man.Folded.Rev+1), Acknowledged: AcknowledgedYes,
			Reason: fmt.Sprintf("the tables hold revisions up to %d: later ones belong in %s/", c.man.Folded.Rev, log.Dir),
		})
	}
	return nil
}

// hasUnfoldedRecord reports whether a segment has a record that is not in the tables yet.
func (c *checker) hasUnfoldedRecord(segment *log.Segment) (found bool, err error) {
	err = log.Walk(c.ctx, c.dir, []*log.Segment{segment}, nil, func(p *log.Piece) error {
		found = found || p.Rec != nil && p.Rec.Rev > c.man.Folded.Rev
		return nil
	})
	return found, err
}

// A logCheck checks the pieces of the log that log.Walk finds.
type logCheck struct {
	c    *checker
	step context.Context     // to report progress
	last log.Position        // of the last record
	keys map[string]struct{} // keys written by records that are not in the tables yet

	unproven bool // for some fault, it is not known yet whether the data was acknowledged
}

// piece checks one piece of the log. It returns an error if the check cannot continue.
func (w *logCheck) piece(p *log.Piece) error {
	c := w.c
	progress.Add(w.step, p.End-p.Before.Offset)
	switch {
	case p.Newer:
		return fmt.Errorf("%s: %w", p.Seg.File(), engine.ErrNewer)
	case p.Bad != "":
		w.bad(p)
		return nil
	}
	c.Records++
	r := p.Rec
	if w.unproven && r.DurableBefore() {
		c.proven(r.Rev)
		w.unproven = false
	}
	reason := ""
	switch {
	case r.Stamp <= w.last.Stamp && w.last.Rev != 0:
		reason = "its stamp is not later than that of the record before"
	case c.man != nil && r.Rev == c.man.Folded.Rev && !c.man.Folded.NoSum && r.Sum != c.man.Folded.Sum:
		reason = fmt.Sprintf("its checksum is %08x, but %s says %08x", r.Sum, manifest.File, c.man.Folded.Sum)
	case c.marked && r.Rev == c.mark.Pos.Rev && !c.mark.Pos.NoSum && r.Sum != c.mark.Pos.Sum:
		reason = fmt.Sprintf("its checksum is %08x, but %s says %08x", r.Sum, log.MarkFile, c.mark.Pos.Sum)
	}
	w.last = log.Position{Rev: r.Rev, Stamp: r.Stamp}
	var keys []string
	err := r.Each(func(o *log.Operation) error {
		if o.Op == log.OpIngest && c.man != nil && r.Rev > c.man.Folded.Rev {
			c.ingest(r, o.Table)
		}
		if reason != "" && len(keys) < maxFaultKeys {
			keys = append(keys, string(o.Key))
		}
		if isUserWrite(o) && (c.man == nil || r.Rev > c.man.Folded.Rev) {
			w.keys[string(table.AppendKey(nil, string(o.Family), string(o.Key)))] = struct{}{}
		}
		return nil
	})
	if bad, ok := errors.AsType[*engine.CorruptError](err); ok {
		reason = bad.Reason
	}
	if reason != "" {
		c.add(Fault{
			File: p.Seg.File(), Offset: p.Before.Offset, Rev: r.Rev, Reason: reason,
			Acknowledged: AcknowledgedYes, Keys: keys, Affected: int64(len(keys)), OnlyHistory: c.isFolded(r.Rev),
		})
	}
	return nil
}

// proven marks the faults in records before a revision as acknowledged. An intact record of that
// revision says that all earlier records were durable when it was written.
func (c *checker) proven(before engine.Rev) {
	for i := range c.Faults {
		f := &c.Faults[i]
		isLog := strings.HasPrefix(f.File, log.Dir+"/") || strings.HasPrefix(f.File, log.HistoryDir+"/")
		if isLog && f.Rev != 0 && f.Rev < before && f.Acknowledged == AcknowledgedUnknown {
			f.Acknowledged = AcknowledgedYes
		}
	}
}

// bad reports a damaged piece of the log.
func (w *logCheck) bad(p *log.Piece) {
	c := w.c
	f := Fault{File: p.Seg.File(), Offset: p.Before.Offset, Rev: p.Before.Rev + 1, Reason: p.Bad}
	f.Acknowledged, f.OnlyHistory = c.acknowledged(f.Rev), c.isFolded(f.Rev)
	if c.end != nil && c.end.Torn != nil {
		if at := c.end.Torn.At; p.Seg.First > at.Segment || p.Seg.First == at.Segment && f.Offset >= at.Offset {
			f.Acknowledged = AcknowledgedNo
		}
	}
	note := func(o *log.Operation) error {
		if !isUserWrite(o) {
			return nil
		}
		w.keys[string(table.AppendKey(nil, string(o.Family), string(o.Key)))] = struct{}{}
		if f.Affected++; len(f.Keys) < maxFaultKeys {
			f.Keys = append(f.Keys, string(o.Key))
		}
		return nil
	}
	if p.Rec != nil {
		c.Records++
		_ = p.Rec.Each(note) // the record is reported as damaged in any case
		w.last = log.Position{Rev: p.Rec.Rev, Stamp: p.Rec.Stamp}
	} else {
		for _, o := range log.GuessOperations(p.Raw) {
			_ = note(&o)
		}
		f.AtLeast = f.Acknowledged != AcknowledgedNo && !isOneWholeRecord(p)
		f.Unverified = f.Acknowledged != AcknowledgedNo && len(f.Keys) > 0
	}
	w.unproven = w.unproven || f.Acknowledged == AcknowledgedUnknown
	c.add(f)
}

// isUserWrite reports whether an operation writes a key outside the reserved column families.
func isUserWrite(o *log.Operation) bool {
	return o.Op != log.OpIngest && !engine.IsReserved(string(o.Family))
}

// isOneWholeRecord reports whether a damaged piece of the log is a single record all of whose operations can be decoded.
// Otherwise it had more keys than can be named.
func isOneWholeRecord(p *log.Piece) bool {
	fragments := log.Salvage(p.Raw)
	if len(fragments) != 1 {
		return false
	}
	f := &fragments[0]
	return f.Rev != 0 && !f.Truncated && len(f.Ops) == f.Count
}

// add adds a fault of the log to the report. If recovery has already reported that place, add only
// adds the affected keys.
func (c *checker) add(f Fault) {
	for i := range c.Faults {
		if g := &c.Faults[i]; g.File == f.File && g.Offset == f.Offset {
			g.Keys, g.Affected, g.AtLeast = f.Keys, f.Affected, f.AtLeast
			g.Unverified, g.OnlyHistory = f.Unverified, f.OnlyHistory
			return
		}
	}
	c.fault(f)
}

// isFolded reports whether the tables contain the writes of a revision.
func (c *checker) isFolded(rev engine.Rev) bool {
	return c.man != nil && rev != 0 && rev <= c.man.Folded.Rev
}

// ingest notes a table that a record has added to the database and that is not in MANIFEST yet.
func (c *checker) ingest(r *log.Record, ref table.Ref) {
	c.named[table.FileName(ref.ID)] = true
	c.live = append(c.live, manifest.TableLine{Ref: ref, MinRev: r.Rev, MaxRev: r.Rev, As: table.Assigned{Rev: r.Rev, Stamp: r.Stamp, Origin: r.Origin}})
}
