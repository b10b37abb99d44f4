package session

import (
	"errors"
	"io/fs"
	"strings"

	"kvsh/cmd/internal/backups"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/importer/datafile"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/message/quote"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/ospath"
	"kvsh/engine/vfs"
)

// This file has the hints for a path that leads to no database, or to nothing at all:
//
//	the path                           the advice
//	is a directory of snapshots        name one of its files, or restore from it
//	is a directory with other files    use a new subdirectory
//	begins with an unexpanded ~        write the full path
//	lacks its parent directory         check the path and the mounts
//	does not exist                     restore a backup, or run init

// createAdvice introduces a suggested init command. It mentions a restore first, because kvsh
// cannot tell a database that was never created from one that was lost.
const createAdvice = "if the path is right, restore a backup, or create an empty database"

// missingDatabaseHint returns the hint for a path where no database exists. db is the database that
// the command runs on. It differs from path if the missing database is an operand, and init is then
// not suggested. usual is the hint that the error carries, and may be zero.
func (s *Session) missingDatabaseHint(path, db string, usual notice.Notice) notice.Notice {
	switch {
	case dbpath.IsURL(path) && path == db:
		return notice.Note(usual.Text+"; "+createAdvice, s.initCommand(path))
	case dbpath.IsURL(path):
		return usual
	}

	if backups.AnyIn(path) {
		return notice.Note("that is a directory of snapshots; name one of its files", notice.Sh("kvsh", "snapshot", "ls", path))
	}
	namesFile := backups.HasSuffix(path) || datafile.IsMissing(path)
	if !usual.IsZero() || path != db || namesFile {
		return usual
	}

	if err := manifest.CheckLocation(vfs.OS, path); err != nil {
		return notice.Hint(err.Error())
	}

	// init creates the parents of the default database, but of no other.
	if dbpath.LacksParent(path) && !s.UsesDefault() {
		return notice.Hint("its parent directory is missing too; check the path and the mounts, or create the parent and run init")
	}
	return notice.Note(createAdvice, s.initCommand(path))
}

// initCommand returns the init command for the current database, which is at path.
func (s *Session) initCommand(path string) notice.Command {
	if s.Origin == FromShell || s.UsesDefault() {
		return notice.Run("init")
	}
	// Use the absolute path, because the user may copy the command from cron's mail and run it in
	// another directory, without KVSH_DB.
	return notice.Sh("kvsh", dbpath.Absolute(path), "init")
}

// otherFilesHint returns the hint for a write that would create a database in a directory that
// already holds other files.
func (s *Session) otherFilesHint(dir string) notice.Notice {
	hint := s.subdirectoryHint(ospath.Join(dir, "data.kv"))
	if backups.AnyIn(dir) {
		hint.Text = "that is a directory of snapshots; restore from it, or " + hint.Text
	}
	return hint
}

// lacksPathWithTilde reports whether err is about a missing path that begins with ~/.
func lacksPathWithTilde(err error) bool {
	if missing, ok := errors.AsType[*dbpath.MissingError](err); ok {
		return StartsAtHome(missing.Path)
	}
	failed, ok := errors.AsType[*fs.PathError](err)
	return ok && errors.Is(failed, fs.ErrNotExist) && StartsAtHome(failed.Path)
}

// StartsAtHome reports whether a path begins with a tilde that stands for the home directory.
func StartsAtHome(path string) bool { return path == "~" || strings.HasPrefix(path, "~/") }

// tildeHint returns the hint for a path whose ~ the shell has not expanded. It advises the full
// path rather than $HOME, because cron does not expand $HOME either in a line that sets a variable.
func (s *Session) tildeHint() notice.Notice {
	home := "your home directory"
	if path := s.Getenv("HOME"); path != "" {
		home = quote.ForSh(path)
	}
	return notice.Hint("the shell has not expanded the ~, as happens in quotes, after = and in a crontab; write " + home + " in its place")
}
