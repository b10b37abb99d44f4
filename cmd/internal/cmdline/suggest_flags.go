package cmdline

import (
	"slices"
	"strings"

	"kvsh/cmd/internal/message/exit"
	"kvsh/format"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// A FlagHint is advice about flags that a command lacks, but that users know from other commands or
// programs.
type FlagHint struct {
	// Flags has the names of the flags, without dashes.
	Flags []string

	// Text is the advice. If EndsInFlag is set, the flag follows it, as it was typed.
	Text       string
	EndsInFlag bool
}

// DryRunHint is for the commands on which users try the -n of rsync, make and git clean. It is a
// function rather than a variable, so that the compiler can initialize the Specs that use it
// statically. They would otherwise be copied at every start.
func DryRunHint() FlagHint {
	return FlagHint{Flags: []string{"n"}, Text: "--dry-run shows what would change"}
}

// SelectionFlags are the flags with which users try to select keys in a command that takes exact
// keys.
var SelectionFlags = []string{"w", "where", "prefix", "regex", "suffix", "contains", "older-than"}

// UnknownFlagHint returns the hint about a flag that c does not have, or "". dashes is "-" or "--",
// and name is the rest of the flag. The command's own FlagHints come first. If nothing more
// specific fits, the hint lists the flags of the command.
func UnknownFlagHint(c *cobra.Command, dashes, name string) string {
	spec := SpecOf(c)
	for _, hint := range spec.FlagHints {
		if !slices.Contains(hint.Flags, name) {
			continue
		}
		if hint.EndsInFlag {
			return hint.Text + " " + dashes + name
		}
		return hint.Text
	}

	// The parser has collected the operands before the flag. If there is a surplus one, it may be a
	// program, and the flag may be meant for that program.
	needed, _ := spec.OperandCount()
	mayBeForProgram := c.Flags().NArg() > needed
	near := guessFlag(c, dashes, name)
	switch {
	case dashes == "--" && slices.Contains(format.ModeNames(), name):
		return "the output mode is -m " + name
	case near != "":
		return "did you mean --" + near + "?"
	case strings.ReplaceAll(name, "-", "") == "keepttl":
		return "set --keep-ttl changes a value and keeps its expiry"
	case spec.Program == MayRunProgram && mayBeForProgram:
		return describeFlags(c) + "; put -- before the program and its flags"
	case spec.Program == RunsProgram && mayBeForProgram:
		return "put -- before the program and its flags: " + c.Use
	case printsRows(spec) && isOutputFlag(spec, name):
		return "-m MODE chooses the output format, as in -m json; > FILE writes the output to a file"
	case c.HasParent():
		return describeFlags(c)
	}
	return ""
}

// printsRows reports whether the main result of a command is its output, which -m formats.
func printsRows(spec *Spec) bool {
	return !spec.Writes && spec.Program != RunsProgram && spec.Operand(0).Kind != Path
}

// isOutputFlag reports whether other programs choose their output with a flag of this name.
func isOutputFlag(spec *Spec, name string) bool {
	if name == "o" {
		return spec.Name != "grep" // The -o of grep(1) means something else.
	}
	return name == "output" || name == "format"
}

// describeFlags returns a sentence that lists the flags of a command.
func describeFlags(c *cobra.Command) string {
	var names []string
	c.LocalNonPersistentFlags().VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		if f.Shorthand != "" {
			names = append(names, "-"+f.Shorthand+"/--"+f.Name)
		} else {
			names = append(names, "--"+f.Name)
		}
	})

	if len(names) == 0 {
		return exit.CommandName(c) + ` takes only the global flags, which "help --all" lists`
	}
	return exit.CommandName(c) + " takes " + strings.Join(names, " ")
}

// guessFlag returns the name of the flag that an unknown long flag probably means, or "". The name
// of an output mode is not a misspelled flag.
func guessFlag(c *cobra.Command, dashes, name string) string {
	if dashes != "--" || slices.Contains(format.ModeNames(), name) {
		return ""
	}

	flagOfRedisOption := map[string]string{"nx": "if-absent", "xx": "if-exists", "ex": "ttl"}
	if flag, ok := flagOfRedisOption[strings.ToLower(name)]; ok && c.Flags().Lookup(flag) != nil {
		return flag
	}

	var names []string
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			names = append(names, f.Name)
		}
	})
	return misspelled(strings.ToLower(name), names)
}
