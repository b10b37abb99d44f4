package cmdline

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/notice"
	"kvsh/engine"
)

// Go's tools take a long flag with one dash. The flag library would read -dry-run as -d with the database ry-run, so kvsh
// refuses that spelling. Accepting it would let del "$name" delete every key if the name is -all.

// A oneDashFlag is a word that spells a long flag with one dash.
type oneDashFlag struct {
	command    *cobra.Command
	name       string // with its one dash; empty if the line has no such word
	mayBeMeant bool   // the word is data, or it is -db, which is -d with the database b
}

// findOneDashFlag returns the first such word that is a mistake, or else the first that may be meant. words must be
// arranged by FlagsFirst.
func findOneDashFlag(root *cobra.Command, words []string) (found oneDashFlag) {
	if !slices.ContainsFunc(words, mayBeOneDashFlag) {
		return found
	}

	line := Parse(root, words)
	c, isData := line.Command, false
	if c.DisableFlagParsing { // The command is unknown, or is really the value of a flag, as in -mode json.
		c = root
	}

	owner := root // of the flags at this place in the line
	for i, role := range line.Roles {
		isPastFlags := role == AsEnd || (c == root && (role == AsCommand || role == AsOperand))
		if isPastFlags {
			break
		}
		if role == AsCommand {
			owner = c
		}
		isData = isData || (role == AsOperand && SpecOf(c).Literals != NoLiterals)
		name, _, _ := strings.Cut(words[i], "=")
		if role == AsValue || !spellsLongFlag(owner, name) {
			continue
		}

		f := oneDashFlag{command: c, name: name, mayBeMeant: isData || words[i] == "-db"}
		if !f.mayBeMeant {
			return f
		}
		if found.name == "" {
			found = f
		}
	}
	return found
}

func mayBeOneDashFlag(word string) bool { return isCluster(word) && LooksLikeFlag(word) }

// spellsLongFlag reports whether a word lacks only a dash to be a long flag of c, and is not a cluster of its short flags.
func spellsLongFlag(c *cobra.Command, word string) bool {
	isCompleteCluster := len(flagsInWord(c, word)) == len(word)-1
	return mayBeOneDashFlag(word) && FindFlag(c, "-"+word) != nil && !isCompleteCluster
}

// CheckDashes calls run, unless a long flag among the words has one dash. If such a word may be meant, but the line is refused
// anyway, as set k -ttl 5m v is, the hint names the flag too.
func CheckDashes(root *cobra.Command, words []string, run func() error) error {
	f := findOneDashFlag(root, words)
	if f.name == "" {
		return run()
	}
	hint := "a long flag takes two dashes: -" + f.name
	if SpecOf(f.command).Program != NoProgram && !slices.Contains(words, "--") {
		hint += "; put -- before a program and its own flags"
	}
	if !f.mayBeMeant {
		return exit.CommandUsagef(f.command, "unknown flag %s", f.name).WithHint(hint)
	}
	err := run()
	isRefused := exit.Status(err) == exit.Usage || errors.Is(err, engine.ErrNoDatabase)
	if !isRefused || exit.IsReported(err) {
		return err
	}
	return &exit.Error{Err: err, Hint: notice.Hint(hint)}
}
