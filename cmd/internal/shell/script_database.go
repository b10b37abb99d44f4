package shell

import (
	"slices"
	"strings"
	"unicode"

	"kvsh/cmd/internal/cmdline"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/session"
	"kvsh/format/words"
)

// With --keep-going, a script continues after a failed line. That is dangerous if the line was
// meant to change where or how the later lines write. guardLaterLines keeps such writes from
// happening:
//
//	failed line    consequence
//	.set cf NAME   writes are refused, unless they have --cf
//	begin          writes outside a transaction are refused, until commit or rollback
//	begin -d DB    the script ends
//	.open DB       the session has no database, or the script ends; see leaveDatabase
//
// The failed line may be malformed, so the functions here recognize these commands loosely, without
// parsing their flags.

// guardLaterLines is called when commands have failed with err under --keep-going. It returns the
// error to report.
func guardLaterLines(s *session.Session, commands [][]string, err error) error {
	if slices.ContainsFunc(commands, isSetFamily) {
		s.Settings.IsFamilyStale = true
	}
	if !s.DB.InTx() {
		s.DB.HasFailedBegin = leavesTxOpen(commands, s.DB.HasFailedBegin)
	}

	switch {
	case slices.ContainsFunc(commands, isBeginWithDatabase):
		return &exit.Error{Err: err, EndsScript: true}
	case slices.ContainsFunc(commands, isOpenCommand):
		return leaveDatabase(s, err)
	}
	return err
}

// failedCommands returns the words of c as a list of one command. If the whole line of c was
// skipped, as after a syntax error, it splits that text into commands roughly, treating quotes as
// spaces. Each returned command has at least one word.
func failedCommands(c words.ScriptCommand, isLineSkipped bool) (commands [][]string) {
	if !isLineSkipped {
		return [][]string{c.Texts(nil)}
	}

	endsCommand := func(r rune) bool { return r == ';' || r == '\n' || r == '\r' }
	endsWord := func(r rune) bool { return unicode.IsSpace(r) || r == '"' || r == '\'' }
	for command := range strings.FieldsFuncSeq(c.Source(), endsCommand) {
		if line := strings.FieldsFunc(command, endsWord); len(line) > 0 {
			commands = append(commands, line)
		}
	}
	return commands
}

func isOpenCommand(line []string) bool { return line[0] == ".open" }

// isSetFamily reports whether a line is .set cf, or a misspelling such as .set cf=NAME.
func isSetFamily(line []string) bool {
	return len(line) > 1 && line[0] == ".set" && strings.HasPrefix(strings.ToLower(line[1]), "cf")
}

// leavesTxOpen reports whether a transaction would be open after the commands, given whether one is
// open before them.
func leavesTxOpen(commands [][]string, isOpen bool) bool {
	for i, line := range commands {
		switch strings.ToLower(commandWord(line)) {
		case "begin":
			// The rest of a badly quoted value can look like a command, as in "wait; begin today".
			mayBeText := i > 0 || line[0] == "Begin"
			isProse := mayBeText && hasOtherWords(line)
			isOpen = isOpen || !isProse
		case "commit", "rollback":
			// A line such as "rollback to x" is not meant to end the transaction.
			isOpen = isOpen && hasOtherWords(line)
		}
	}
	return isOpen
}

// hasOtherWords reports whether begin, commit or rollback is followed by a word that is neither a
// flag nor a keyword of SQL.
func hasOtherWords(line []string) bool {
	if len(line) == 1 || strings.HasPrefix(line[0], "-") || strings.HasPrefix(line[1], "-") {
		return false
	}
	return !slices.Contains([]string{"transaction", "work", "deferred", "immediate", "exclusive"}, strings.ToLower(line[1]))
}

// isBeginWithDatabase reports whether a line has the command begin and the flag -d, however wrong
// the rest of it is. Such a line can fail before begin gets to run.
func isBeginWithDatabase(line []string) bool {
	return strings.EqualFold(commandWord(line), "begin") && slices.ContainsFunc(line, isDatabaseFlag)
}

// commandWord returns the first word of a line. If that is a flag, it returns the first word that
// names a command instead.
func commandWord(line []string) string {
	if strings.HasPrefix(line[0], "-") {
		if i := slices.IndexFunc(line, cmdline.IsCommand); i >= 0 {
			return line[i]
		}
	}
	return line[0]
}

// isDatabaseFlag reports whether word is --db, or a group of short flags that includes -d.
func isDatabaseFlag(word string) bool {
	if strings.HasPrefix(word, "--") {
		return strings.HasPrefix(word, "--db")
	}
	return strings.HasPrefix(word, "-") && strings.Contains(word, "d")
}

// leaveDatabase keeps the commands after a failed .open from running on the previous database. As
// after a failed \connect in a script of psql, the session has no database until the next .open.
// If a transaction or the prompt still uses the previous database, the script ends instead.
func leaveDatabase(s *session.Session, openErr error) error {
	if s.DB.InTx() || s.Origin == session.FromShell {
		return &exit.Error{Err: openErr, EndsScript: true}
	}
	s.Settings.DB, s.HasLeftDatabase = "", true
	return openErr
}
