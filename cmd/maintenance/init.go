package maintenance

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/spf13/cobra"

	"kvsh/cmd/internal/cmdline"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/session"
	"kvsh/engine/ospath"
	"kvsh/engine/vfs"
)

var InitSpec = cmdline.Spec{
	Name:     "init",
	Operands: []cmdline.Operand{{Name: "DB", Kind: cmdline.Path, Optional: true}},
	Exits: cmdline.Exits{
		exit.Yes:     "the database was created, or existed already",
		exit.IO:      "the parent directory is missing, or a restore has not finished",
		exit.Refused: "the directory has other files",
	},
	Output: cmdline.PrintsNothing,
	Writes: true,
	Build:  newInit,
}

func newInit(s *session.Session) *cobra.Command {
	return &cobra.Command{
		Short: "Create an empty database",
		Long: `Creates a database without keys, so that a script can read, lock and back up
before its first write. If the database exists, nothing changes. Outside strict
mode, the first write creates a database too, but not on a network drive.

On a network drive, only one host may write. There, init takes an existing
database over from its last writer, whose writes are refused from then on.

Run init once, when you set things up. It cannot tell a new database from a lost
one, so a job that runs it every time would carry on without its data. If there
may be a backup, use restore instead.

The name of a database ends in .kv or .db, or contains a /.`,
		Example: "kvsh app.kv init\nkvsh inventory.db init",
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) == 1 {
				if err := selectDatabase(s, args[0]); err != nil {
					return err
				}
			}
			return initDatabase(c.Context(), s)
		},
	}
}

// selectDatabase makes name the session's database, so that "kvsh init NAME", in the style of git,
// means the same as the usual "kvsh NAME init". It returns an error if a later "kvsh NAME ..."
// would not reach that database, or if init does not come from kvsh's own arguments.
func selectDatabase(s *session.Session, name string) error {
	if s.Origin != session.FromArgs {
		return exit.Usagef("a database can be named only on the command line").
			WithHint("select it with .open, and then run init without a name")
	}
	if s.Settings.DB != "" && !dbpath.IsSame(s.Settings.DB, name) {
		return exit.Usagef("two databases were given: %s and %s", quote.Word(s.Settings.DB), quote.Word(name))
	}

	if dbpath.IsSSHTarget(name) {
		return exit.Usagef("%s looks like HOST:PATH, but init does not use ssh", quote.Word(name)).
			WithHint("send and sync --create create a database on another machine; for a local path with a colon, put ./ in front")
	}
	if !session.NamesDatabase(name) {
		e := exit.Usagef("%s is not the name of a database, which ends in .kv or .db, or contains a /", quote.Word(name))
		if strings.Trim(name, ".") == "" {
			// Unlike a Git repository, a database needs a directory of its own, so "." will not do.
			name = "app"
		}
		e.Hint = notice.Note("", notice.Sh("kvsh", "init", name+".kv"))
		return e
	}
	s.Settings.DB = name
	return nil
}

// initDatabase creates the database of the session, unless it exists.
func initDatabase(ctx context.Context, s *session.Session) error {
	// The transaction in which --dry-run runs a script does not count.
	if s.DB.InRealTx() {
		return exit.Usagef("not allowed inside a transaction")
	}

	existed, err := s.DB.Create(ctx)

	// If the user names no database, a real init creates the parents of the default one. A dry run
	// does not, so it must not report them as missing.
	wouldMakeParents := s.Settings.DryRun && s.UsesDefault() && errors.Is(err, fs.ErrNotExist)
	switch {
	case err != nil && !wouldMakeParents:
		return withParentHint(err, s.Path())
	case existed && !s.Settings.DryRun && vfs.VolumeOf(s.Path()).IsShared():
		s.Note(s.Path() + " exists already; from now on, only this host may write to it")
	case existed:
		s.Note(s.Path() + " exists already")
	case s.Settings.DryRun:
		s.Note("dry run: would create " + s.Path())
	}
	return nil
}

// withParentHint adds a hint if init has failed because the parent directory is missing. init does
// not create the parent itself, because that would hide a disk that is not mounted.
func withParentHint(err error, path string) error {
	if !errors.Is(err, fs.ErrNotExist) || !dbpath.LacksParent(path) {
		return err
	}
	path = dbpath.Absolute(path)
	create := fmt.Sprintf("mkdir -p %s && kvsh init %s", quote.ForSh(ospath.Dir(path)), quote.ForSh(path))
	return &exit.Error{Err: err, Hint: notice.Note("if the path is right and its disk is mounted, create the parent too", notice.Written(create))}
}
