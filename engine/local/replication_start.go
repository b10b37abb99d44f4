package local

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/snapshotfile"
	"kvsh/engine/disk/table"
	"kvsh/engine/disk/view"
	"kvsh/engine/setting"
)

// This file decides at which revision a stream starts, and writes that start. If possible, the
// stream continues at receiverRev, the newest revision of the receiver's copy. Otherwise it begins
// with a snapshot. That is necessary if there is no copy, if the history no longer reaches back to
// it, or if a gap is in the way: a range of revisions whose records or states a repair could not
// recover.
//
// A sender that reads no answers knows nothing about the receiver, so its receiverRev is noCopy.

// writeStart writes where the stream starts, and the snapshot if the receiver has no copy that the
// history can continue. It returns the revision after which the transactions must follow, and the
// sender's newest revision.
func (s *sender) writeStart(ctx context.Context, receiverRev engine.Rev) (after, newest engine.Rev, err error) {
	// Read the notes before the state. A new copy must not get the note of a forget that its
	// snapshot does not reflect.
	notes, err := readNotes(s.db.dir)
	if errors.Is(err, errDamagedNotes) {
		return 0, 0, fmt.Errorf("%w; remove it, and repeat any forget that a replica has missed", err)
	}
	if err != nil && !s.db.isSnapshot() {
		return 0, 0, err
	}
	base, end, err := s.db.pinNewest()
	if err != nil {
		return 0, 0, err
	}
	defer base.Release()
	newest = end.Rev

	gaps := view.Gaps(ctx, s.db.dir, base.Man)
	s.inputs, err = s.repairInputs(ctx, base, gaps, receiverRev)
	if err != nil {
		return 0, 0, err
	}
	after = s.earliestStart(ctx, base, receiverRev, newest)
	after = s.startBeyondGaps(base, gaps, after, receiverRev, newest)

	if !needsSnapshot(receiverRev, after) {
		notes = notesAfter(notes, s.receiverNote)
	}
	if err := s.writeNotes(notes); err != nil {
		return 0, 0, err
	}
	start, err := s.announceStart(ctx, base, after, newest)
	if err != nil {
		return 0, 0, err
	}
	if needsSnapshot(receiverRev, after) {
		err = s.writeSnapshot(ctx, start)
	} else {
		err = s.writeSenderInfo(base)
	}
	if err != nil {
		return 0, 0, err
	}
	s.lastRev = after

	// An empty part ends the snapshot.
	return after, newest, s.writePart(partSnapshot, nil)
}

// writeNotes writes the parts with the notes of forgets, if there are any.
func (s *sender) writeNotes(notes []forgetNote) error {
	s.hasSentNotes = len(notes) > 0
	if !s.hasSentNotes {
		return nil
	}
	for piece := range slices.Chunk(encodeNotes(notes), max(s.db.opts.sizes.sendPart, 1)) {
		if err := s.writePart(partNotes, piece); err != nil {
			return err
		}
	}
	return nil
}

// needsSnapshot reports whether a receiver lacks the state at which the stream starts.
func needsSnapshot(receiverRev, start engine.Rev) bool {
	return receiverRev == noCopy || receiverRev < start
}

// earliestStart returns the revision at which the stream would start if the history had no gaps.
func (s *sender) earliestStart(ctx context.Context, base *view.Base, receiverRev, newest engine.Rev) engine.Rev {
	first := base.Man.FirstReadable()
	switch {
	case !needsSnapshot(receiverRev, first):
		return min(receiverRev, newest)
	case first > 0:
		return s.skipExpiring(ctx, base, newest)
	}
	return 0
}

// skipExpiring returns the revision at which a new copy begins. It leaves out history that
// retention may remove within a week, so that the rest still exists when it is sent, even if the
// snapshot takes hours. It never leaves out more than an eighth of the kept revisions.
func (s *sender) skipExpiring(ctx context.Context, base *view.Base, newest engine.Rev) engine.Rev {
	const week = 7 * 24 * time.Hour
	first := base.Man.FirstReadable()
	keep := keepIn(base.Man)
	if keep == setting.Forever {
		return first
	}

	// Near the size limit, history is removed at any age. Near means that growing by a quarter
	// would exceed the limit.
	eighth := first + (newest-first)/8
	if commit, err := s.db.commitAt(base, eighth); err == nil && commit.Skips(eighth) {
		eighth = commit.Previous()
	}
	excess, err := s.db.excessHistory(base, base.Man.HistoryBytes/4)
	if err == nil && excess > 0 {
		return eighth
	}

	// Search only the oldest eighth. findTrimPoint ends at the flushed revision, so lower that
	// revision in a copy of the manifest.
	oldest := base.Man.Clone()
	oldest.Flushed.Rev = min(oldest.Flushed.Rev, eighth)
	goal := trimGoal{before: s.db.opts.now().Add(week - keep)}
	trimPoint, err := s.db.findTrimPoint(ctx, oldest, goal, noWorkLimit)
	if err != nil {
		// These records are damaged or were just removed, so they cannot be sent.
		return eighth
	}
	return trimPoint.From - 1
}

// startBeyondGaps returns the revision at which the stream starts. Without gaps, that would be the
// revision after. If the receiver cannot get across the gaps, the start moves to their end or
// beyond.
func (s *sender) startBeyondGaps(base *view.Base, gaps []engine.Gap, after, receiverRev, newest engine.Rev) engine.Rev {
	if !s.mustSkipGaps(gaps, after, receiverRev) {
		return after
	}
	beyond := skipGaps(gaps, after)
	if beyond == after {
		return after
	}
	lastInGaps := beyond - 1
	if commit, err := s.db.commitAt(base, beyond); err == nil && commit.Skips(beyond) {
		beyond = commit.Rev
	}

	// Warn only if the receiver answers. In a one-way pipe the copy may exist already, and every
	// run would warn.
	if s.readsAnswers && after < newest {
		s.db.opts.warn(fmt.Sprintf("a repair has left a gap, so the history of the copy begins at revision %d; "+
			"snapshot save --history saves all of it", min(beyond, newest)))
	}
	if s.readsAnswers || beyond > newest {
		return min(beyond, newest)
	}

	// The repair has given the database its copy ID, so a commit with that origin came after the
	// repair. If the first commit beyond the gaps is such a commit, the state before it is the one
	// that the repair has left. All later commits build on it, so a copy with that state can
	// continue.
	next, err := s.db.commitID(base, beyond)
	if err == nil && next.origin == s.db.identity.Copy {
		return lastInGaps
	}
	return beyond
}

// mustSkipGaps reports whether a stream that would start at after has to start beyond the gaps. A
// repair puts an empty record in place of a lost one, so usually only a snapshot can take the
// receiver across a gap in the log. That snapshot must be of a state beyond the gap.
func (s *sender) mustSkipGaps(gaps []engine.Gap, after, receiverRev engine.Rev) bool {
	// Without answers, the receiver may have a copy although receiverRev is noCopy.
	if s.readsAnswers {
		if needsSnapshot(receiverRev, after) {
			return true
		}
		for _, input := range s.inputs {
			if input.Rev == receiverRev {
				// CanContinue means that the log leads from the receiver's state to the repaired
				// one.
				return !input.CanContinue
			}
		}
	}

	// Only gaps in the log count. An inexact gap concerns states, not records.
	isCrossed := func(g engine.Gap) bool { return !g.Inexact && g.First > receiverRev && g.Last >= after }
	return slices.ContainsFunc(gaps, isCrossed)
}

// skipGaps returns the first revision from after on that is later than every gap.
func skipGaps(gaps []engine.Gap, after engine.Rev) engine.Rev {
	for _, g := range gaps {
		after = max(after, g.Last+1)
	}
	return after
}

// announceStart writes the part that identifies the commit at which the stream starts, and returns
// that commit.
func (s *sender) announceStart(ctx context.Context, base *view.Base, after, newest engine.Rev) (commitID, error) {
	start, err := s.db.commitID(base, after)
	if err == nil && (start.origin == 0 || base.Man.IsFork(after)) {
		// A repair may have made up the record.
		start.stamp, err = s.db.stampInCopies(ctx, start)
	}
	if err != nil {
		return start, err
	}
	content := encodeUint64s(uint64(start.rev), uint64(start.stamp), start.origin, uint64(newest))
	return start, s.writePart(partStart, content)
}

// stampInCopies returns the stamp that a commit has in a copy that was made from a snapshot of its
// revision. It can differ from the stamp in the log if a repair has made up the record; see
// snapshotStamp.
func (db *DB) stampInCopies(ctx context.Context, commit commitID) (stamp engine.Stamp, err error) {
	err = db.viewCore(ctx, func(core *txCore) (err error) {
		core.rev = commit.rev
		stamp, err = core.snapshotStamp(ctx, commit.stamp)
		return err
	})
	return stamp, err
}

// writeSnapshot writes the state after a commit. It has the stamp that was announced, even if a
// repair has made up the record. It lists the gaps and inputs of repairs, so that a receiver can
// tell whether its copy may have writes that a repair has lost.
func (s *sender) writeSnapshot(ctx context.Context, start commitID) error {
	toStream := func(backup.Info) (io.Writer, error) { return snapshotWriter{s}, nil }
	save := func(o table.Options, fill func(*table.Writer) error) error {
		settings, err := manifest.DecodeSettings(o.Settings)
		if err != nil {
			return err
		}
		man := manifest.Manifest{Settings: settings}
		man.SetRepairSources(s.inputs)

		o.SnapshotStamp = start.stamp
		o.Settings = string(manifest.AppendSettings(nil, man.Settings))
		_, err = snapshotfile.WriteStream(o, toStream, fill)
		return err
	}
	return s.db.snapshot(ctx, start.rev, SnapshotOptions{NoParity: true, isForReplica: true}, save)
}

// A snapshotWriter writes the bytes of a snapshot to the stream.
type snapshotWriter struct{ *sender }

func (w snapshotWriter) Write(b []byte) (int, error) { return len(b), w.writePart(partSnapshot, b) }

// writeSenderInfo writes the copy ID of the sender and its history.keep, which an existing copy
// gets in place of a snapshot.
func (s *sender) writeSenderInfo(base *view.Base) error {
	content := encodeUint64s(s.db.identity.Copy, uint64(keepIn(base.Man)))
	return s.writePart(partSnapshot, content)
}
