package shell

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"kvsh/cmd/internal/cmdline"
	"kvsh/cmd/internal/query/search"
	"kvsh/cmd/internal/session"
	"kvsh/format/words"

	"github.com/spf13/cobra"
)

// A writeSearch looks for a kvsh that may write in a line of sh. At the prompt, sh runs the text
// after a |, which can start a second kvsh:
//
//	kvsh> list 'tmp:*' | xargs kvsh del
//
// If that process names no database, it takes one from the KVSH_DB that the line inherits. That may
// be another database than the user expects, so the shell checks the line before it runs. The search
// reads only the text, and cannot see into script files or other programs.
//
// A check in the second kvsh would see more, but would come too late. sh would go on with the line,
// so export -d old.kv | kvsh import; rm -r old.kv would remove data that was never copied.
//
// Commands nest, so the search has one method for each level, and they call each other:
//
//	method       searches             example                        descends into
//	inShLine     a line of sh         sort | xargs kvsh del          each simple command
//	inCommand    a simple command     xargs kvsh del                 kvsh, and quoted lines of sh
//	inKvshArgs   arguments of kvsh    lock job -- kvsh del k         the program after --, and -c
//	inScripts    the scripts of -c    -c 'del a; del b'              each line, as arguments of kvsh
//
// Each method reports whether it has found such a write. Its argument defaultDB is the database
// that a kvsh uses at that place if its arguments name none.
type writeSearch struct {
	s    *session.Session
	root *cobra.Command // has all of kvsh's commands and global flags

	// skipped lists the programs that do not run their arguments here, such as echo. Any other
	// program may, as xargs does.
	skipped []string
}

// inheritedDB is the defaultDB at the start of a search. No path equals it.
const inheritedDB = "\x00"

// mayWrite reports whether a line of sh starts a kvsh that may write to the database which it
// inherits.
func (r *Runner) mayWrite(s *session.Session, shLine string, skipped []string) bool {
	root := r.Tree(s, nil, new(session.Settings).BindTopLevel)
	return writeSearch{s: s, root: root, skipped: skipped}.inShLine(shLine, inheritedDB)
}

func (w writeSearch) inShLine(shLine, defaultDB string) bool {
	for _, command := range ShPrograms(shLine) {
		if setsKVSHDB(command) {
			// The user has chosen the database for the rest of the line.
			return false
		}
		if w.inCommand(command, defaultDB) {
			return true
		}
	}
	return false
}

// setsKVSHDB reports whether a command of sh sets KVSH_DB for the commands after it.
func setsKVSHDB(command []string) bool {
	assignsDB := func(word string) bool { return strings.HasPrefix(word, "KVSH_DB=") }
	isLasting := len(command) == 1 || slices.Contains(command, "export")
	return isLasting && slices.ContainsFunc(command, assignsDB)
}

func (w writeSearch) inCommand(command []string, defaultDB string) bool {
	for i, word := range command {
		if db, ok := strings.CutPrefix(word, "KVSH_DB="); ok {
			defaultDB = db
			continue
		}

		program := filepath.Base(word)
		if program == "kvsh" || program == "kvsh-remote" {
			return w.inKvshArgs(command[i+1:], defaultDB)
		}

		// A word with spaces may be a line of sh, as after sh -c, or in awk's system("kvsh del " $1).
		mayBeShLine := strings.ContainsAny(word, " \t\n")
		if mayBeShLine && w.inShLine(word, defaultDB) {
			return true
		}

		if slices.Contains(w.skipped, program) {
			return false
		}
	}
	return false
}

func (w writeSearch) inKvshArgs(args []string, defaultDB string) bool {
	if w.startsWithComputedDB(args) {
		return false
	}

	// The database can be the first argument or the value of --db.
	var given session.Settings
	args = cmdline.TakeDatabase(&given, w.root, args)
	args = cmdline.FlagsFirst(w.root, args)
	line := cmdline.Parse(w.root, args)
	db := cmp.Or(given.DB, line.Values["db"], defaultDB)

	// A command such as lock or exec runs the program after --, which can be another kvsh.
	safetyFlags := safetyFlagsOf(&line, args)
	if runsProgram(&line, safetyFlags) {
		program := args[slices.Index(args, "--")+1:]
		if w.inCommand(program, db) {
			return true
		}
	}

	switch {
	case len(safetyFlags) > 0, cmdline.CommandWord(w.root, args) == "help":
		return false
	case onlyPrints(&line, args):
		return false
	case line.Command == w.root:
		return w.inScripts(args, db)
	}
	return writtenDatabase(&line, db) == inheritedDB
}

// safetyFlagsOf returns the flags of a line that keep kvsh itself from writing.
func safetyFlagsOf(line *cmdline.Line, args []string) (flags []string) {
	for _, flag := range []string{"dry-run", "readonly", "help", "version"} {
		if isSwitchedOn(line, args, flag) {
			flags = append(flags, flag)
		}
	}
	return flags
}

// runsProgram reports whether a line runs the program after its --, and lets that program write.
func runsProgram(line *cmdline.Line, safetyFlags []string) bool {
	return len(safetyFlags) == 0 && line.Spec().Program != cmdline.NoProgram && line.Ended
}

// inScripts searches arguments of kvsh that name no command. Only the scripts of -c can be read
// here, so a script in a file or on stdin is assumed to write.
func (w writeSearch) inScripts(args []string, defaultDB string) bool {
	var given session.Settings
	parser := &cobra.Command{}
	given.Bind(parser)
	given.BindTopLevel(parser)
	if err := parser.ParseFlags(args); err != nil || len(given.Scripts) == 0 {
		return defaultDB == inheritedDB
	}

	return slices.ContainsFunc(given.Scripts, func(script session.Script) bool {
		commands, err := words.Split(nil, script.Text, words.ScriptGrammar)
		if script.File || err != nil {
			return defaultDB == inheritedDB
		}
		return slices.ContainsFunc(commands, func(c words.Command) bool { return w.inKvshArgs(c.Texts(nil), defaultDB) })
	})
}

// writtenDatabase returns the database that a line changes if it runs on db, or "" if it only reads
// db.
func writtenDatabase(line *cmdline.Line, db string) string {
	spec := line.Spec()
	if !spec.Writes {
		return ""
	}
	// With --to PATH, restore and repair write to that path instead.
	to := line.Values["to"]
	if to != "" && spec.Flag(cmdline.FindFlag(line.Command, "--to")).Kind == cmdline.Path {
		return to
	}
	return db
}

// computedPart matches a part of a word whose value is not known until sh or xargs fills it in: a
// dollar sign, a placeholder such as {}, or a command in backquotes (\x60).
var computedPart = search.Lazy(`\$\}*|\{[^}]*\}?|\x60.*`)

// startsWithComputedDB reports whether sh or xargs fills in the database argument of kvsh, as in
// kvsh "$db" del k. The computed word may also be the command, as in kvsh "$command" k, so there
// must be some sign that it is a database.
func (w writeSearch) startsWithComputedDB(args []string) bool {
	i := cmdline.FirstWord(w.root, args)
	if i == len(args) || !computedPart().MatchString(args[i]) {
		return false
	}

	word := args[i]
	isFollowedByCommand := cmdline.IsCommand(cmdline.CommandWord(w.root, args[i+1:]))
	if isFollowedByCommand || strings.Contains(word, "KVSH_DB") {
		return true
	}
	return session.NamesDatabase(os.Expand(word, w.s.Getenv))
}

// onlyPrints reports whether a command that can write is used in a form that only reads, as in
// ttl KEY. args must come from cmdline.FlagsFirst.
func onlyPrints(line *cmdline.Line, args []string) bool {
	if line.Spec().Name == "conflicts" {
		return !isSwitchedOn(line, args, "take") && !isSwitchedOn(line, args, "dismiss")
	}
	return line.Spec().Output == cmdline.PrintsOrSets && len(line.Operands) < 2
}

// isSwitchedOn reports whether a line turns a boolean flag on. If the flag is repeated, the last
// one counts. args must come from cmdline.FlagsFirst.
func isSwitchedOn(line *cmdline.Line, args []string, name string) (isOn bool) {
	for i, word := range args {
		if line.Roles[i] == cmdline.AsOperand && line.Spec().Literals != cmdline.NoLiterals {
			// The rest is data, as in set KEY --dry-run.
			break
		}
		if line.Roles[i] != cmdline.AsFlag {
			continue
		}

		flag := cmdline.FindFlag(line.Command, word)
		if flag != nil && flag.Name == name {
			_, value, _ := strings.Cut(word, "=")
			isOn, _ = strconv.ParseBool(cmp.Or(value, "true"))
		}
	}
	return isOn
}
