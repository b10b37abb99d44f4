package recovery

import (
	"context"
	"errors"
	"fmt"

	"kvsh/cmd/internal/backups"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/session"
	"kvsh/cmd/internal/userfile"
	"kvsh/engine"
	"kvsh/engine/ospath"
)

// This file has the errors of a backup job whose database is gone. The job must fail, because the
// failure is how the user learns of the loss. There are two cases:
//
//   - The database is missing. Opening it fails, and withHintIfLost adds how to restore it.
//   - The command init, perhaps in a startup script, has created an empty database in its place.
//     Saving this stand-in would succeed, so checkIsNoStandIn refuses.
//
// A stand-in that has data must be saved too. The backups.Job does that, and fails afterward.

// withHintIfLost suggests a restore if err says that the database is missing, although dir has backups of it.
func withHintIfLost(s *session.Session, err error, dir string) error {
	if !errors.Is(err, engine.ErrNoDatabase) {
		return err
	}
	all, _ := backups.List(dir)
	// A missing database owns the backups that were last saved from its location, newest first.
	own := backups.Identify(s.Path()).SeriesIn(all)
	if own == nil {
		return err
	}

	text := "if it was moved, change the path in this job; otherwise, if its disk is mounted, it was lost; restore it"
	restore := []string{"restore", dir}
	if dbpath.IsURL(s.Path()) {
		text = "if it was moved, change the URL in this job; otherwise the server has lost it; restore it"
		// After a restore without --history, this name could no longer take the history.
		if backups.HasHistory(own[0].Info) {
			restore = append(restore, "--history")
		}
	}
	// The hint names the database, because the user may copy it from cron's mail into a shell where
	// KVSH_DB is not set.
	return &exit.Error{Err: err, DB: s.Path(), Hint: notice.Hint(text, restore...)}
}

// checkIsNoStandIn returns an error if db is fresh from init, and has taken the place of a database
// whose backups are in the target directory, or beside the target file. If the empty database were
// saved, restore would choose that snapshot, and snapshot verify --max-age would accept it.
func checkIsNoStandIn(ctx context.Context, s *session.Session, db backups.DB, target string, isDir bool) error {
	if userfile.IsStdout(target) || !s.DB.IsFreshFromInit(ctx) {
		return nil
	}

	dir := target
	if !isDir {
		dir = ospath.Dir(target)
	}
	database, err := backups.Identify(s.Path()).WithLog(ctx, db)
	if err != nil {
		return err
	}

	// The predecessor is the newest backup from this path that has another database ID.
	predecessor, ok, err := database.LostPredecessorIn(dir)
	if err != nil {
		return fmt.Errorf("nothing was saved: %w", err)
	}
	wasEmptyToo := predecessor.Keys == 0 && predecessor.Rev <= database.Rev
	if !ok || wasEmptyToo {
		return nil
	}
	return standInError(s.Path(), predecessor)
}

// standInError returns the error of checkIsNoStandIn for the database at path and the snapshot of
// its predecessor. The hint may be read hours later, when the database has data again. So it
// suggests only a plain restore, which never overwrites data.
func standInError(path string, snapshot backups.Backup) error {
	// A server accepts a restore if the database has no keys, but a directory must be moved away.
	remedy := "move the empty one away, and restore"
	if dbpath.IsURL(path) {
		remedy = "restore it"
		if backups.HasHistory(snapshot.Info) {
			remedy = "restore it with --history to a new name, or give up its history and restore it here"
		}
	}
	advice := "to start afresh, move the old snapshots to another directory; if that database was lost, " + remedy
	return &exit.Error{
		Code: exit.IO,
		Msg:  fmt.Sprintf("nothing was saved: %s has never been written to, and %s is of an earlier database at that path", path, snapshot.Path),
		Hint: notice.Note(advice, notice.Sh("kvsh", dbpath.Absolute(path), "restore", dbpath.Absolute(snapshot.Path))),
	}
}
