package recovery

import (
	"context"
	"fmt"

	"kvsh/cmd/internal/backups"
	"kvsh/cmd/internal/dbconn/past"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/local"
)

// "restore DIR --at 15" takes a snapshot of revision 10 if no later one has revision 15 in its
// history, as on the day after the last backup. This file tells the user if the database itself
// still has that state. It is only advice, so any error means that the state is not available.

// adviseExactState offers a command that restores exactly the state at --at, if the chosen snapshot
// is older than that.
func adviseExactState(ctx context.Context, s *session.Session, chosen backups.Source, request *backups.Request) {
	isExact := request.At.Rev == chosen.Rev && request.At.Time.IsZero()
	if isExact {
		return
	}

	path := s.Path()
	rev, ok := exactRevInDatabase(ctx, path, chosen, request)
	if !ok || rev <= chosen.Rev {
		return
	}

	text := fmt.Sprintf("the snapshot has revision %d, but --at means revision %d; "+
		"the history of the database still has exactly that state", chosen.Rev, rev)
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
