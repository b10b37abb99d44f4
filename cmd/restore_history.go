package cmd

import (
	"context"

	"kvsh/cmd/internal/backups"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/session"
	"kvsh/cmd/internal/times"
	"kvsh/engine"
	"kvsh/engine/vfs"
)

// A restore includes the history only if it restores a file from snapshot save --history to a new directory. This file has the
// notices for the other cases.

// replaceLeavesHistory says how to get the history in a file although there is a database at target.
func replaceLeavesHistory(target string) string {
	return "--replace leaves out the file's history; to get it, stop the programs that use " + target + ", move it away, and restore again"
}

// withHintForHistory extends the refusal of an existing target, whose hint offers --replace, if the source has history.
func withHintForHistory(e *exit.Error, from string, o *backups.Request, target string) error {
	if chosen, err := backups.Newest(from, o); err == nil {
		from = chosen.Path
	}
	switch {
	case !backups.IsFileWithHistory(from):
	case o.To == "":
		e.Hint.Text += ". " + replaceLeavesHistory(target)
	default:
		e.Hint.Text = "only a new database gets the file's history; " + e.Hint.Text
	}
	return e
}

// keepsHistory reports whether the source of a restore is a database or a file with history.
func keepsHistory(source string) bool {
	return dbpath.IsURL(source) || dbpath.IsDatabase(source) || backups.IsFileWithHistory(source)
}

// noteHistoryLeftInSource says so if a restore to a directory has read only one state of a source that has history.
func noteHistoryLeftInSource(s *session.Session, found backups.Source, o *backups.Request) {
	const text = "the restored database starts without history"
	isFileAtMoment := !found.Chosen && !o.At.IsNow()
	switch {
	case dbpath.IsURL(found.Path):
		s.Note(text)
	case dbpath.IsSnapshot(found.Path):
		if isFileAtMoment && backups.IsFileWithHistory(found.Path) {
			s.Note(text + "; to get it, restore the file to a new directory without --at")
		}
	case dbpath.IsDatabase(found.Path):
		s.Note(text + "; only a file from snapshot save --history brings that back")
	}
}

// onlyStateIfAt makes --at see only the state of a compressed or encrypted file, as it does in a plain one.
func onlyStateIfAt(file backups.Source, at times.Moment) backups.Source {
	if at.IsNow() || !backups.HasHistory(file.Info) {
		return file
	}
	state := file
	state.Copy = func(ctx context.Context, dir string) (plain *vfs.Unlinked, err error) {
		err = withSnapshot(ctx, file, dir, func(snapshot string) (err error) {
			plain, err = copyState(ctx, snapshot, engine.Newest, dir)
			return err
		})
		return plain, err
	}
	return state
}
