package tab

import (
	"context"
	"slices"
	"strings"

	"kvsh/cmd/internal/backups"
	"kvsh/cmd/internal/cmdline"
	"kvsh/cmd/internal/session"
	"kvsh/cmd/internal/shell"
	"kvsh/docs"
	"kvsh/format"
	"kvsh/format/files"
	"kvsh/format/words"
	"kvsh/repl"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Assist adds completion, highlighting and hints to the options of the prompt's editor.
func Assist(s *session.Session, tree cmdline.Tree, o *repl.EditorOptions) {
	root := CompletionRoot(s, tree)
	o.Classify = func(typed []string) []repl.Style { return Classify(root, typed) }
	o.Hint = func(text string) string { return HintAfter(root, text) }
	o.Complete = func(line string) func(context.Context) repl.Completion { return Complete(s, root, line) }
}

// CompletionRoot returns all commands, for Complete, Classify and HintAfter.
func CompletionRoot(s *session.Session, tree cmdline.Tree, more ...func(*cobra.Command)) *cobra.Command {
	root := tree(s, nil, more...)
	root.InitDefaultHelpCmd() // cobra would add help only when it executes a line.
	return root
}

// Complete returns the function that finds the candidates for the last word of a line at the
// prompt, or nil if there is nothing to complete. Complete itself must not run at the same time as
// a command, because it uses the session. The returned function may.
func Complete(s *session.Session, root *cobra.Command, line string) func(context.Context) repl.Completion {
	if file, _, ok := words.FileAt(line); ok {
		return completePath(s, file, "")
	}
	before, word, _, ok := words.At(line)
	if !ok {
		return nil
	}

	before = shell.Translate(root, before)
	if shell.IsDotCommand(before) {
		return completeDot(s, before, word)
	}
	if len(before) == 1 && cmdline.RespellsKeyCommand(before[0]) {
		// This is a command of another program, such as Redis's hget, and a key comes next.
		before = []string{"get"}
	}
	find, _ := completeWord(s, root, before, word)
	return find
}

// completeWord returns the lookup for word, which follows the words in before, or nil if there is
// nothing to offer. It also returns the kind of the word, so that bash, zsh and fish can be told to
// complete a path themselves.
func completeWord(s *session.Session, root *cobra.Command, before []string, word string) (lookup, cmdline.Kind) {
	l := cmdline.Parse(root, before)
	// Honor the line's --db, except at the prompt, whose session must stay on its own database.
	if db := l.Values["db"]; db != "" && s.Origin != session.FromShell {
		s.Settings.DB = db
	}

	switch {
	case l.Command == root && len(l.Operands) > 0:
		return nil, cmdline.Word // an unknown command
	case l.Flag != nil: // The word is the value of that flag.
		return completeFlag(s, &l, l.Flag, word)
	case l.Spec().Literals == cmdline.SecondIsValue && len(l.Operands) == 1 && word == "" && s.Origin == session.FromShell:
		// Tab after "set KEY " offers the current value for editing.
		return completeValue(s, &l, slices.Contains(before, "--append")), cmdline.Word
	case strings.HasPrefix(word, "-") && !l.Ended: // l.Ended means that -- has ended the flags.
		if name, value, ok := strings.Cut(word, "="); ok {
			f := cmdline.FindFlag(l.Command, name)
			if f == nil {
				return nil, cmdline.Word
			}
			find, k := completeFlag(s, &l, f, value)
			return prepend(name+"=", find), k
		}
		return fixed(word, flagCandidates(l.Command)), cmdline.Word
	case l.Command == root:
		all := children(root)
		if s.Origin == session.FromShell {
			for _, d := range shell.DotCommands() {
				all = append(all, repl.Candidate{Text: d.Name(), Note: d.Short})
			}
			all = append(all, plainCandidates(shell.ExitWords...)...)
			all = append(all, repl.Candidate{Text: shell.ClearWord, Note: "Clear the screen"})
		}
		return fixed(word, all), cmdline.Word
	}
	return completeOperand(s, root, &l, word)
}

// completeOperand is completeWord for a subcommand, an operand, or a word of the program after --.
func completeOperand(s *session.Session, root *cobra.Command, l *cmdline.Line, word string) (lookup, cmdline.Kind) {
	c, n := l.Command, len(l.Operands)
	if c.HasAvailableSubCommands() {
		if n > 0 {
			return nil, cmdline.Word
		}
		return fixed(word, children(c)), cmdline.Word
	}

	// The word right after -- names a program in PATH, unless it has a slash. The program's
	// arguments are completed as paths.
	if l.Ended && l.Spec().Program != cmdline.NoProgram {
		if l.Roles[len(l.Roles)-1] == cmdline.AsEnd && !strings.Contains(word, "/") {
			return completePrograms(s.Getenv("PATH"), word), cmdline.Word
		}
		return completePath(s, word, ""), cmdline.Path
	}

	operand := l.Spec().Operand(n)
	if operand.Choices != nil {
		return fixed(word, plainCandidates(operand.Choices...)), cmdline.Word
	}
	return completeKind(s, root, l, operand.Kind, word), operand.Kind
}

// completeFlag is completeWord for the value of the flag f.
func completeFlag(s *session.Session, l *cmdline.Line, f *pflag.Flag, word string) (lookup, cmdline.Kind) {
	flag := l.Spec().Flag(f)
	if flag.Choices != nil {
		return fixed(word, plainCandidates(flag.Choices...)), cmdline.Word
	}
	return completeKind(s, nil, l, flag.Kind, word), flag.Kind
}

// completeKind returns the lookup for a word of kind k, or nil. root is needed only for
// cmdline.Subject.
func completeKind(s *session.Session, root *cobra.Command, l *cmdline.Line, k cmdline.Kind, word string) lookup {
	switch k {
	case cmdline.Key, cmdline.Prefix:
		return completeKeys(s, l, word, false)
	case cmdline.PastKey:
		return completeKeys(s, l, word, true)
	case cmdline.KeyOrGlob:
		if hasSelection(l) {
			return completePattern(s, l, word)
		}
		return completeKeys(s, l, word, false)
	case cmdline.Pattern:
		return completePattern(s, l, word)
	case cmdline.PatternOrField:
		return completePatternOrField(s, l, word)
	case cmdline.SortFields:
		return completeSortField(s, l, word)
	case cmdline.SettingValue:
		return fixed(word, plainCandidates(settingValues[l.Operands[0]]...))
	case cmdline.Path:
		return completePath(s, word, "")
	case cmdline.Snapshot:
		return completePath(s, word, backups.Suffix, backups.EncryptedSuffix)
	case cmdline.Field, cmdline.Test:
		return completeFields(s, l, word, k == cmdline.Test)
	case cmdline.Family:
		return completeFamilies(s, word)
	case cmdline.Revision:
		return completeRevisions(s, word)
	case cmdline.RevisionOrKey:
		if strings.Contains(word, "..") || strings.Trim(word, "0123456789") == "" {
			return completeRevisions(s, word)
		}
		return completeKeys(s, l, word, true)
	case cmdline.State:
		return either(completeRevisions(s, word), completePath(s, word, backups.Suffix, backups.EncryptedSuffix))
	case cmdline.Setting:
		return completeSettings(s, word)
	case cmdline.Mode:
		return fixed(word, plainCandidates(format.ModeNames()...))
	case cmdline.Format:
		return fixed(word, plainCandidates(files.FormatNames()...))
	case cmdline.Subject:
		return fixed(word, helpSubjects(root))
	}
	return nil
}

// helpSubjects returns the commands, help topics and guides. A name that they share, such as shell, appears once.
func helpSubjects(root *cobra.Command) []repl.Candidate {
	all := children(root)
	for _, topic := range slices.Concat(docs.Topics(), docs.Guides()) {
		if !slices.ContainsFunc(all, func(c repl.Candidate) bool { return c.Text == topic.Name }) {
			all = append(all, repl.Candidate{Text: topic.Name, Note: topic.Summary})
		}
	}
	return all
}

// completeDot returns the lookup for an operand of a dot command, or nil. before begins with that
// command.
func completeDot(s *session.Session, before []string, word string) lookup {
	switch {
	case len(before) == 1 && (before[0] == ".open" || before[0] == ".read"):
		return completePath(s, word, "")
	case before[0] != ".set":
		return nil
	case len(before) == 1:
		var all []repl.Candidate
		for _, set := range session.ShellSettings() {
			all = append(all, repl.Candidate{Text: set.Name, Note: set.About})
		}
		return fixed(word, all)
	case len(before) == 2 && before[1] == "cf":
		return completeFamilies(s, word)
	}
	if set := session.FindShellSetting(before[1]); set != nil && len(before) == 2 {
		return fixed(word, plainCandidates(set.Words...))
	}
	return nil
}

// children returns the subcommands of c that are not hidden, sorted by name.
func children(c *cobra.Command) []repl.Candidate {
	var all []repl.Candidate
	for _, child := range c.Commands() {
		if child.IsAvailableCommand() || child.Name() == "help" {
			all = append(all, repl.Candidate{Text: child.Name(), Note: child.Short})
		}
	}
	slices.SortFunc(all, func(a, b repl.Candidate) int { return strings.Compare(a.Text, b.Text) })
	return all
}

// flagCandidates returns the flags of a command: its own first, then the global flags.
func flagCandidates(c *cobra.Command) []repl.Candidate {
	var all []repl.Candidate
	add := func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		_, usage := pflag.UnquoteUsage(f)
		all = append(all, repl.Candidate{Text: "--" + f.Name, Note: usage})
	}
	c.NonInheritedFlags().VisitAll(add)
	c.InheritedFlags().VisitAll(add)
	return all
}
