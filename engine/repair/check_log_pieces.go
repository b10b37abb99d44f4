package repair

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/progress"
)

// A pieceChecker checks the pieces of the log that log.Walk finds: records and damaged places. It
// must see them in the order of the log, because it compares each record with the previous one.
//
// A fault says whether the damaged commit was acknowledged to its writer, which decides whether the
// database needs a repair. For a damaged place, the answer is:
//
//   - no, if the damage is in the torn tail: the unfinished write that crash recovery will cut off.
//   - yes, if the revision was flushed to the tables, or if MARK covers it.
//   - unknown otherwise, unless a later record shows that the commit was durable (setAcknowledged).
type pieceChecker struct {
	*checker
	step context.Context // the step whose progress is reported

	// lastRecord has the revision and the stamp (the commit time) of the last readable record.
	lastRecord log.Position

	// endsInDamage means that unreadable bytes follow that record.
	endsInDamage bool

	// keys has the internal keys (column family and key) of the user's writes in unflushed or
	// damaged records. Their number goes into Report.Keys.
	keys map[string]struct{}

	// hasUnknownAck means that some fault may still be AcknowledgedUnknown.
	hasUnknownAck bool
}

// checkPiece checks one piece of the log. It returns an error if the check cannot continue.
func (c *pieceChecker) checkPiece(p *log.Piece) error {
	progress.Add(c.step, p.End-p.Before.Offset)
	switch {
	case p.Newer: // A newer release of kvsh wrote the record.
		return fmt.Errorf("%s: %w", p.Seg.File(), engine.ErrNewer)
	case p.Bad != "":
		c.addDamagedPiece(p)
	default:
		c.checkRecord(p)
	}

	switch {
	case p.Rec != nil:
		c.Records++
		c.lastRecord = log.Position{Rev: p.Rec.Rev, Stamp: p.Rec.Stamp}
		c.endsInDamage = false
	case len(p.Raw) > 0:
		c.endsInDamage = true
	}
	return nil
}

// checkRecord checks a record that has a valid checksum and continues the log.
func (c *pieceChecker) checkRecord(p *log.Piece) {
	r := p.Rec
	if c.hasUnknownAck && r.DurableBefore() {
		c.setAcknowledged(r.Rev)
		c.hasUnknownAck = false
	}

	reason, isFaulty := c.findContradiction(r)
	isUnflushed := c.hasManifest() && r.Rev > c.man.Flushed.Rev
	mayBeUnflushed := isUnflushed || !c.hasManifest()

	var faultKeys []string
	err := r.Each(func(op *log.Operation) error {
		if isUnflushed && op.Op == log.OpIngest {
			c.addIngested(r, op.Table)
		}
		if mayBeUnflushed && isUserWrite(op) {
			c.countKey(op)
		}
		if isFaulty && len(faultKeys) < maxFaultKeys {
			faultKeys = append(faultKeys, string(op.Key))
		}
		return nil
	})
	if malformed, ok := errors.AsType[*engine.CorruptError](err); ok {
		reason, isFaulty = malformed.Reason, true
	}

	if isFaulty {
		c.addLogFault(Fault{
			File: p.Seg.File(), Offset: p.Before.Offset, Rev: r.Rev, Reason: reason, Acknowledged: AcknowledgedYes,
			Keys: faultKeys, Affected: int64(len(faultKeys)), OnlyHistory: c.isFlushed(r.Rev),
		})
	}
}

// findContradiction compares a record with the previous record, with MANIFEST and with MARK.
func (c *pieceChecker) findContradiction(r *log.Record) (reason string, found bool) {
	const wrongChecksum = "its checksum is %08x, but %s says %08x"
	isFirst := c.lastRecord.Rev == 0
	switch {
	case !isFirst && r.Stamp <= c.lastRecord.Stamp:
		return "its stamp is not later than that of the record before", true
	case c.hasManifest() && expectsOtherChecksum(&c.man.Flushed, r):
		return fmt.Sprintf(wrongChecksum, r.Sum, manifest.File, c.man.Flushed.Sum), true
	case c.hasMark && expectsOtherChecksum(&c.mark.Pos, r):
		return fmt.Sprintf(wrongChecksum, r.Sum, log.MarkFile, c.mark.Pos.Sum), true
	}
	return "", false
}

// expectsOtherChecksum reports whether a position has a different checksum for the revision of r.
func expectsOtherChecksum(pos *log.Position, r *log.Record) bool {
	return r.Rev == pos.Rev && !pos.NoSum && r.Sum != pos.Sum
}

func (c *pieceChecker) countKey(op *log.Operation) {
	c.keys[string(table.AppendKey(nil, string(op.Family), string(op.Key)))] = struct{}{}
}

// setAcknowledged flags the faults in records before a revision as acknowledged. The caller has
// found an intact record of that revision, which says that all earlier records were durable when it
// was written.
func (c *checker) setAcknowledged(before engine.Rev) {
	for i := range c.Faults {
		f := &c.Faults[i]
		if f.Acknowledged != AcknowledgedUnknown {
			continue
		}
		isInSegment := strings.HasPrefix(f.File, log.Dir+"/") || strings.HasPrefix(f.File, log.HistoryDir+"/")
		isEarlier := 0 < f.Rev && f.Rev < before
		if isInSegment && isEarlier {
			f.Acknowledged = AcknowledgedYes
		}
	}
}

// addDamagedPiece reports a damaged piece of the log, with the keys that can be read from it.
func (c *pieceChecker) addDamagedPiece(p *log.Piece) {
	rev := p.Before.Rev + 1
	f := Fault{
		File: p.Seg.File(), Offset: p.Before.Offset, Rev: rev, Reason: p.Bad,
		Acknowledged: c.acknowledged(rev), OnlyHistory: c.isFlushed(rev) && c.endsInFlushedRecord(p),
	}
	if c.isInTornTail(p) {
		f.Acknowledged = AcknowledgedNo
	} else {
		f.LastRev = p.LastUnreadable()
		f.Missing = f.LastRev != 0 && len(p.Raw) == 0
	}

	eachReadableOperation(p, func(op *log.Operation) {
		if isUserWrite(op) {
			c.countKey(op)
			f.addAffectedKey(op.Key)
		}
	})

	// Without a valid record, no checksum confirms the keys, and the damage may hide more of them.
	areKeysGuessed := p.Rec == nil
	if areKeysGuessed && f.Acknowledged != AcknowledgedNo {
		f.AtLeast = !isOneWholeRecord(p)
		f.Unverified = len(f.Keys) > 0
	}

	if f.Acknowledged == AcknowledgedUnknown {
		c.hasUnknownAck = true
	}
	c.addLogFault(f)
}

// endsInFlushedRecord reports whether the last record that a damaged piece may have destroyed is
// known to be in the tables. c.man must not be nil.
func (c *checker) endsInFlushedRecord(p *log.Piece) bool {
	if p.ResumesAt != 0 {
		return p.ResumesAt <= c.man.Flushed.Rev+1
	}

	// The damage extends to the end of the log. Only MARK says where the log ended, and MARK may be
	// out of date in a copy or after a restart. So MARK counts only if the damage does not reach
	// past the position that it names.
	end := c.mark.Pos
	isPastMark := p.Seg.First > end.Segment || (p.Seg.First == end.Segment && p.End > end.Offset)
	return c.hasMark && !isPastMark && c.isFlushed(end.Rev)
}

// isInTornTail reports whether a piece is in the part of the log that recovery will cut off.
func (c *checker) isInTornTail(p *log.Piece) bool {
	if !c.hasLogEnd() || c.end.Torn == nil {
		return false
	}
	tail := c.end.Torn.At
	if p.Seg.First == tail.Segment {
		return p.Before.Offset >= tail.Offset
	}
	return p.Seg.First > tail.Segment
}

// eachReadableOperation calls visit with the operations of a damaged piece. If the piece has no
// valid record, they are only a guess.
func eachReadableOperation(p *log.Piece, visit func(*log.Operation)) {
	if p.Rec == nil {
		for _, op := range log.GuessOperations(p.Raw) {
			visit(&op)
		}
		return
	}

	// The error does not matter, because the record is reported as damaged in any case.
	_ = p.Rec.Each(func(op *log.Operation) error {
		visit(op)
		return nil
	})
}

// addAffectedKey counts a key, and names it if there is room.
func (f *Fault) addAffectedKey(key []byte) {
	f.Affected++
	if len(f.Keys) < maxFaultKeys {
		f.Keys = append(f.Keys, string(key))
	}
}

// isUserWrite reports whether an operation writes a key outside the reserved column families.
func isUserWrite(o *log.Operation) bool {
	return o.Op != log.OpIngest && !engine.IsReserved(string(o.Family))
}

// isOneWholeRecord reports whether a damaged piece of the log is a single record all of whose
// operations can be decoded. Otherwise the piece may have had more keys than can be read from it.
func isOneWholeRecord(p *log.Piece) bool {
	fragments := log.Salvage(p.Raw)
	if len(fragments) != 1 {
		return false
	}
	f := &fragments[0]
	hasHeader := f.Rev != 0
	return hasHeader && !f.Truncated && len(f.Ops) == f.Count
}

// addLogFault adds a fault in the log to the report. If checkLogEnd has already reported the same
// offset, it only adds the affected keys and revisions.
func (c *checker) addLogFault(f Fault) {
	for i := range c.Faults {
		known := &c.Faults[i]
		if known.File == f.File && known.Offset == f.Offset {
			known.Keys = f.Keys
			known.Affected = f.Affected
			known.AtLeast = f.AtLeast
			known.Unverified = f.Unverified
			known.OnlyHistory = f.OnlyHistory
			known.LastRev = f.LastRev
			known.Missing = f.Missing
			return
		}
	}
	c.addFault(f)
}

// isFlushed reports whether the tables contain the writes of a revision.
func (c *checker) isFlushed(rev engine.Rev) bool {
	return c.hasManifest() && rev != 0 && rev <= c.man.Flushed.Rev
}

// addIngested adds the table of a large import to the tables that will be checked. The record r has
// made that table part of the database, but MANIFEST does not list it before the next flush.
func (c *checker) addIngested(r *log.Record, ref table.Ref) {
	c.isReferenced[table.FileName(ref.ID)] = true
	as := table.Assigned{Rev: r.Rev, Stamp: r.Stamp, Origin: r.Origin}
	c.current = append(c.current, manifest.TableLine{Ref: ref, MinRev: r.Rev, MaxRev: r.Rev, As: as})
}
