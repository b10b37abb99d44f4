package shell

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"kvsh/cmd/internal/cmdline"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/process/child"
	"kvsh/cmd/internal/session"
	"kvsh/format/words"

	"github.com/spf13/cobra"
)

// The checks in this file refuse typed text that is valid, but would probably not do what the user
// meant. The first two examine a whole input before any of it runs, and the others one command:
//
//	check               example                      what would happen without it
//	acceptSemicolons    set dsn host=db;user=ada     half of the value is stored
//	acceptLineBreaks    --where on a line by itself  the del above it runs without a condition
//	checkRedirect       list --where age > 30        the output goes to a file named 30
//	checkSetAfterPipe   get a | cat; set b 1         sh runs the set, and nothing is stored
//	checkNeedsSh        $ date | kvsh set -i now     the prompt looks for a command named date

// acceptSemicolons reports whether a typed input may run. It prints an error if a semicolon has cut
// a word or a value, as in set dsn Server=db;Database=shop. It does not show the rest, which may
// hold a password.
func (r *Runner) acceptSemicolons(s *session.Session, source string, commands []words.Command) bool {
	i := r.indexOfRest(s, source, commands)
	if i < 0 {
		return true
	}

	err := exit.Usagef("';' is not followed by a command; nothing was run")
	if strings.Contains(source, "\n") {
		before := source[:commands[i].Words[0].Start]
		err = exit.Usagef("line %d: %v", strings.Count(before, "\n")+1, err)
	}
	s.Report(err.WithHint(r.nearCommand(s, commands[i]) + "if it is data, put the value in single quotes"))
	return false
}

// indexOfRest returns the index of the first of the commands that is probably the rest of a word or
// of a value before a semicolon, or -1.
func (r *Runner) indexOfRest(s *session.Session, source string, commands []words.Command) int {
	for i, c := range commands {
		mayContinueValue := i > 0 && followsBareValue(source, commands[i-1], c)
		if r.isRestOfWord(s, source, c) || (mayContinueValue && r.isUnknownAtPrompt(s, c)) {
			return i
		}
	}
	return -1
}

// followsBareValue reports whether c is on the same line as the previous command, which stores a
// value and ends in a word without quotes.
func followsBareValue(source string, previous, c words.Command) bool {
	last := previous.Words[len(previous.Words)-1]
	isOnSameLine := !strings.Contains(source[last.End:c.Words[0].Start], "\n")
	isEdit := previous.Words[0].Text == "edit" && slices.ContainsFunc(previous.Texts(nil), cmdline.StoresValues)
	isBare := source[last.Start:last.End] == last.Text
	return isOnSameLine && isBare && (isEdit || cmdline.StoresValues(previous.Words[0].Text))
}

// nearCommand returns the start of a hint that names the command which the first word of c
// resembles, or "" if there is none.
func (r *Runner) nearCommand(s *session.Session, c words.Command) string {
	if meant := cmdline.GuessCommand(r.Tree(s, nil), c.Words[0].Text); meant != "" {
		return "the nearest command is " + quote.Word(meant) + "; "
	}
	return ""
}

// isRestOfWord reports whether c is not a command, and only semicolons separate it from the
// unquoted word before it.
func (r *Runner) isRestOfWord(s *session.Session, source string, c words.Command) bool {
	return isJoinedBySemicolon(source, c.Words[0]) && r.isUnknownAtPrompt(s, c)
}

// isUnknownAtPrompt reports whether the first word of c means nothing at the prompt.
func (r *Runner) isUnknownAtPrompt(s *session.Session, c words.Command) bool {
	if c.Redirect == words.ToSh || c.IsFromSh() {
		return false
	}

	word := r.translatedWords(s, c)[0]
	isPromptWord := word == ClearWord || slices.Contains(ExitWords, word) || cmdline.RunsRespelled(word)
	return !isPromptWord && !startsWithCommand(word) && !cmdline.LooksLikeFlag(word)
}

// isJoinedBySemicolon reports whether only semicolons separate w from an unquoted word before it,
// as in a;b. If w has the form NAME=VALUE, spaces may follow the semicolons, as in text/html;
// charset=utf-8.
func isJoinedBySemicolon(source string, w words.Word) bool {
	before := source[:w.Start]
	if strings.Contains(w.Text, "=") {
		before = strings.TrimRight(before, " ")
	}
	return strings.HasSuffix(before, ";") && endsInUnquotedWord(strings.TrimRight(before, ";"))
}

func endsInUnquotedWord(text string) bool {
	const spacesAndQuotes = " \t\r\n'\""
	return text != "" && !strings.ContainsAny(text[len(text)-1:], spacesAndQuotes)
}

// startsWithCommand reports whether the first word of a line is a command, a dot command or kvsh,
// ignoring case.
func startsWithCommand(line string) bool {
	word, _, _ := strings.Cut(strings.ToLower(strings.TrimSpace(line)), " ")
	return word == "kvsh" || cmdline.IsCommand(word) || findDotCommand(word) != nil
}

// acceptLineBreaks reports whether a typed input may run. It prints an error if a line has flags
// but no command, because the command before it would run without them, as a del would without its
// --where.
func (r *Runner) acceptLineBreaks(s *session.Session, source string, commands []words.Command) bool {
	var previous words.Command
	for _, c := range commands {
		first := c.Words[0]
		if first.Text == "--" {
			continue // This is a comment of SQL, which may stand between a command and its flags.
		}

		if len(previous.Words) > 0 && startsLine(source, first) && r.continuesCommand(s, previous, c) {
			number := strings.Count(source[:first.Start], "\n") + 1
			s.Report(exit.Usagef("line %d has flags but no command; nothing was run", number).
				WithHint("a command cannot continue on the next line, so join the lines"))
			return false
		}
		previous = c
	}
	return true
}

// startsLine reports whether only indentation comes before w on its line.
func startsLine(source string, w words.Word) bool {
	return strings.HasSuffix(strings.TrimRight(source[:w.Start], " \t"), "\n")
}

// continuesCommand reports whether c has only further flags and operands for the previous command.
func (r *Runner) continuesCommand(s *session.Session, previous, c words.Command) bool {
	if !cmdline.LooksLikeFlag(c.Words[0].Text) {
		return false
	}
	before, rest := r.translatedWords(s, previous), c.Texts(nil)
	root := r.Tree(s, before)
	before = cmdline.FlagsFirst(root, before)
	start := cmdline.Parse(root, before)

	// The previous command knows which of its flags take a value, so --prefix log names no command.
	line := cmdline.Parse(start.Command, rest)
	isCommand := func(word string) bool { return startsWithCommand(word) || cmdline.RunsRespelled(word) }
	if line.Command != start.Command || slices.ContainsFunc(line.Operands, isCommand) {
		return false
	}

	// A lone --help is a valid line. Refuse it only if the previous command would write, because
	// the user may have meant to ask about that command instead of running it. Commands that store
	// a value are exempt: a user who has typed the value means to store it.
	if hasFlag(&line, rest, "help") {
		isOn := func(flag string) bool { return isSwitchedOn(&start, before, flag) }
		writes := start.Spec().WritesWith(len(start.Operands), isOn) && !isOn("dry-run")
		return writes && start.Spec().Operand(1).Kind != cmdline.Value
	}
	return true
}

// checkRedirect returns an error if the > or | of a command is probably part of a value or a
// comparison.
func (r *Runner) checkRedirect(s *session.Session, t typedLine) error {
	if t.command.Redirect == words.ToOutput {
		return nil
	}
	redirect := redirectionOf(t.command)

	parsed := cmdline.Parse(r.Tree(s, t.args), t.args)
	name := exit.CommandName(parsed.Command)
	operands := len(parsed.Operands)
	if IsDotCommand(t.args) {
		name = t.args[0]
		operands = len(t.args) - 1
	}

	// In list --where age > 30, the user did not mean a file called 30.
	endsInCondition := parsed.Values["where"] == t.args[len(t.args)-1]
	if endsInCondition && redirect.looksLikeComparison() {
		return exit.Usagef("%s: %s %s would write to a file", name, redirect.operator, redirect.target).
			WithHint("a comparison needs quotes", redirect.joinedToLast(t.args)...)
	}

	// These flags make a command print even if it is otherwise silent.
	if printsData(parsed.Spec(), name, operands) || hasFlag(&parsed, t.args, "old", "rev", "help") {
		return nil
	}

	err := exit.Usagef("%s prints no data for %s to redirect; nothing was done", name, redirect.operator)
	endsInValue := operands > 0 && parsed.Spec().Operand(operands-1).Kind == cmdline.Value
	if endsInValue {
		return err.WithHint("if it is part of the value, use quotes", redirect.joinedToLast(t.args)...)
	}
	return err
}

// A redirection is the end of a command as the user sees it, such as ">" and "out.txt".
type redirection struct {
	operator, target string
}

// redirectionOf returns the redirection of a command whose output goes to a pipe or a file.
func redirectionOf(c words.Command) redirection {
	switch c.Redirect {
	case words.ToPipe:
		return redirection{"|", c.Target}
	case words.AddFile:
		return redirection{">>", c.Target}
	}

	// The grammar takes >=30 for a redirection to the file "=30".
	if bound, ok := strings.CutPrefix(c.Target, "="); ok {
		return redirection{">=", bound}
	}
	return redirection{">", c.Target}
}

func (r redirection) looksLikeComparison() bool {
	_, err := strconv.ParseFloat(r.target, 64)
	isNumber := err == nil
	return r.operator == ">=" || (r.operator == ">" && isNumber)
}

// joinedToLast returns a copy of args whose last word includes the redirection, as if both had been
// quoted together.
func (r redirection) joinedToLast(args []string) []string {
	joined := slices.Clone(args)
	joined[len(joined)-1] += " " + r.operator + " " + r.target
	return joined
}

// printsData reports whether a command with the given number of operands can print data without
// being asked to by a flag. name is only needed for dot commands, which have no Spec.
func printsData(spec *cmdline.Spec, name string, operands int) bool {
	switch {
	case spec.Output == cmdline.PrintsNothing, name == ".open", name == ".quit":
		return false
	case spec.Output == cmdline.PrintsOrSets, name == ".set":
		return operands < 2
	}
	return true
}

// hasFlag reports whether one of the named flags is among the words of a parsed line.
func hasFlag(l *cmdline.Line, line []string, names ...string) bool {
	for i, word := range line {
		f := cmdline.FindFlag(l.Command, word)
		if l.Roles[i] == cmdline.AsFlag && f != nil && slices.Contains(names, f.Name) {
			return true
		}
	}
	return false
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

// checkSetAfterPipe returns an error if the text after a | has a set of a key, as in
// get a | cat; set b 1. All of that text goes to sh, whose own set would succeed and store nothing.
func checkSetAfterPipe(text string) error {
	// Text that the prompt cannot split was not written for the prompt.
	commands, _ := words.Split(nil, text, words.ShellGrammar)
	for _, c := range commands {
		// The set of sh is usually followed by an option, as in set -e.
		line := c.Texts(nil)
		setsKey := line[0] == "set" && len(line) > 1 && !strings.HasPrefix(line[1], "-")
		if setsKey {
			return exit.Usagef(`"set" after | would be run by sh; nothing was done`).
				WithHint("put it on a line of its own")
		}

		if c.Redirect == words.ToPipe {
			if err := checkSetAfterPipe(c.Target); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkNeedsSh returns an error for a command that was written for sh and that only sh can run,
// because it starts with another program or passes kvsh a flag for scripts.
func (r *Runner) checkNeedsSh(s *session.Session, t typedLine) error {
	if t.command.IsFromSh() {
		flag := scriptFlag(r.Tree(s, t.args), t.args)
		if flag == "" {
			return nil
		}
		return exit.Usagef("%s does not work at this prompt; nothing was run", quote.Bare(flag)).
			WithHint(runInShHint("kvsh"))
	}

	program, ok := t.likelyProgram()
	if !ok || !child.IsProgram(program) {
		return nil
	}
	return exit.Usagef("%s is a program for sh; nothing was run", quote.Word(program)).WithHint(runInShHint(program))
}

// likelyProgram returns the name of the program if the line looks like a line of sh: it was pasted
// with a "$" prompt, or it redirects the output of something that is no command of kvsh.
func (t typedLine) likelyProgram() (name string, ok bool) {
	first := t.args[0]
	if first == "$" && len(t.args) > 1 {
		return t.args[1], true
	}
	return first, t.command.Redirect != words.ToOutput && !cmdline.IsCommand(first)
}

func runInShHint(program string) string {
	return `to run the line in sh, start it with "!` + program + `"`
}

// scriptFlag returns the first flag before the command that only the kvsh process accepts, such as
// -c, or "".
func scriptFlag(root *cobra.Command, line []string) string {
	process := &cobra.Command{}
	new(session.Settings).BindTopLevel(process)
	for _, word := range line[:cmdline.FirstWord(root, line)] {
		if cmdline.FindFlag(process, word) != nil {
			return word
		}
	}
	return ""
}
