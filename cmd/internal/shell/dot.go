package shell

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"kvsh/cmd/internal/cmdline"
	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/format"
)

// A DotCommand is a command such as .open or .set that controls the session, as in sqlite3. It is
// not a cobra command, and has no flags. Scripts can use it too, for example to choose the output
// mode.
type DotCommand struct {
	Usage string // the name and the operands, optional ones in brackets; RunDotCommand parses it
	Short string

	// run is nil for .read, which the caller of RunDotCommand implements.
	run func(ctx context.Context, s *session.Session, args []string) error

	// selfContained allows --atomic to run the command again after a conflict; see contained.go.
	selfContained bool
}

// DotCommands returns all dot-commands, in the order of .help.
func DotCommands() []DotCommand {
	return []DotCommand{
		{".help", "List dot commands and settings", func(_ context.Context, s *session.Session, _ []string) error {
			WriteDotHelp(s.Data)
			return nil
		}, true},
		{".open DB", "Switch to another database", openDatabase, false},
		{".read FILE", "Run the commands in a file", nil, false},
		{".set [NAME [VALUE]]", "Show or change a setting", session.SetShellSetting, true},
		{".quit", "Exit the shell, or end the current script", func(context.Context, *session.Session, []string) error { return ErrQuit }, true},
	}
}

func (d *DotCommand) Name() string { return strings.Fields(d.Usage)[0] }

// ErrQuit ends the shell, or the script that contains .quit.
var ErrQuit = errors.New("quit")

// IsDotCommand reports whether the first word begins with a dot, even if no such command exists.
func IsDotCommand(words []string) bool { return len(words) > 0 && strings.HasPrefix(words[0], ".") }

func DotCommandNames() []string {
	var names []string
	for _, d := range DotCommands() {
		names = append(names, d.Name())
	}
	return names
}

// findDotCommand returns the dot-command with a name, or nil.
func findDotCommand(name string) *DotCommand {
	i := slices.Index(DotCommandNames(), name)
	if i < 0 {
		return nil
	}
	return &DotCommands()[i]
}

// RunDotCommand checks the operands of a dot-command and runs it. A setting that it changes stays
// in effect for the following lines. For .read, it calls read to run the commands of the file.
func RunDotCommand(ctx context.Context, s *session.Session, words []string, read func(file string) error) error {
	d, args := findDotCommand(words[0]), words[1:]
	if d == nil {
		return unknownDot(s, words)
	}

	operands := strings.Fields(d.Usage)[1:]
	switch {
	case len(args) < len(operands) && operands[len(args)][0] != '[':
		return exit.Usagef("%s: %s is missing", words[0], operands[len(args)]).WithHint("usage: " + d.Usage)
	case len(args) > len(operands):
		word := args[len(operands)]
		e := exit.Usagef("%s: unexpected argument %s", words[0], quote.Word(word)).WithHint("usage: " + d.Usage)
		e.Word = word
		return e
	}

	if d.run != nil {
		return d.run(ctx, s, args)
	}

	// The command is .read. Its file may write, so leaving the pager must not stop it.
	s.OutlastPager()
	err := read(args[0])
	switch {
	case err != nil && ctx.Err() != nil:
		s.Warn(quote.Word(args[0]) + " stopped early, because it was interrupted")
	case s.Redirected && exit.Status(err) == exit.ClosedPipe:
		s.Warn(quote.Word(args[0]) + " stopped early, because the program after | has exited")
	}
	return err
}

// unknownDot returns the error about a dot-command that does not exist. Many dot-commands of sqlite3 are settings or
// commands here.
func unknownDot(s *session.Session, line []string) error {
	name := line[0]
	e := &exit.Error{Code: exit.Usage, Msg: "unknown command " + quote.Word(name), Hint: notice.Hint(`".help" lists the dot commands`), Word: name}
	bare, respelling := strings.TrimPrefix(name, "."), cmdline.SuggestRespelling(s, line)
	switch {
	case !respelling.IsZero():
		e.Hint = respelling
	case session.FindShellSetting(bare) != nil:
		e.Hint.Text = fmt.Sprintf("did you mean %q?", ".set "+bare)
	case cmdline.IsCommand(bare):
		e.Hint.Text = fmt.Sprintf("did you mean %q?", bare)
	}
	return e
}

func WriteDotHelp(w io.Writer) {
	for _, d := range DotCommands() {
		fmt.Fprintf(w, "%-20s  %s\n", d.Usage, d.Short)
	}
	fmt.Fprintf(w, "%-20s  %s\n", "!CMD", "Run a system command (interactive shell only)")
	fmt.Fprint(w, "\nSettings:\n")
	for _, set := range session.ShellSettings() {
		fmt.Fprintf(w, "  %-18s  %s\n", set.Name, set.About)
	}
	fmt.Fprint(w, "\n\"help\" lists the other commands, such as get and set.\n")
}

// openDatabase implements .open. If the new database cannot be opened, the old one stays open.
func openDatabase(ctx context.Context, s *session.Session, args []string) error {
	switch {
	case args[0] == "":
		return &exit.Error{Code: exit.Usage, Msg: `.open: not a path: ""`, Word: args[0]}
	case s.DB.InTx():
		return exit.Refusedf(".open: a transaction is open").WithHint("run commit or rollback first")
	}

	key := dbconn.OpenKey{Path: s.Database(args[0]), ReadOnly: s.IsReadOnlyByChoice(), Wait: s.Settings.EngineWait(), Author: s.Author()}
	if err := s.DB.Switch(key); err != nil {
		return fmt.Errorf(".open %s: %w", quote.Word(args[0]), err)
	}
	s.Settings.DB, s.Settings.ReadOnly, s.Settings.Family = args[0], key.ReadOnly, ""
	s.Settings.IsFamilyStale = false

	if s.PipeDB != "" {
		// This .open is in a file whose output is piped, as in .read FILE | CMD. CMD gets the
		// database that is open at the first output, so flush any buffered output before changing
		// PipeDB.
		_ = s.Data.Flush() // The next flush returns the error again.
		s.PipeDB = s.Path()
	}
	Greet(ctx, s)
	return nil
}

// ExitWords end the shell, as .quit does.
var ExitWords = []string{"exit", "quit"}

// greetingKeys is where Greet stops counting, so that a large database does not delay the prompt.
const greetingKeys = 100_000

// GreetingTimeLimit limits how long Greet counts keys, so that a slow server does not delay the prompt. Tests raise it.
var GreetingTimeLimit = 100 * time.Millisecond

// Greet tells the user how many keys and which column families a database has, or that it does not
// exist or is damaged. It does not check the whole database. If it does notice damage, the session
// becomes read-only until the database is repaired or restored.
func Greet(ctx context.Context, s *session.Session) {
	keys, counted := int64(0), false
	var families []string
	err := s.DB.View(ctx, func(tx engine.Tx) error {
		// Reading any key makes the store read the end of its log, which reveals damage there.
		if _, err := tx.Get("\x00"); !errors.Is(err, engine.ErrNotFound) {
			return err
		}

		families = familiesToGreet(ctx, tx)
		ctx, stop := context.WithTimeout(ctx, GreetingTimeLimit)
		defer stop()
		n, err := tx.WithContext(ctx).Count(engine.Range{Limit: greetingKeys + 1})
		keys, counted = n, err == nil
		return nil
	})

	switch {
	case err == nil && !counted: // counting has failed or taken too long
		s.Note(`run "count" for the number of keys, or "tree" for an overview`)
	case err == nil && keys > greetingKeys:
		s.Note("more than " + format.HumanPlural(greetingKeys, "key") + `; run "count" for the number, or "tree" for an overview`)
	case err == nil && keys > 0:
		s.Note(format.HumanPlural(keys, "key") + `; run "tree" for an overview`)
	case errors.Is(err, engine.ErrNoDatabase) && !mayBeCreated(s.Path()), errors.Is(err, backup.ErrNoSnapshot):
		s.Report(err)
	case errors.Is(err, engine.ErrNoDatabase) && s.DB.CheckMayBeNew() != nil:
		s.Note(s.Path() + ` does not exist; in strict mode, "init" creates it`)
	case errors.Is(err, engine.ErrNoDatabase):
		s.Note(s.Path() + " does not exist yet; the first write creates it")
	case errors.Is(err, engine.ErrDamaged) && !s.Settings.ReadOnly:
		s.DB.IsDamaged, s.Settings.ReadOnly = true, true
		s.Alert("damaged: " + exit.Message(err) + "; opened read-only; \"check\" shows what is affected and what to do")
	case errors.Is(err, engine.ErrUnavailable): // a server that does not answer
		s.Report(err)
	}

	if len(families) > 0 {
		s.Note("column families: " + session.JoinFirst(families, int64(len(families))) + `; ".set cf NAME" selects one`)
	}
	s.NoteRemnants(s.Remnants(ctx))
}

// mayBeCreated reports whether a write could create a database at a path that has none.
func mayBeCreated(path string) bool { return !dbpath.IsOccupied(path) && !session.StartsAtHome(path) }

// familiesToGreet returns the named column families, or nil if they cannot be read quickly. On a server, each takes a round trip.
func familiesToGreet(ctx context.Context, tx engine.Tx) []string {
	ctx, stop := context.WithTimeout(ctx, 500*time.Millisecond)
	defer stop()
	families, _ := query.Families(tx.WithContext(ctx))
	return families
}
