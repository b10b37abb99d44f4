package recovery

import (
	"context"
	"errors"
	"fmt"

	"kvsh/cmd/internal/backups"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/notice"
	"kvsh/cmd/internal/session"
	"kvsh/cmd/internal/userfile"
	"kvsh/engine"
	"kvsh/engine/ospath"
)

// This file has the errors of a backup job whose database is gone. The job must fail even if init
// has put an empty database in its place, because the failure is how the user learns of the loss.

// withHintIfLost suggests a restore if err says that the database is missing, although dir has backups of it.
func withHintIfLost(s *session.Session, err error, dir string) error {
	if !errors.Is(err, engine.ErrNoDatabase) {
		return err
	}
	all, _ := backups.List(dir)
	own := backups.Identify(s.Path()).SeriesIn(all)
	if own == nil {
		return err
	}

	text := "if it was moved, change the path in this job; otherwise, if its disk is mounted, it was lost; restore it"
	restore := []string{"restore", dir}
	if dbpath.IsURL(s.Path()) {
		text = "if it was moved, change the URL in this job; otherwise the server has lost it; restore it"
		if backups.HasHistory(own[0].Info) { // After a restore without the flag, this name could no longer take the history.
			restore = append(restore, "--history")
		}
	}
	// The hint names the database, because the user may copy it from cron's mail into a shell where
	// KVSH_DB is not set.
	return &exit.Error{Err: err, DB: s.Path(), Hint: notice.Hint(text, restore...)}
}

// checkIsNoStandIn returns an error if db is fresh from init, and has taken the place of a database
// whose backups are in the target directory, or beside the target file. Otherwise restore would
// choose the empty snapshot, and snapshot verify --max-age would accept it.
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
	predecessor, ok := database.LostPredecessorIn(dir)
	wasEmptyToo := predecessor.Keys == 0 && predecessor.Rev <= database.Rev
	if !ok || wasEmptyToo {
		return nil
	}
	return standInError(s.Path(), predecessor.Path)
}

// standInError is the error of checkIsNoStandIn. Its hint may be read hours later, when the
// database has data again. So it suggests only a plain restore, which never overwrites data.
func standInError(path, snapshot string) error {
	// A server takes a restore if the database has no keys, but a directory has to make way.
	remedy := "move the empty one away, and restore"
	if dbpath.IsURL(path) {
		remedy = "restore it"
	}
	advice := "to start afresh, move the old snapshots to another directory; if that database was lost, " + remedy
	return &exit.Error{
		Code: exit.IO,
		Msg:  fmt.Sprintf("nothing was saved: %s has never been written to, and %s is of an earlier database at that path", path, snapshot),
		Hint: notice.Note(advice, notice.Sh("kvsh", dbpath.Absolute(path), "restore", dbpath.Absolute(snapshot))),
	}
}
