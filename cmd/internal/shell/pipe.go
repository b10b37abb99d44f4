package shell

import (
	"cmp"
	"slices"

	"kvsh/cmd/internal/cmdline"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/query/search"
	"kvsh/cmd/internal/session"
	"kvsh/format"
)

// preparePipe decides what the program after a | gets in its environment, before the line runs. It
// returns an error if that program would probably write to the wrong database.
//
// KVSH_DB is the database that the command runs on, so that list -d work.kv | xargs kvsh get looks
// the keys up where they came from. A plain value needs no such context, so its pipe gets the open
// database, and get -d work.kv k | kvsh set -i copy copies it there.
func (r *Runner) preparePipe(s *session.Session, args []string, program string) error {
	s.PipeDB, s.IsPipeStrict = s.Path(), s.Settings.Strict
	if IsDotCommand(args) {
		return nil
	}

	root := r.Tree(s, args)
	args = cmdline.FlagsFirst(root, args)
	line := cmdline.Parse(root, args)
	if hasFlag(&line, args, "strict") {
		s.IsPipeStrict = isSwitchedOn(&line, args, "strict")
	}
	other := cmp.Or(line.Values["db"], otherDBOfTx(s))
	if other == "" || printsPlainValue(&line, args, s.Settings.Mode) {
		return nil
	}
	s.PipeDB = s.Database(other)
	return r.checkPipeDatabase(s, program, s.PipeDB)
}

// printsPlainValue reports whether a line prints a value or a report, as opposed to keys or rows.
// mode is the output mode of the shell, which the line's flags override.
//
// The result decides which database a pipe gets (see preparePipe), so changing the lists below
// would send the pipes that users already have to another database.
func printsPlainValue(line *cmdline.Line, args []string, mode format.Mode) bool {
	if named, err := format.ParseMode(line.Values["mode"]); err == nil {
		mode = named
	}
	if isSwitchedOn(line, args, "json") {
		mode = format.JSONL
	}
	options := format.Options{Mode: mode}
	hasColumns := options.HasColumns()

	switch line.Spec().Name {
	case "exists", "info", "check", "lock", "exec":
		return true
	case "count", "ttl", "show", "hash", "version":
		return !hasColumns
	case "get":
		return !hasColumns && !options.IsScript()
	case "set", "mset":
		return !hasColumns && !isSwitchedOn(line, args, "old")
	case "config":
		return !hasColumns && len(line.Operands) > 0
	}
	return false
}

// textTools are programs that treat their arguments as data, so echo kvsh del k starts no kvsh.
var textTools = []string{"echo", "printf", "grep", "egrep", "fgrep", "rg", "sed", "awk", "jq", "tee", "cat", "sort", "less"}

// remoteTools run their arguments on another machine or in a container, without KVSH_DB.
var remoteTools = []string{"ssh", "docker", "podman", "kubectl"}

// textRunner matches a pipe into a shell, as in echo kvsh del k | sh, and awk's system(. In such a
// line, the arguments of textTools may be run as commands after all.
var textRunner = search.Lazy(`\|\s*(\S*/)?(ba|da|z)?sh(\s+-[esux]+)*\s*($|[|;)>])|\bsystem\(`)

// checkPipeDatabase examines text, the line of sh after a |, which gets db as KVSH_DB. It returns
// an error if db is not the open database, and text starts a kvsh that may write to db without
// naming it. The user probably means the open database, as in list -d archive.kv | xargs kvsh del.
func (r *Runner) checkPipeDatabase(s *session.Session, text, db string) error {
	piped, open := quote.HidePasswords(db), quote.HidePasswords(s.Path())
	if dbpath.IsSame(piped, open) {
		return nil
	}

	skipped := slices.Concat(remoteTools, textTools)
	if textRunner().MatchString(text) {
		skipped = remoteTools
	}
	if !r.mayWrite(s, text, skipped) {
		return nil
	}
	return exit.Usagef("kvsh after | would write to %s; nothing was done", quote.Word(piped)).
		WithHint("name its database after kvsh: " + dbFlag(open) + " or " + dbFlag(piped))
}

func dbFlag(db string) string { return quote.Command([]string{"-d", db}, false) }
