package recovery

import (
	"context"
	"fmt"
	"slices"

	"kvsh/cmd/internal/backups"
	"kvsh/cmd/internal/dbconn/past"
	"kvsh/cmd/internal/notice"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/local"
)

// "restore DIR --at 15" takes the newest snapshot up to revision 15, which may have only revision
// 10. This file tells the user if exactly the requested state is still available: in the history of
// the database itself, or in the history of the next snapshot. A backups.Source describes the
// chosen snapshot, and a backups.Request holds the flags of the command.
//
// This is only advice, so any error means that the state is not available.

// adviseExactState offers a command that restores exactly the state at --at, if the chosen snapshot
// is older than that.
func adviseExactState(ctx context.Context, s *session.Session, chosen backups.Source, request *backups.Request) {
	isExact := request.At.Rev == chosen.Rev && request.At.Time.IsZero()
	if isExact {
		return
	}

	path, name := s.Path(), "the database"
	rev, ok := exactRevInDatabase(ctx, path, chosen, request)
	if !ok && chosen.NextWithHistory != "" {
		path, name = chosen.NextWithHistory, chosen.NextWithHistory
		rev, ok = exactRevInNextFile(ctx, s, chosen, request)
	}
	if !ok || rev <= chosen.Rev {
		return
	}

	text := fmt.Sprintf("the snapshot has revision %d, but --at means revision %d; "+
		"the history of %s still has exactly that state", chosen.Rev, rev, name)
	command := append(request.Command(path), "--at", fmt.Sprint(rev))
	// If the restore changes the session's own database, show the advice even with -q.
	changesOwnDatabase := request.To == ""
	s.Tell(notice.AlertIf(changesOwnDatabase, text, notice.Run(command...)))
}

// exactRevInDatabase returns the revision of --at, if the database at path has saved the chosen
// snapshot and can still read that revision.
func exactRevInDatabase(ctx context.Context, path string, chosen backups.Source, request *backups.Request) (_ engine.Rev, ok bool) {
	hasSavedIt := backups.Identify(path).SeriesIn([]backups.Backup{chosen.Backup}) != nil
	if !hasSavedIt {
		return 0, false
	}
	db, err := local.Open(path, local.Options{ReadOnly: true})
	if err != nil {
		return 0, false
	}
	defer db.Close()

	rev, err := past.RevOf(ctx, db, request.At)
	if err != nil {
		return 0, false
	}
	isReadable := db.ViewAt(ctx, rev, func(engine.Tx) error { return nil }) == nil
	isBeforeFirstCommit := rev == 0
	return rev, isReadable && !isBeforeFirstCommit
}

// exactRevInNextFile returns the revision of --at, if the next snapshot continues the chosen one
// and has the complete state of that revision.
func exactRevInNextFile(ctx context.Context, s *session.Session, chosen backups.Source, request *backups.Request) (_ engine.Rev, ok bool) {
	next, err := openSource(ctx, s, chosen.NextWithHistory)
	if err != nil {
		return 0, false
	}
	defer next.Close()

	rev, err := past.RevOf(ctx, next, request.At)
	if err != nil {
		return 0, false
	}
	return rev, continues(ctx, next, chosen.Backup) && hasCompleteState(ctx, next, rev)
}

// continues reports whether the history of db includes the last commit of a snapshot, or begins
// right after it.
func continues(ctx context.Context, db *local.DB, snapshot backups.Backup) bool {
	beginning, stamp, err := db.Beginning(ctx)
	if err == nil && beginning == snapshot.Rev {
		return stamp == snapshot.Stamp
	}
	commit, err := db.Commit(ctx, snapshot.Rev)
	return err == nil && commit.Stamp == snapshot.Stamp
}

// hasCompleteState reports whether no repair has lost a part of the state at rev, and forget has
// not erased any of its values.
func hasCompleteState(ctx context.Context, db *local.DB, rev engine.Rev) bool {
	gaps, err := db.Gaps(ctx)
	isLossAtRev := func(gap engine.Gap) bool { return gap.Inexact && gap.Has(rev) }
	if err != nil || slices.ContainsFunc(gaps, isLossAtRev) {
		return false
	}

	var erasures []engine.Erasure
	err = db.ViewAt(ctx, rev, func(tx engine.Tx) (err error) {
		erasures, err = history.Erasures(tx)
		return err
	})
	hidesValueAtRev := func(erasure engine.Erasure) bool { return erasure.Hides(rev) }
	return err == nil && !slices.ContainsFunc(erasures, hidesValueAtRev)
}
