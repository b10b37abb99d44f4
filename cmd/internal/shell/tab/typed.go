package tab

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	"kvsh/cmd/internal/cmdline"
	"kvsh/cmd/internal/shell"
	"kvsh/format/words"
	"kvsh/repl"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// The line editor calls Classify and HintAfter while the user types. Classify gives the colors of
// the words, and HintAfter the placeholder for what is still to be typed, such as KEY after "get ".
// Neither reads the database.

// Classify returns the style of each word of a command. The command may be in the spelling of
// another program; see Translate.
func Classify(root *cobra.Command, typed []string) []repl.Style {
	line := shell.Translate(root, typed)
	ofLine := classify(root, line)

	// A translation replaces the first words, so the two lines are matched from their ends. A word
	// that was replaced is shown as a valid command.
	styles := make([]repl.Style, len(typed))
	for i, word := range typed {
		j := i + len(line) - len(typed)
		styles[i] = repl.CommandOK
		if j >= 0 && line[j] == word {
			styles[i] = ofLine[j]
		}
	}
	return styles
}

// classify is Classify for a command in kvsh's own spelling.
func classify(root *cobra.Command, typed []string) []repl.Style {
	ofPrompt := slices.Concat(shell.DotCommandNames(), shell.ExitWords, []string{shell.ClearWord, "!"}) // commands that cobra does not know
	styles := make([]repl.Style, len(typed))
	l := cmdline.Parse(root, typed)

	for i, word := range typed {
		_, notNumber := strconv.ParseFloat(word, 64)
		switch {
		case l.Roles[i] == cmdline.AsCommand, i == 0 && slices.Contains(ofPrompt, word):
			styles[i] = repl.CommandOK
		case i == 0 && cmdline.RunsRespelled(word):
			// The prompt runs this command of another program, but root does not know its operands.
			styles[i] = repl.CommandOK
			return styles
		case l.Command == root && l.Roles[i] == cmdline.AsOperand && word == l.Operands[0] && !shell.IsDotCommand(typed):
			// The word stands where the command belongs, and names none.
			styles[i] = repl.Unknown
			return styles
		case l.Roles[i] == cmdline.AsFlag && cmdline.FindFlag(l.Command, word) != nil:
			styles[i] = repl.Flag
		case notNumber == nil:
			styles[i] = repl.Number
		case i == 0:
			styles[i] = repl.Unknown // a dot-command that does not exist
		}
	}
	return styles
}

// HintAfter returns the placeholder to show after the text typed so far, or "". That is normally
// the operands that the last command still lacks, as its help names them. It can also be the value
// of a flag, the choice of subcommands, or a reminder that a quote is open.
func HintAfter(root *cobra.Command, text string) string {
	var syntax *words.SyntaxError
	if strings.HasSuffix(text, "\n") {
		if _, err := words.Split(nil, text, words.ShellGrammar); errors.As(err, &syntax) && syntax.Open {
			return "the quote is still open; Ctrl-C cancels"
		}
	}

	typed, word, _, ok := words.At(text)
	if !ok {
		return ""
	}
	if word != "" {
		typed = append(typed, word)
	}
	typed = shell.Translate(root, typed)

	l := cmdline.Parse(root, typed)
	switch {
	case len(typed) == 1 && shell.IsDotCommand(typed):
		for _, d := range shell.DotCommands() {
			if d.Name() == typed[0] {
				return strings.TrimSpace(strings.TrimPrefix(d.Usage, typed[0]))
			}
		}
		return ""
	case l.Flag != nil:
		name, _ := pflag.UnquoteUsage(l.Flag)
		return name
	case l.Command == root, l.Command.HasAvailableSubCommands() && len(l.Operands) > 0:
		return ""
	case l.Command.HasAvailableSubCommands():
		return strings.Join(cmdline.ChildNames(l.Command), "|")
	}
	return l.Spec().Usage(len(l.Operands))
}
