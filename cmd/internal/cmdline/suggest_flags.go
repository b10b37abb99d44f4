package cmdline

import (
	"slices"
	"strings"

	"kvsh/cmd/internal/message/exit"
	"kvsh/format"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// This file chooses the hint about an unknown flag:
//
//	typed           hint                                source
//	undo -n         --dry-run shows what would change   the FlagHints of the command
//	list --csv      the output mode is -m csv           the names of the modes
//	list --prefx    did you mean --prefix?              guessFlag
//	get --bogus     get takes --at --await …            describeFlags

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

// unknownFlagHint returns the hint about a flag that c does not have, or "". dashes is "-" or "--",
// and name is the rest of the flag. The command's own FlagHints come first. If nothing more
// specific fits, the hint lists the flags of the command.
func unknownFlagHint(c *cobra.Command, dashes, name string) string {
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

	near := guessFlag(c, dashes, name)
	switch {
	case dashes == "--" && slices.Contains(format.ModeNames(), name):
		return "the output mode is -m " + name
	case near != "":
		return "did you mean --" + near + "?"
	case !c.HasParent():
		return ""
	case spec.Program != NoProgram:
		return describeFlags(c) + "; put -- before the program and its flags"
	case slices.Contains([]string{"o", "output", "format"}, name):
		return "-m MODE chooses the output format, as in -m json, and > FILE writes a file; " + describeFlags(c)
	}
	return describeFlags(c)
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

// guessFlag returns the name of the flag that an unknown long flag probably means, or "". The
// unknown flag may be an option of Redis' SET, as in --nx, or a misspelling.
func guessFlag(c *cobra.Command, dashes, name string) string {
	if dashes != "--" {
		return ""
	}
	if option, ok := findSetOption(name); ok && FindFlag(c, option.flag) != nil {
		return strings.TrimPrefix(option.flag, "--")
	}

	var names []string
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			names = append(names, f.Name)
		}
	})
	return misspelled(strings.ToLower(name), names)
}
