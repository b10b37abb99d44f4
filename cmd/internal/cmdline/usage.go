package cmdline

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/message/quote"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// This file checks the operands and flags of a line, and words the usage errors. AddChecks installs
// the checks that every command gets. FlagError and FrontFlagError replace the messages of pflag
// with kvsh's own, and add hints.
//
// A "program" is the CMD in a line such as "lock NAME -- CMD…": the words after -- that the command
// runs as a child process.

// runParent is RunE for a command that only has other commands, such as snapshot.
func runParent(c *cobra.Command, args []string) error {
	if len(args) > 0 {
		return unknownChild(c, args[0])
	}
	name := exit.CommandName(c)
	return exit.Usagef("%s: a command is missing", name).
		WithHint("usage: " + name + " " + strings.Join(ChildNames(c), "|") + " …")
}

// OperandRange returns a check that a command has from min to max operands. max < 0 means no limit.
func OperandRange(min, max int) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		switch {
		case len(args) < min:
			return exit.CommandUsagef(c, "%s is missing", operandName(c, len(args)))
		case max >= 0 && len(args) > max:
			e := WithFormulaHint(ExtraWordError(c, args[max]), c, args)
			kind := SpecOf(c).Operand(0).Kind
			isOneKey := max == 1 && (kind == Key || kind == PastKey)
			if isOneKey && c.Flags().NFlag() == 0 {
				SuggestQuotedKey(e, args)
			}
			return e
		}
		return nil
	}
}

// checkDeclared checks the number of operands, and whether there is a program, against the declaration of a command.
func checkDeclared(c *cobra.Command, args []string) error {
	spec := SpecOf(c)
	least, most := spec.OperandCount()
	if spec.Program == NoProgram {
		return OperandRange(least, most)(c, args)
	}
	return OperandsBeforeProgram(least, most, spec.Program == RunsProgram)(c, args)
}

// AddChecks wraps the Args and RunE of c with what all commands share, and returns c:
//
//   - Empty operands and flags are rejected; see CheckNotEmpty.
//   - The operands are checked against the Spec, unless c has an Args of its own.
//   - The context gets the guard that keeps plain text from replacing a secret, unless the Spec has
//     ReplacesSecrets.
//   - An error of RunE gets the name of the command.
func AddChecks(c *cobra.Command) *cobra.Command {
	args, run := c.Args, c.RunE
	if args == nil {
		args = checkDeclared
	}
	c.Args = func(c *cobra.Command, words []string) error {
		if err := CheckNotEmpty(c, words); err != nil {
			return err
		}
		return args(c, words)
	}

	c.RunE = func(c *cobra.Command, words []string) error {
		if SpecOf(c).ReplacesSecrets {
			c.SetContext(dbconn.Unguarded(c.Context()))
		} else {
			c.SetContext(dbconn.GuardLoads(c.Context()))
		}
		if err := run(c, words); err != nil {
			return exit.WithCommand(exit.CommandName(c), err)
		}
		return nil
	}
	return c
}

// CheckNotEmpty returns an error for an empty operand or string flag. Most often, it comes from a
// variable that is not set: del -y --prefix "$UNSET" must not delete all keys. Only values and the
// words of a program may be empty.
func CheckNotEmpty(c *cobra.Command, words []string) error {
	spec := SpecOf(c)
	if spec.Program != NoProgram {
		words, _ = SplitProgram(c, words)
	}
	for i, word := range words {
		if word == "" && !spec.Operand(i).Kind.MayBeEmpty() {
			return exit.CommandUsagef(c, "%s is empty", operandName(c, i))
		}
	}

	empty := ""
	c.Flags().VisitAll(func(f *pflag.Flag) {
		isEmpty := f.Changed && f.Value.Type() == "string" && f.Value.String() == ""
		if isEmpty && !spec.Flag(f).Kind.MayBeEmpty() {
			empty = f.Name
		}
	})
	if empty != "" {
		return exit.CommandUsagef(c, "--%s is empty", empty)
	}
	return nil
}

// CheckFirstWord returns an error if the word that should name the database or the command is
// empty. The flag library would blame a flag of the real command instead.
func CheckFirstWord(root *cobra.Command, words []string) error {
	if i := FirstWord(root, words); i < len(words) && words[i] == "" {
		return exit.CommandUsagef(root, "%s is empty", operandName(root, 0))
	}
	return nil
}

// ExtraWordError returns the error about an operand that a command does not take.
func ExtraWordError(c *cobra.Command, word string) *exit.Error {
	e := exit.CommandUsagef(c, "unexpected argument %s", quote.Word(word))
	e.Word = word
	return e
}

// FrontFlagError is FlagError for the result of executing root with words. Cobra returns the error
// about a flag before the command just as pflag has worded it. Any other error, including nil, is
// returned unchanged.
func FrontFlagError(root *cobra.Command, words []string, err error) error {
	var (
		missing *pflag.NotExistError
		noValue *pflag.ValueRequiredError
		invalid *pflag.InvalidValueError
		syntax  *pflag.InvalidSyntaxError
	)
	isMissing := errors.As(err, &missing)
	if !isMissing && !errors.As(err, &noValue) && !errors.As(err, &invalid) && !errors.As(err, &syntax) {
		return err
	}

	c := root
	if word := CommandWord(root, words); word != "" {
		if found, _, findErr := root.Find([]string{word}); findErr == nil {
			c = found
		}
	}
	if !isMissing || c.HasSubCommands() {
		return FlagError(c, err)
	}

	// The word that was taken for the command may be the value of the unknown flag, so blame the
	// root instead of that command.
	e := FlagError(root, err).(*exit.Error)
	if guessFlag(root, dashesOf(missing.GetSpecifiedShortnames()), missing.GetSpecifiedName()) == "" {
		e.Hint.Text = `only global flags can come before the command; "help --all" lists them`
	}
	return e
}

// mayBeKey reports whether a word that pflag took for unknown short flags is more likely a key,
// such as the ID -wXa3TqLm0E. group is that word without its dash, from the first unknown flag on.
// A word of lower-case letters is more likely a long flag that lacks a dash.
func mayBeKey(c *cobra.Command, group string) bool {
	const minLength = 8
	kind := SpecOf(c).Operand(c.Flags().NArg()).Kind
	expectsKey := kind == Key || kind == KeyOrGlob
	isWord := group == strings.ToLower(group) && !strings.ContainsAny(group, "0123456789")
	looksLikeFlag := len(group) < minLength || isWord || strings.Contains(group, "=")
	return expectsKey && !looksLikeFlag
}

// FlagError turns an error of pflag about a flag of c into a usage error in kvsh's words, with a
// hint if there is one. The result is always an *exit.Error.
func FlagError(c *cobra.Command, err error) error {
	var (
		missing *pflag.NotExistError
		noValue *pflag.ValueRequiredError
		invalid *pflag.InvalidValueError
	)
	switch {
	case errors.As(err, &missing):
		name, dashes := missing.GetSpecifiedName(), dashesOf(missing.GetSpecifiedShortnames())
		e := exit.CommandUsagef(c, "unknown flag %s%s", dashes, quote.Bare(name))
		e.Word = dashes + name
		if hint := unknownFlagHint(c, dashes, name); hint != "" {
			e.Hint.Text = hint
		}
		if mayBeKey(c, missing.GetSpecifiedShortnames()) {
			return e.WithHint("put -- before a key that starts with a dash")
		}
		// A number, as in git log -2, is probably meant as the limit.
		_, notNumber := strconv.Atoi(missing.GetSpecifiedShortnames())
		if notNumber == nil && c.Flags().Lookup("limit") != nil {
			e.Hint.Text = "did you mean -n " + missing.GetSpecifiedShortnames() + "?"
		}
		return e
	case errors.As(err, &noValue):
		return exit.CommandUsagef(c, "a value for %s%s is missing", dashesOf(noValue.GetSpecifiedShortnames()), noValue.GetSpecifiedName())
	case errors.As(err, &invalid):
		// kvsh's own flag parsers return an *exit.Error that says what is wrong. Any other failure
		// is a bad number or boolean.
		var e *exit.Error
		if errors.As(invalid.Unwrap(), &e) {
			err = fmt.Errorf("--%s: %w", invalid.GetFlag().Name, e)
			// The name of the root is left out, because every message begins with it anyway.
			if c.HasParent() {
				err = exit.WithCommand(exit.CommandName(c), err)
			}
			return &exit.Error{Err: err, Word: invalid.GetValue()}
		}
		wanted := "a number"
		isSwitch := invalid.GetFlag().NoOptDefVal != ""
		if isSwitch {
			wanted = "true or false"
		}
		e = exit.CommandUsagef(c, "--%s: not %s: %s", invalid.GetFlag().Name, wanted, quote.Word(invalid.GetValue()))
		e.Word = invalid.GetValue()
		return e
	}
	return exit.CommandUsagef(c, "%v", err)
}

// dashesOf returns the dashes of the flag in an error of pflag. group is the error's
// GetSpecifiedShortnames, which is empty for a long flag.
func dashesOf(group string) string {
	if group != "" {
		return "-"
	}
	return "--"
}

// OptionalOperand returns args[0], or the given default if args is empty.
func OptionalOperand(args []string, otherwise string) string {
	if len(args) == 0 {
		return otherwise
	}
	return args[0]
}

// SplitProgram returns the operands before --, and the program with its arguments after it, if there is one.
// A command that needs exactly one operand also accepts "-- OPERAND -- CMD", so that the operand may begin with a dash.
func SplitProgram(c *cobra.Command, args []string) (operands, program []string) {
	at := c.ArgsLenAtDash()
	if at < 0 {
		return args, nil
	}
	least, most := SpecOf(c).OperandCount()
	if at == 0 && least == 1 && most == 1 && len(args) > 1 && args[1] == "--" {
		return args[:1], args[2:]
	}
	return args[:at], args[at:]
}

// OperandsBeforeProgram is OperandRange for a command that can run a program: it counts only the
// operands before --. If must is set, the program is required.
func OperandsBeforeProgram(min, max int, must bool) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		before, program := SplitProgram(c, args)
		if err := OperandRange(min, max)(c, before); err != nil {
			// If the line has surplus operands but neither -- nor flags, they are probably the
			// program.
			var e *exit.Error
			if max >= 0 && len(args) > max && c.ArgsLenAtDash() < 0 && c.Flags().NFlag() == 0 && errors.As(err, &e) {
				e.Hint = notice.Note("put -- before the program", notice.Fix(len(args)-max, append([]string{"--"}, args[max:]...)...))
			}
			return err
		}
		if len(program) == 0 && (must || c.ArgsLenAtDash() >= 0) {
			return exit.CommandUsagef(c, "-- CMD is missing")
		}
		return nil
	}
}

// IsGiven reports whether a line has a flag. A switch that is turned off, as in --stdin=false, does
// not count.
func IsGiven(c *cobra.Command, name string) bool {
	f := c.Flags().Lookup(name)
	if f == nil || !f.Changed {
		return false
	}
	return f.Value.Type() != "bool" || f.Value.String() == "true"
}

// CheckExclusive returns an error if more than one of some flags is given.
func CheckExclusive(c *cobra.Command, names ...string) error {
	given := ""
	for _, name := range names {
		if !IsGiven(c, name) {
			continue
		}
		if given != "" {
			return exit.CommandUsagef(c, "--%s and --%s cannot be used together", given, name)
		}
		given = name
	}
	return nil
}
