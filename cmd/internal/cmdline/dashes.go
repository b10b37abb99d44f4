package cmdline

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/engine"
)

// Go's tools accept a long flag with one dash, as in -dry-run. The flag library would read that
// word as -d with the database "ry-run", so kvsh refuses the line and shows the right spelling. It
// does not accept the spelling instead, because del "$name" would then delete every key if the name
// is -all. A flag that is also misspelled or cut short, as in -dryrun or -dry, is refused too.

// A oneDashFlag is a word that spells a long flag with one dash.
type oneDashFlag struct {
	command *cobra.Command
	name    string // as it was typed, with its one dash
	meant   string // the name of the flag, without dashes

	// hasOtherReading is set if the word is also valid as something else. It may be data, as in
	// set k -json, or it is -db, which is -d with the database b.
	hasOtherReading bool
}

// findOneDashFlags returns the words that spell a long flag with one dash, in order. words must be
// arranged by FlagsFirst.
func findOneDashFlags(root *cobra.Command, words []string) (found []oneDashFlag) {
	if !slices.ContainsFunc(words, mayBeOneDashFlag) {
		return nil
	}

	line := Parse(root, words)
	command := line.Command
	// Only the placeholder for an unknown command disables flag parsing. The unknown word may
	// really be the value of a flag, as in -mode json.
	if command.DisableFlagParsing {
		command = root
	}

	for i, role := range line.Roles {
		isPastFlags := role == AsEnd || (command == root && (role == AsCommand || role == AsOperand))
		if isPastFlags {
			break
		}

		// Before the name of the command, only the flags of the root are known.
		rolesSoFar := line.Roles[:i+1]
		owner := root
		if slices.Contains(rolesSoFar, AsCommand) {
			owner = command
		}
		name, _, _ := strings.Cut(words[i], "=")
		meant := longFlagMeantBy(owner, name)
		if role == AsValue || meant == "" {
			continue
		}

		isData := SpecOf(command).Literals != NoLiterals && slices.Contains(rolesSoFar, AsOperand)
		found = append(found, oneDashFlag{
			command: command, name: name, meant: meant, hasOtherReading: isData || words[i] == "-db",
		})
	}
	return found
}

func mayBeOneDashFlag(word string) bool { return isCluster(word) && LooksLikeFlag(word) }

// minAbbreviation is the fewest letters that count as the start of a long flag, as in -dry.
const minAbbreviation = 3

// longFlagMeantBy returns the long flag of c that a word with one dash spells, or "". A cluster of
// short flags spells none. The word may be only the start of the name, and may differ from it in
// hyphens, underscores and the case of all but its first letter.
func longFlagMeantBy(c *cobra.Command, word string) (name string) {
	if !mayBeOneDashFlag(word) || len(flagsInWord(c, word)) == len(word)-1 {
		return ""
	}
	if FindFlag(c, "-"+word) != nil {
		return word[1:]
	}

	// The case of the first letter tells -Ffield from --field.
	withoutSeparators := strings.NewReplacer("-", "", "_", "")
	letters := withoutSeparators.Replace(word[:2] + strings.ToLower(word[2:]))
	if len(letters) < minAbbreviation {
		return ""
	}
	match := func(f *pflag.Flag) {
		if name == "" && !f.Hidden && strings.HasPrefix(withoutSeparators.Replace(f.Name), letters) {
			name = f.Name
		}
	}
	c.Flags().VisitAll(match)
	c.InheritedFlags().VisitAll(match)
	c.PersistentFlags().VisitAll(match)
	return name
}

// CheckDashes calls run, unless one of the words is a long flag with one dash. In that case it
// returns a usage error.
//
// If all such words have another valid reading, the line runs after all. Should it then fail with a
// usage error or find no database, as set k -ttl 5m v does, the error gets a hint about the dashes.
func CheckDashes(root *cobra.Command, words []string, run func() error) error {
	found := findOneDashFlags(root, words)
	if len(found) == 0 {
		return run()
	}
	for _, f := range found {
		if !f.hasOtherReading {
			return exit.CommandUsagef(f.command, "unknown flag %s", f.name).WithHint(f.hint(words))
		}
	}

	err := run()
	isRefused := exit.Status(err) == exit.Usage || errors.Is(err, engine.ErrNoDatabase)
	if !isRefused || exit.IsReported(err) {
		return err
	}
	return &exit.Error{Err: err, Hint: notice.Hint(found[0].hint(words))}
}

// hint says how to spell the flag, which is one of words.
func (f oneDashFlag) hint(words []string) string {
	hint := "a long flag takes two dashes: --" + f.meant
	if SpecOf(f.command).Program != NoProgram && !slices.Contains(words, "--") {
		hint += "; put -- before a program and its own flags"
	}
	return hint
}
