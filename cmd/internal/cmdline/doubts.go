package cmdline

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"kvsh/cmd/internal/notice"
	"kvsh/cmd/internal/quote"
	"kvsh/cmd/internal/session"
	"kvsh/format"
	"kvsh/repl/words"
)

// A line can be valid and still not be read as the user meant, often because a shell variable was
// empty. This file detects such lines and raises a doubt: a notice that strict mode turns into a
// refusal of the command (see notice.Notice.IsDoubt). Outside strict mode, the command runs.
//
//	line                          how it is read              detected by
//	mset a --json                 --json is the value of a    DoubtFlagsAsData
//	mset host=db port=80          the key is host=db          DoubtAssignments
//	set -M $empty --dry-run k v   --dry-run is the message    DoubtSwallowedFlags
//	list --prefix a --prefix b    only --prefix b applies     WarnOfRepeatedFlags

// DoubtOperand raises n as a doubt about an operand of set or mset. n is printed only after the
// write has succeeded.
//
// n is an ordinary notice instead of a doubt if the line shows that the operand is intended: the
// line has --, or the value of a set is quoted in a script or at the prompt. The scripts that
// export and diff write quote every value, so they run in strict mode whatever the data is.
func DoubtOperand(s *session.Session, c *cobra.Command, n notice.Notice) {
	isQuotedValue := func(w words.Word) bool { return w.Quoted && w.Text == c.Flags().Arg(1) }
	isQuoted := SpecOf(c).Literals == SecondIsValue && slices.ContainsFunc(s.Written, isQuotedValue)
	s.TellAfterWrite(n.DoubtIf(c.ArgsLenAtDash() < 0 && !isQuoted), notice.SilentHint("if that is meant, put -- before the key"))
}

// DoubtFlagsAsData raises a doubt for each VALUE among the operands that spells a flag of the
// command, and for each KEY that looks like a misspelled flag. After --, nothing is a mistake.
func DoubtFlagsAsData(s *session.Session, c *cobra.Command, operands []string) {
	for i := 1; i < len(operands) && c.ArgsLenAtDash() < 0; i += 2 {
		key, value := operands[i-1], operands[i]
		if strings.HasPrefix(key, "--") && LooksLikeFlag(key) {
			text := fmt.Sprintf("%s has no flag %s, so that is now a key", c.Name(), quote.Word(key))
			DoubtOperand(s, c, notice.Warning(text))
		}
		if SpellsFlag(c, value) {
			text := fmt.Sprintf("the value of %s is the text %s; to use the flag, put it before the key", quote.Word(key), quote.Word(value))
			DoubtOperand(s, c, notice.Warning(text))
		}
	}
}

// DoubtAssignments raises a doubt about a line such as "mset host=db port=80", whose first two
// operands look like assignments. Outside strict mode, it is printed only for a line typed at the
// prompt. Its text repeats no operand, because any of them may hold a password.
func DoubtAssignments(s *session.Session, c *cobra.Command, pairs []string) {
	if !s.IsTyped() && !s.Settings.Strict {
		return
	}
	if len(pairs) < 2 || !isAssignment(pairs[0]) || !isAssignment(pairs[1]) {
		return
	}

	n := notice.Note("this stores only " + format.Plural(int64(len(pairs)/2), "key") + ": a space separates KEY and VALUE, and = is ordinary text")
	if !s.IsTyped() {
		n.Level = notice.LevelSilent
	}

	// A key with a ? after its first =, such as url=http://host/?id=1, may be meant as it is. It
	// gets the notice, but strict mode does not refuse it.
	if isURL := strings.Contains(pairs[0], "?"); isURL {
		s.TellAfterWrite(n)
		return
	}
	DoubtOperand(s, c, n)
}

// isAssignment reports whether a word has the form NAME=VALUE, with a NAME that needs no quotes.
// Trailing equals signs do not count, because base64 ends in them.
func isAssignment(word string) bool {
	name, _, ok := strings.Cut(strings.TrimRight(word, "="), "=")
	return ok && words.IsBare(name)
}

// DoubtSwallowedFlags raises a doubt for each flag whose value is a separate word that spells
// another flag, as in -M $empty --dry-run. It skips a value that is probably intended, as in
// --suffix -n. It reports whether it has raised a doubt.
func DoubtSwallowedFlags(s *session.Session, c *cobra.Command) (found bool) {
	for i, word := range s.Line {
		if i > 0 && strings.HasPrefix(word, "-") && doubtIfSwallowed(s, c, s.Line[:i], word) {
			found = true
		}
	}
	return found
}

// flagsWithDashValues are the flags whose ordinary values can spell a short flag, as in --suffix -n
// and --sort -n.
var flagsWithDashValues = []string{"suffix", "contains", "regex", "sort"}

// doubtIfSwallowed raises the doubt of DoubtSwallowedFlags for one word, and reports whether it has
// done so. before holds the preceding words of the line, and must not be empty.
func doubtIfSwallowed(s *session.Session, c *cobra.Command, before []string, word string) bool {
	if !strings.HasPrefix(before[len(before)-1], "-") || !SpellsFlag(c, word) {
		return false
	}

	// A word with a space is usually a text or a script, as in -c '--cf=x set a 1'. But a command
	// that has lost a flag such as --where='n > 1' would change far more than it should.
	name := FindFlag(c, word).Name
	limitsCommand := name == "where" || slices.Contains(selectingFlags, name)
	if strings.ContainsAny(word, " \t\n") && !limitsCommand {
		return false
	}

	// Check that the previous word really is a flag that awaits its value. It could also be data,
	// or an argument of a program.
	line := Parse(c.Root(), before)
	isPastFlags := len(line.Operands) > 0 && line.Spec().Literals != NoLiterals
	if line.Flag == nil || isPastFlags {
		return false
	}
	if !strings.HasPrefix(word, "--") && slices.Contains(flagsWithDashValues, line.Flag.Name) {
		return false
	}
	if line.Flag.Name == "command" && len(s.Settings.Scripts) == 1 {
		return false // A script that is only a flag fails with its own error, and there is no other script to run.
	}

	text := fmt.Sprintf("%s is taken as the value of --%s, not as a flag; if that is meant, write --%[2]s=%[3]s",
		quote.Word(word), line.Flag.Name, quote.ForSh(word))
	s.Tell(notice.Warning(text).AsDoubt())
	return true
}

// selectingFlags are the flags that choose what a command reads or changes.
var selectingFlags = []string{
	"prefix", "suffix", "contains", "regex", "from", "to", "key", "field", "id",
	"at", "rev", "after", "if-value", "if-rev", "by", "sort", "author", "since", "until",
}

// keyMatchingFlags are the selecting flags that users repeat in the hope of getting the keys of both values, as with grep -e.
var keyMatchingFlags = []string{"prefix", "suffix", "contains", "regex"}

// WarnOfRepeatedFlags makes the selecting flags of c warn when a second value replaces the first,
// because the user may expect both to apply. That is not an error, since scripts rely on the last
// value to override a default.
//
// For the same reason, the warning is usually one that -q hides. It is an alert and a doubt only if
// the command writes or always runs a program, or if the flag is one of keyMatchingFlags.
func (spec *Spec) WarnOfRepeatedFlags(s *session.Session, c *cobra.Command) {
	hasEffects := spec.Writes || spec.Program == RunsProgram

	// The warnings wait until all flags have been parsed, because -q may come last.
	var warnings []notice.Notice
	c.PreRun = func(*cobra.Command, []string) { s.Tell(warnings...) }
	// A Reusable command serves many lines, so its PostRun must drop the warnings too.
	if reset := c.PostRun; reset != nil {
		c.PostRun = func(c *cobra.Command, args []string) {
			warnings = nil
			reset(c, args)
		}
	}

	for _, name := range selectingFlags {
		f := c.Flags().Lookup(name)
		if f == nil || f.Name != name { // An alias, such as --rev of get, must not warn a second time.
			continue
		}
		// Wrap only a flag that requires a value, and is not meant to be repeated.
		if f.NoOptDefVal == "" && !spec.Flag(f).Repeats {
			isAlert := hasEffects || slices.Contains(keyMatchingFlags, name)
			warn := func(text string) {
				warnings = append(warnings, notice.AlertIf(isAlert, text).As(notice.KindWarning).DoubtIf(isAlert))
			}
			f.Value = &singleValue{Value: f.Value, flag: f, warn: warn}
		}
	}
}

// A singleValue wraps the value of a flag, and warns when the flag is set again to a different
// text.
type singleValue struct {
	pflag.Value
	flag     *pflag.Flag
	warn     func(text string)
	previous string // as it was typed; valid if flag.Changed
}

func (v *singleValue) Set(text string) error {
	if err := v.Value.Set(text); err != nil {
		return err
	}
	if v.flag.Changed && v.previous != text {
		v.warn(fmt.Sprintf("--%s takes one value, so %s replaces %s", v.flag.Name, quote.Word(text), quote.Word(v.previous)))
	}
	v.previous = text
	return nil
}
