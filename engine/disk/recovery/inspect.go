package recovery

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/vfs"
)

// Inspect scans the log and compares its end with MARK. It decides which bytes are a torn tail,
// which recovery may remove, and which are damage, which must stay for a repair. MARK is exact if
// it was written since the machine started. After a restart it may be older than the log, and only
// its field Durable says which records must have survived.
//
// Suppose that MARK ends at revision 7, with Durable 5:
//
//	the log has           MARK is exact           after a restart
//	1..7                  clean                   clean
//	1..7, half of 8       torn after 7            torn after 7
//	1..8                  torn after 7            8 is kept
//	1..6                  damaged                 7 is lost (LogEnd.Lost)
//	1..4                  damaged                 damaged

// A LogEnd says where the log ends and what recovery must repair.
type LogEnd struct {
	// Man is the manifest. If MANIFEST or MANIFEST.copy must be written again, Stale says why.
	Man   *manifest.Manifest
	Stale *engine.CorruptError

	// Mark is the content of MARK. If it cannot be used, MarkBad says why. Current means that MARK
	// is exact: it was written since the machine started, and no record shows it to be out of date.
	Mark    log.Mark
	MarkBad string
	Current bool

	// Firsts has the first revision of each segment in log/.
	Firsts []engine.Rev

	// End is the position after the last good record. If bytes follow that recovery must remove,
	// Torn describes them. isTailLeftover means that they come from a newer state of the database.
	End            log.Position
	Torn           *log.BadPlace
	isTailLeftover bool

	// Lost is 0 unless a power failure has destroyed records that were acknowledged but not
	// durable. They are then the revisions after End, up to and including Lost.
	Lost engine.Rev

	// Inspect has read the records after ReadAfter, none of which is in the tables. Writes is the
	// number of operations in them.
	ReadAfter engine.Rev
	Writes    int
}

func (e *LogEnd) hasMark() bool { return e.MarkBad == "" }

// Acknowledged returns the last revision that must be in the log: the last acknowledged one, or, if
// the machine has restarted since, the last durable one. It is 0 if MARK cannot be used.
func (e *LogEnd) Acknowledged() engine.Rev {
	switch {
	case !e.hasMark():
		return 0
	case e.Current:
		return e.Mark.Pos.Rev
	}
	return e.Mark.Durable
}

// LastAcknowledged is LogEnd.Acknowledged for a caller that has an intact MARK, but has not
// inspected the log.
func LastAcknowledged(mark log.Mark, boot vfs.BootID) engine.Rev {
	e := LogEnd{Mark: mark, Current: mark.Current(boot)}
	return e.Acknowledged()
}

// Stamp returns the commit timestamp of the newest record. If Inspect has read no record, it takes
// the stamp from MANIFEST or MARK.
func (e *LogEnd) Stamp() engine.Stamp {
	switch {
	case e.End.Stamp != 0:
		return e.End.Stamp
	case e.End.Rev == e.Man.Flushed.Rev:
		return e.Man.Flushed.Stamp
	}
	return e.Mark.Pos.Stamp
}

// Inspect finds the end of the log. It changes nothing. If the log is damaged, it returns an
// engine.ErrDamaged. The LogEnd is then the end of the intact part, or nil.
func Inspect(dir *vfs.Dir, boot vfs.BootID) (*LogEnd, error) {
	man, stale, err := manifest.ReadBoth(dir)
	if err != nil {
		return nil, err
	}
	mark, markBad, err := log.MarkOf(dir, man.Ident.Copy)
	if err != nil {
		return nil, err
	}
	firsts, err := listSegments(dir, man)
	if err != nil {
		return nil, err
	}
	e := &LogEnd{Man: man, Stale: stale, Mark: mark, MarkBad: markBad, Firsts: firsts}
	e.Current = e.hasMark() && mark.Current(boot)

	start := e.scanStart()
	scan, err := e.scanFrom(dir, start)
	e.ReadAfter = start.Rev
	e.End = scan.end
	e.Writes = scan.writes
	e.Current = scan.isMarkExact

	// The scan must have stopped at the end of the last segment, or at a torn tail.
	var bad *log.BadPlace
	switch {
	case errors.As(err, &bad):
		// If no segment could be opened, name the one that would begin with the next record.
		bad.At.Segment = cmp.Or(bad.At.Segment, bad.At.Rev+1)
		e.End = bad.At
		e.Torn, e.isTailLeftover, err = e.asTornTail(dir, bad)
		if err != nil {
			return e, err
		}
	case errors.Is(err, fs.ErrNotExist):
		return nil, missingLogError(e.End, "the segment with this revision is missing")
	case err != nil:
		return nil, err
	case e.End.Segment == 0:
		return nil, missingLogError(e.End, "there is no segment")
	}

	// Compare the end of the log with the end that MARK has recorded.
	if e.End.Rev < e.Acknowledged() {
		reason := fmt.Sprintf("records up to revision %d had been acknowledged", mark.Pos.Rev)
		return e, damageAt(e.End, reason)
	}
	if e.hasMark() && e.End.Rev < mark.Pos.Rev {
		e.Lost = mark.Pos.Rev
	}
	if scan.unacknowledged != nil {
		e.End, e.Torn = scan.unacknowledged.At, scan.unacknowledged
	}
	return e, nil
}

// listSegments returns the first revision of each segment in log/. It reports damage if the folder
// is missing, or has a foreign file that endangers the segments.
func listSegments(dir *vfs.Dir, man *manifest.Manifest) ([]engine.Rev, error) {
	firsts, foreign, err := log.ListSegments(dir, log.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, missingLogError(man.Flushed, "the folder is missing")
	}
	if err != nil {
		return nil, err
	}

	for _, name := range foreign {
		if log.MisleadsLibrary(name) {
			const reason = "not a file of this database; the next write would delete segments because of it"
			return nil, &engine.CorruptError{File: log.Dir + "/" + name, Reason: reason}
		}
	}
	return firsts, nil
}

// scanStart returns where Inspect begins to read the log. If MARK is exact, earlier writers have
// checked everything before the segment in which MARK ends, so the scan can begin with that
// segment. Otherwise Inspect reads every record that is not in the tables.
func (e *LogEnd) scanStart() log.Position {
	// Position.Segment is the first revision of the segment, so it compares with revisions.
	mark, flushed := e.Mark.Pos, e.Man.Flushed
	canSkipSegments := flushed.Rev+1 < mark.Segment && mark.Segment <= mark.Rev+1
	isSegmentEmpty := mark.Segment == mark.Rev+1
	switch {
	case !e.Current || !canSkipSegments:
		return flushed
	case isSegmentEmpty:
		return log.Position{Rev: mark.Rev, Sum: mark.Sum, NoSum: mark.NoSum, Stamp: mark.Stamp}
	}
	return log.Position{Rev: mark.Segment - 1, NoSum: true}
}

// A scanResult describes the good records that scanFrom has read.
type scanResult struct {
	end         log.Position // the position after the last good record
	writes      int          // the number of operations in the records
	isMarkExact bool         // LogEnd.Current, unless a record has shown MARK to be out of date

	// unacknowledged is the first record after an exact MARK, if there is one. It is intact, but
	// no reader has seen it, so it must never appear.
	unacknowledged *log.BadPlace
}

// scanFrom reads the records after start and compares them with MARK. If it returns an error, the
// result describes the log up to that error.
func (e *LogEnd) scanFrom(dir *vfs.Dir, start log.Position) (scan scanResult, err error) {
	scan.isMarkExact = e.Current
	lastVisible := max(e.Mark.Pos.Rev, e.Man.Flushed.Rev)

	segments := log.SegmentsIn(dir, log.Dir)
	scan.end, err = log.Scan(segments, e.Firsts, start, nil, func(r *log.Record, before log.Position) error {
		scan.writes += r.Count
		isPastMark := scan.isMarkExact && r.Rev > lastVisible
		switch {
		case e.contradictsMark(r):
			reason := fmt.Sprintf("MARK expects the checksum %08x for this record, it has %08x", e.Mark.Pos.Sum, r.Sum)
			return &log.BadPlace{At: before, Reason: reason}
		case isPastMark && r.Previous() == lastVisible:
			scan.unacknowledged = &log.BadPlace{At: before, Reason: "its writer was stopped before it could report success"}
		case isPastMark && provesAcknowledged(r, lastVisible):
			scan.unacknowledged, scan.isMarkExact = nil, false
		}
		return nil
	})
	return scan, err
}

// provesAcknowledged reports whether r shows that the revision after lastVisible was acknowledged,
// because r is a later record and says that all earlier ones were durable. A MARK that ends at
// lastVisible is then older than the log.
func provesAcknowledged(r *log.Record, lastVisible engine.Rev) bool {
	return r.Previous() > lastVisible && r.DurableBefore()
}

// contradictsMark reports whether MARK has a different checksum for the revision of r.
func (e *LogEnd) contradictsMark(r *log.Record) bool {
	mark := e.Mark.Pos
	hasChecksum := e.hasMark() && !mark.NoSum
	return hasChecksum && r.Rev == mark.Rev && r.Sum != mark.Sum
}

// asTornTail returns the torn tail that begins at a bad place, and whether it is left over from a
// newer state. It returns an error if the bad place is damage, which recovery must not remove.
func (e *LogEnd) asTornTail(dir *vfs.Dir, bad *log.BadPlace) (torn *log.BadPlace, isLeftover bool, err error) {
	damage := bad.Corrupt(log.Dir)
	wasCommitted := bad.At.Rev < max(e.Acknowledged(), e.Man.Flushed.Rev)
	if wasCommitted || bad.Newer || bad.Unreadable {
		return nil, false, damage
	}

	// Without MARK, the bytes may belong to an acknowledged commit, so they must not be removed.
	if !e.hasMark() {
		if corrupt, ok := errors.AsType[*engine.CorruptError](damage); ok {
			corrupt.Reason += "; it is not known whether it had been acknowledged: MARK: " + e.MarkBad
		}
		return nil, false, damage
	}

	continues, err := e.continuesAfter(dir, bad.At)
	switch {
	case err != nil:
		return nil, false, err
	case !continues:
		return bad, false, nil
	case e.Current && isSamePlace(bad.At, e.Mark.Pos):
		// MARK is exact and ends here, so nothing later was acknowledged. The later records come
		// from a newer state of the database that was overwritten with an older copy.
		leftover := *bad
		leftover.Reason = LeftoverReason
		return &leftover, true, nil
	}
	return nil, false, damage
}

// continuesAfter reports whether a bad place is followed by a record that an interrupted write
// cannot explain. That is either the record that should have been at the bad place, or a record
// whose flag says that all earlier records were durable.
func (e *LogEnd) continuesAfter(dir *vfs.Dir, bad log.Position) (bool, error) {
	isProof := func(r *log.Record) bool { return r.DurableBefore() || r.Previous() == bad.Rev }
	for _, first := range e.Firsts {
		if first < bad.Segment {
			continue
		}
		start := log.Position{Rev: bad.Rev, Segment: first}
		if first == bad.Segment {
			start.Offset = bad.Offset + 1
		}

		found, err := log.FindRecord(dir, segmentPath(log.Dir, first), start.Offset, bad.Rev, isProof)
		switch {
		case found:
			return true, nil
		case vfs.IsUnreadable(err):
			return false, damageAt(start, vfs.ErrUnreadable.Error())
		case err != nil:
			return false, err
		}
	}
	return false, nil
}

func isSamePlace(a, b log.Position) bool {
	return a.Rev == b.Rev && a.Segment == b.Segment && a.Offset == b.Offset
}

func segmentPath(folder string, first engine.Rev) string {
	return folder + "/" + log.SegmentName(first)
}

func damageAt(pos log.Position, reason string) error {
	return (&log.BadPlace{At: pos, Reason: reason}).Corrupt(log.Dir)
}

func missingLogError(after log.Position, reason string) error {
	return &engine.CorruptError{File: log.Dir, Rev: after.Rev + 1, Reason: reason}
}
