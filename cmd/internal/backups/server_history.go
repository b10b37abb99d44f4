package backups

import (
	"context"
	"errors"
	"io"
	"slices"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/history"
	"kvsh/engine/manifest"
	"kvsh/engine/progress"
	"kvsh/engine/table"
	"kvsh/engine/transfer"
)

// savedOutline describes the history that a snapshot gets. A write may have created a lost database again before it was restored.
// Its log then begins at revision 1, but lacks the history of the backup. The snapshot begins with the state of that revision, so
// that --keep can see the cut.
func (s *Server) savedOutline(ctx context.Context) (transfer.Outline, error) {
	o, err := s.Outline(ctx)
	restored := manifest.ProvenanceIn(s.settings).Restored.Stamp
	if err != nil || o.Base > 0 || restored == 0 {
		return o, err
	}
	first, err := s.Commit(ctx, 1)
	if first.Stamp > restored {
		o.Base, o.Stamp = first.Rev, first.Stamp
	}
	return o, err
}

// manifestOf returns what the manifest of a directory would say about the history up to a revision.
func (s *Server) manifestOf(o transfer.Outline, rev engine.Rev) *manifest.Manifest {
	man := &manifest.Manifest{Ident: s.identity, Settings: slices.Clone(s.settings), HistoryFrom: o.Base + 1, HistoryStamp: o.Stamp}
	if o.IsTrimmed {
		man.MarkTrimmed()
	}
	if o.Expired.After(o.Stamp.Time()) {
		man.SetPurged(rev, o.Expired)
	}
	man.SetErasures(slices.DeleteFunc(slices.Clone(o.Erasures), func(e engine.Erasure) bool { return e.First > rev }))
	return man
}

// historySummary returns the summary to compare with the snapshots of the database. It is zero without WithHistory.
func (s *Server) historySummary(ctx context.Context, rev engine.Rev) (manifest.History, error) {
	if !s.WithHistory {
		return manifest.History{}, nil
	}
	outline, err := s.savedOutline(ctx)
	summary := s.manifestOf(outline, rev).History()
	if len(outline.Erasures) > 0 {
		// On a server, forget makes no new copy, and may make no revision. So any snapshot may still have an erased value.
		summary.Copy = 0
	}
	return summary, err
}

// writeWithHistory is WriteSnapshotFunc for WithHistory. The log is read before anything is written, so the snapshot can start
// again if a trim overtakes it.
func (s *Server) writeWithHistory(ctx context.Context, at engine.Rev, begin func(backup.Info) (io.Writer, error)) (info backup.Info, err error) {
	const maxTries = 10
	hasBegun := false
	for range maxTries {
		info, err = s.tryWithHistory(ctx, at, func(known backup.Info) (io.Writer, error) {
			hasBegun = true
			return begin(known)
		})
		if hasBegun || !errors.Is(err, engine.ErrHistoryGone) {
			break
		}
	}
	return info, err
}

func (s *Server) tryWithHistory(ctx context.Context, at engine.Rev, begin func(backup.Info) (io.Writer, error)) (backup.Info, error) {
	outline, err := s.savedOutline(ctx)
	if err != nil {
		return backup.Info{}, err
	}
	o, err := s.snapshotOptions(ctx, at)
	if err != nil {
		return backup.Info{}, err
	}
	if o.SnapshotRev < outline.Base {
		return backup.Info{}, history.Gone(o.SnapshotRev, outline.Base, outline.Stamp)
	}
	man := s.manifestOf(outline, o.SnapshotRev)
	o.History = table.History{From: man.HistoryFrom, Stamp: man.HistoryStamp}
	o.Settings = string(manifest.AppendSettings(nil, man.Settings))

	past := &transfer.Builder{Base: outline.Base, Origin: s.writerID}
	defer past.Close()
	step := progress.Begin(ctx, progress.Progress{Doing: "read the log", Total: int64(o.SnapshotRev - outline.Base)})
	err = s.EachCommit(ctx, outline.Base, o.SnapshotRev, func(c engine.Commit, changes []transfer.Change) error {
		progress.Add(step, 1)
		return past.AddCommit(c, slices.DeleteFunc(changes, func(c transfer.Change) bool { return isServerOnly(c.New.Key) }))
	})
	if err != nil {
		return backup.Info{}, err
	}
	return backup.WriteStream(o, begin, func(w *table.Writer) error {
		err := s.eachNewest(ctx, o, func(v table.Version, isInState bool) error {
			if err := past.AddNewest(v, isInState); err != nil || !isInState {
				return err
			}
			v.Origin = s.writerID
			return w.Add(&v)
		})
		if err != nil {
			return err
		}
		if err := s.checkNotErasedSince(ctx, outline, o.SnapshotRev); err != nil {
			return err
		}
		return past.Finish(ctx, w)
	})
}

// checkNotErasedSince returns an error if forget has changed the history up to a revision. What was read before and after that
// would not fit together.
func (s *Server) checkNotErasedSince(ctx context.Context, before transfer.Outline, rev engine.Rev) error {
	erasures, err := s.Erasures(ctx)
	for _, e := range erasures {
		if e.First <= rev && !slices.Contains(before.Erasures, e) {
			return engine.Errorf(engine.ErrUnavailable, "forget has erased values while the history was being read; run the command again")
		}
	}
	return err
}
