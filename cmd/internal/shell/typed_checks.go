package shell

import (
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

// The checks in this file refuse a typed line that is valid, but would probably not do what the
// user meant: a ; > or | that belongs to a value, a line break before the flags of a command, or a
// command that is meant for sh.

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
		writes := start.Spec().Writes && !onlyPrints(&start, before) && !isSwitchedOn(&start, before, "dry-run")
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

// checkPipe examines program, the text after a |, all of which goes to sh. It returns an error if a
// command in it seems to be meant for this prompt, and would silently do something else in sh. That
// is a set of a key, or a kvsh that names no database while this session has a transaction or a
// column family, which that kvsh would ignore.
func checkPipe(s *session.Session, program string) error {
	hasState := s.DB.InTx() || s.Settings.Family != ""
	for _, line := range shCommands(program) {
		// The set of sh is usually followed by an option, as in set -e.
		setsKey := line[0] == "set" && len(line) > 1 && !strings.HasPrefix(line[1], "-")
		if setsKey {
			return exit.Usagef(`"set" after | would be run by sh; nothing was done`).
				WithHint("put it on a line of its own")
		}

		if hasState && runsKvshWithoutDatabase(line) {
			const text = "kvsh after | would ignore this shell's transaction and column family; nothing was done"
			return exit.Usagef(text).WithHint("to run it anyway, name its database after kvsh")
		}
	}
	return nil
}

// runsKvshWithoutDatabase reports whether a command of sh has the word kvsh, and no database after
// it.
func runsKvshWithoutDatabase(line []string) bool {
	at := slices.Index(line, "kvsh")
	return at >= 0 && !namesDatabase(line[at+1:])
}

// namesDatabase reports whether the arguments of kvsh start with a database.
func namesDatabase(args []string) bool {
	if len(args) == 0 {
		return false
	}
	isDBFlag := strings.HasPrefix(args[0], "-d") || strings.HasPrefix(args[0], "--db")
	return session.NamesDatabase(args[0]) || isDBFlag
}

// shCommands returns the words of the commands in a line of sh, as far as kvsh's own grammar can
// tell.
func shCommands(text string) [][]string {
	commands, err := words.Split(nil, text, words.ShellGrammar)
	if err != nil {
		return [][]string{append([]string{"sh"}, strings.Fields(text)...)}
	}

	var lines [][]string
	for _, c := range commands {
		lines = append(lines, c.Texts(nil))
		if c.Redirect == words.ToPipe {
			lines = append(lines, shCommands(c.Target)...)
		}
	}
	return lines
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
