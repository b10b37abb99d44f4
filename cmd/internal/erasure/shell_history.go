package erasure

import (
	"slices"
	"strings"

	"kvsh/cmd/internal/cmdline"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/session"
	"kvsh/format"
	"kvsh/format/words"
	"kvsh/repl"
)

// EraseCommands removes the commands that try to set one of the keys from the history of the
// interactive shell.
func EraseCommands(s *session.Session, keys []string) {
	unstored := erasedSecrets{keys: keys}
	unstored.eraseFromHistory(s)
}

// These constants limit the search for erased values in the shell's history. A short value could
// occur in an unrelated command by chance, so it has to match a whole word, or is not searched for.
const (
	minSecretWord = 4 // the fewest bytes of a value that is matched as a whole word
	minSecretText = 8 // the fewest bytes of a value that is matched anywhere in a command

	maxSecretSize = 64 << 10 // a longer value does not fit into the history file
	maxSecrets    = 1000     // how many values are looked for
)

// erasedSecrets are the keys whose values are erased, and some of these values.
type erasedSecrets struct {
	keys   []string
	values []string
}

// add keeps a copy of a value, if it is within the limits above.
func (x *erasedSecrets) add(value []byte) {
	if len(value) >= minSecretWord && len(value) <= maxSecretSize && len(x.values) < maxSecrets {
		x.values = append(x.values, string(value))
	}
}

// eraseFromHistory removes the commands that reveal a secret from the history of the interactive
// shell.
func (x *erasedSecrets) eraseFromHistory(s *session.Session) {
	// Under try, the real database still has the values.
	if s.TriedCopy() != "" {
		return
	}

	// Most commands are tested repeatedly: they are in two history files, and twice in memory.
	unwanted := memoize(x.revealedBy)
	if s.Recall != nil {
		s.Recall.DropCommands(unwanted)
	}

	file := s.HistoryFile()
	if file == "" {
		return
	}

	// If EraseHistory removes any command, it makes the running shells reload their history.
	n, err := repl.EraseHistory(file, unwanted)
	shellsReload := n > 0
	if n > 0 {
		s.Note("removed " + format.Plural(int64(n), "command") + " from the history of the kvsh shell")
	} else if slices.ContainsFunc(x.values, quote.HasPassword) {
		// Another shell may have a command with the password in its memory. If no shell has run,
		// there is no directory to write to.
		shellsReload = repl.ReloadHistory(file) == nil
	}
	if shellsReload && s.Recall != nil {
		// This shell is already up to date. A reload would drop its commands with other passwords,
		// which are kept only in memory.
		s.Recall.SkipReload()
	}

	// The database no longer has the values, so the command has not failed. Report prints the
	// error even with -q.
	if err != nil {
		s.Report(&exit.Error{Err: err, Hint: notice.Hint("the values may still be in " + format.Safe(file))})
	}
}

// memoize returns a function that calls match only once for each line.
func memoize(match func(line string) bool) func(line string) bool {
	results := map[string]bool{}
	return func(line string) bool {
		if _, ok := results[line]; !ok {
			results[line] = match(line)
		}
		return results[line]
	}
}

// revealedBy reports whether a line contains one of the values, or tries to set one of the keys. A
// failed attempt may hold a variant of the value that the database never saw.
func (x *erasedSecrets) revealedBy(line string) bool {
	// Collect the words of the line both as typed and as the shell parses them. The former still
	// work if the line has a syntax error.
	typed := strings.Fields(line)
	commands, _ := words.Split(nil, line, words.ShellGrammar)
	for _, c := range commands {
		typed = c.Texts(typed)
	}

	sets := slices.ContainsFunc(typed, cmdline.StoresValues)
	if sets && slices.ContainsFunc(x.keys, func(key string) bool { return slices.Contains(typed, key) }) {
		return true
	}

	text := line + "\n" + strings.Join(typed, "\n")
	return slices.ContainsFunc(x.values, func(value string) bool {
		return slices.Contains(typed, value) || (len(value) >= minSecretText && strings.Contains(text, value))
	})
}
