package serverbackup

import (
	"context"
	"errors"
	"slices"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/snapshotfile"
	"kvsh/engine/disk/table"
	"kvsh/engine/history"
	"kvsh/engine/local"
	"kvsh/engine/progress"
	"kvsh/engine/remote/transfer"
)

// This file saves a snapshot with history of a Server, which is a database on Redis or etcd. The
// snapshot must look as if it came from a local database. It is made in two phases:
//
//   - First, read the server's log of commits into a transfer.Builder, which sorts it.
//   - Then write the newest version of each key to the snapshot, followed by the sorted history.
//
// Other clients keep working meanwhile. If retention trims the log during the first phase, nothing
// has been written yet, so that phase starts again. If the command forget erases values from that
// history while the server is being read, the snapshot fails.
//
// A transfer.Outline gives the bounds of a history: the revision (Base) and timestamp (Stamp) of
// the state before its first commit, and the values that forget has erased from it (Erasures).

// A pendingSnapshot is a snapshot whose log has been read, but of which nothing is written yet.
type pendingSnapshot struct {
	options table.Options    // the properties of the file, including its revision
	bounds  transfer.Outline // as they were before the log was read
	deletes unsyncedDeletes
	history *transfer.Builder // must be closed
}

// writeWithHistory writes a snapshot of the revision at, with its history, to the writer that
// to.Begin returns. It calls to.Begin at most once.
func (s *Server) writeWithHistory(ctx context.Context, at engine.Rev, to local.SnapshotOptions) (backup.Info, error) {
	const maxTries = 10
	snapshot, err := s.readLog(ctx, at)
	for try := 1; try < maxTries && errors.Is(err, engine.ErrHistoryGone); try++ {
		snapshot, err = s.readLog(ctx, at)
	}
	if err != nil {
		return backup.Info{}, err
	}
	defer snapshot.history.Close()

	snapshot.options.NoParity = to.NoParity
	return snapshotfile.WriteStream(snapshot.options, to.Begin, func(out *table.Writer) error {
		return s.writeContent(ctx, snapshot, out)
	})
}

// readLog is the first phase. It reads the commits up to the revision at. If the log has been
// trimmed past a commit that it needs, the error is engine.ErrHistoryGone.
func (s *Server) readLog(ctx context.Context, at engine.Rev) (*pendingSnapshot, error) {
	bounds, err := s.historyBounds(ctx)
	if err != nil {
		return nil, err
	}
	options, err := s.snapshotOptions(ctx, at)
	if err != nil {
		return nil, err
	}
	rev := options.SnapshotRev
	if rev < bounds.Base {
		return nil, history.Gone(rev, bounds.Base, bounds.Stamp)
	}

	deletes, err := s.readUnsyncedDeletes(ctx, rev)
	if err != nil {
		return nil, err
	}

	described := s.manifestOf(bounds, rev)
	options.History = table.History{From: described.HistoryFrom, Stamp: described.HistoryStamp}
	options.Settings = string(manifest.AppendSettings(nil, described.Settings))

	builder := &transfer.Builder{Base: bounds.Base, Origin: s.writerID}
	step := progress.Begin(ctx, progress.Progress{Doing: "read the log", Total: int64(rev - bounds.Base)})
	staysOnServer := func(change transfer.Change) bool { return isServerOnly(change.New.Key) }
	err = s.EachCommit(ctx, bounds.Base, rev, func(commit engine.Commit, changes []transfer.Change) error {
		progress.Add(step, 1)
		return builder.AddCommit(commit, slices.DeleteFunc(changes, staysOnServer))
	})
	if err != nil {
		builder.Close()
		return nil, err
	}
	return &pendingSnapshot{options: options, bounds: bounds, deletes: deletes, history: builder}, nil
}

// writeContent is the second phase. It writes the state of the snapshot, and then its history.
func (s *Server) writeContent(ctx context.Context, snapshot *pendingSnapshot, out *table.Writer) error {
	// The history needs to see the newest version of every key. A version that had expired belongs
	// only to the history, and not to the state. So does sync metadata that the state updates.
	writeVersion := func(version table.Version, isInState bool) error {
		updated, isChanged := snapshot.deletes.update(version)
		if err := snapshot.history.AddNewest(version, isInState && !isChanged); err != nil {
			return err
		}
		if !isInState {
			return nil
		}
		updated.Origin = s.writerID
		return out.Add(&updated)
	}
	if err := s.eachNewest(ctx, snapshot.options, writeVersion); err != nil {
		return err
	}

	if err := s.checkNothingErased(ctx, snapshot); err != nil {
		return err
	}
	return snapshot.history.Finish(ctx, out)
}

// checkNothingErased returns an error if forget has changed the history of a snapshot since its
// bounds were read. The parts that were read before and after that would not fit together.
func (s *Server) checkNothingErased(ctx context.Context, snapshot *pendingSnapshot) error {
	erasures, err := s.Erasures(ctx)
	for _, erasure := range erasures {
		affectsSnapshot := erasure.First <= snapshot.options.SnapshotRev
		if affectsSnapshot && !slices.Contains(snapshot.bounds.Erasures, erasure) {
			// With this error, the command starts over unless it has printed.
			return engine.Errorf(engine.ErrReplaced,
				"forget has erased values while the history was being read; run the command again")
		}
	}
	return err
}

// historyBounds returns the bounds of the history that a snapshot gets. They are the bounds of the
// server's log, with one exception.
//
// Suppose that a database is lost, a write creates it again, and the user then restores a backup
// into it. Its log begins at revision 1 and so looks complete, but it lacks the history in the
// backup. "snapshot save --keep" would then prune that backup, the only file with that history. To
// show that history is missing, the snapshot's history begins after revision 1.
func (s *Server) historyBounds(ctx context.Context) (transfer.Outline, error) {
	bounds, err := s.Outline(ctx)
	if err != nil {
		return transfer.Outline{}, err
	}
	restoredStamp := s.Provenance().Restored.Stamp
	wasRestored := restoredStamp != 0
	looksComplete := bounds.Base == 0
	if !wasRestored || !looksComplete {
		return bounds, nil
	}

	first, err := s.Commit(ctx, 1)
	if err != nil {
		return transfer.Outline{}, err
	}
	isNewerThanBackup := first.Stamp > restoredStamp
	if isNewerThanBackup {
		bounds.Base, bounds.Stamp = first.Rev, first.Stamp
	}
	return bounds, nil
}

// manifestOf returns the manifest that a local database would have for the same history, up to the
// revision rev.
func (s *Server) manifestOf(bounds transfer.Outline, rev engine.Rev) *manifest.Manifest {
	man := &manifest.Manifest{
		Ident:        s.identity,
		Settings:     slices.Clone(s.settings),
		HistoryFrom:  bounds.Base + 1,
		HistoryStamp: bounds.Stamp,
	}
	if bounds.IsTrimmed {
		man.MarkTrimmed()
	}

	// The server may have removed expired keys that the states in this history still had. SetPurged
	// records that the states up to rev may lack the values that had expired by bounds.Expired.
	if bounds.Expired.After(bounds.Stamp.Time()) {
		man.SetPurged(rev, bounds.Expired)
	}

	isLater := func(e engine.Erasure) bool { return e.First > rev }
	man.SetErasures(slices.DeleteFunc(slices.Clone(bounds.Erasures), isLater))
	return man
}

// HistorySummary returns the summary that a snapshot of the revision rev would have, so that a
// backup job can tell whether its last snapshot is up to date. It is zero unless s.WithHistory is
// set.
func (s *Server) HistorySummary(ctx context.Context, rev engine.Rev) (manifest.History, error) {
	if !s.WithHistory {
		return manifest.History{}, nil
	}
	bounds, err := s.historyBounds(ctx)
	if err != nil {
		return manifest.History{}, err
	}

	summary := s.manifestOf(bounds, rev).History()
	if len(bounds.Erasures) > 0 {
		// On a server, forget changes no copy ID, and may make no revision. So any snapshot may
		// still have an erased value. A summary that matches no snapshot makes the job save a new
		// one.
		const matchesNoCopy = 0
		summary.Copy = matchesNoCopy
	}
	return summary, nil
}
