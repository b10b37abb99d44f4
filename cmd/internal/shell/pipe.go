package shell

import (
	"cmp"

	"kvsh/cmd/internal/cmdline"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/session"
	"kvsh/format"
)

// At the prompt, the text after a | goes to sh, which may start another kvsh. This file decides
// what that kvsh finds in its environment: a database, strict mode, and a session.PipeGuard.
//
// The database is the one that the command before the | runs on, so that keys are looked up where
// they came from. A plain value needs no such context, so its pipe gets the open database:
//
//	app.kv> list -d work.kv | xargs kvsh get          reads work.kv
//	app.kv> list -d work.kv | xargs kvsh del          fails, because either database may be meant
//	app.kv> get -d work.kv k | kvsh set -i copy       writes to app.kv

// withPipe calls run, which executes the command args and the program after its |. If a kvsh in
// that program has been refused, withPipe returns the reason.
func (r *Runner) withPipe(s *session.Session, args []string, run func() error) error {
	s.PipeDB, s.IsPipeStrict = r.pipeSettings(s, args)
	guard, refusal := choosePipeGuard(s)
	s.PipeGuard = guard
	defer func() { s.PipeDB, s.PipeGuard = "", nil }()

	err := run()
	if guard.Finish() {
		return exit.Outcome(err, refusal)
	}
	return err
}

// pipeSettings returns the database and the strict mode for the pipe of the command args.
func (r *Runner) pipeSettings(s *session.Session, args []string) (db string, isStrict bool) {
	db, isStrict = s.Path(), s.Settings.Strict
	if IsDotCommand(args) {
		return db, isStrict
	}

	root := r.Tree(s, args)
	args = cmdline.FlagsFirst(root, args)
	line := cmdline.Parse(root, args)
	if hasFlag(&line, args, "strict") {
		isStrict = isSwitchedOn(&line, args, "strict")
	}

	lineDB := cmp.Or(line.Values["db"], otherDBOfTx(s))
	if lineDB != "" && !printsPlainValue(&line, args, s.Settings.Mode) {
		db = s.Database(lineDB)
	}
	return db, isStrict
}

// choosePipeGuard returns the guard for a pipe that gets s.PipeDB, and the error to report if the
// guard refuses a command. Both are nil if the pipe needs no guard.
func choosePipeGuard(s *session.Session) (guard *session.PipeGuard, refusal error) {
	if s.DB.InTx() || s.Settings.Family != "" {
		refusal = exit.Refusedf("kvsh after | would ignore this shell's transaction and column family").
			WithHint("to run it anyway, name its database after kvsh")
		return session.GuardAll(), refusal
	}

	piped, open := quote.HidePasswords(s.PipeDB), quote.HidePasswords(s.Path())
	if dbpath.IsSame(piped, open) {
		return nil, nil
	}
	refusal = exit.Refusedf("kvsh after | would write to %s", quote.Word(piped)).
		WithHint("name its database after kvsh: " + dbFlag(open) + " or " + dbFlag(piped))
	return session.GuardWrites(), refusal
}

func dbFlag(db string) string { return quote.Command([]string{"-d", db}, false) }

// printsPlainValue reports whether a line prints a value or a report, as opposed to keys or rows.
// mode is the output mode of the shell, which the line's flags override.
//
// The result decides which database a pipe gets (see pipeSettings), so changing the lists below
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
