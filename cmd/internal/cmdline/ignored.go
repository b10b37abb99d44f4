package cmdline

import (
	"github.com/spf13/cobra"

	"kvsh/cmd/internal/notice"
	"kvsh/cmd/internal/session"
)

// An Ignored is a global flag that a command does not honor, although the user may rely on it to limit what is written or run.
// Flags that plainly have no meaning for a command, such as --no-color for set, are not declared.
type Ignored struct {
	Flag    string // the long name: cf, dry-run or readonly
	Instead string // what the command does instead, as the warning says it

	// Matters reports whether ignoring the flag changes what this line writes or runs. There is a
	// warning only if it does. A nil Matters stands for true.
	Matters func(c *cobra.Command, s *session.Session) bool
}

// Warning returns the warning about the flag, which -q does not hide.
func (ignored Ignored) Warning() notice.Notice {
	return notice.Warning("--" + ignored.Flag + " is ignored: " + ignored.Instead)
}

// isSet reports whether the flag is in effect, either from the line or from the session.
func (ignored Ignored) isSet(set *session.Settings) bool {
	switch ignored.Flag {
	case "cf":
		return set.Family != ""
	case "dry-run":
		return set.DryRun
	case "readonly":
		return set.ReadOnly
	}
	panic("no setting for the ignored flag --" + ignored.Flag)
}

// IgnoredOnLine declares a flag that the command honors as a setting of the whole session, but
// ignores when it is given on the command's own line, as in "begin --dry-run".
func IgnoredOnLine(flag, instead string) Ignored {
	return Ignored{flag, instead, func(c *cobra.Command, _ *session.Session) bool { return c.Flags().Changed(flag) }}
}

// HasProgram reports whether the line has --, which introduces a program to run. It serves as
// Ignored.Matters for a command whose program is optional.
func HasProgram(c *cobra.Command, _ *session.Session) bool { return c.ArgsLenAtDash() >= 0 }

// warnOfIgnoredFlags warns of each global flag that is set and that the command ignores.
func (spec *Spec) warnOfIgnoredFlags(c *cobra.Command, s *session.Session) {
	for _, ignored := range spec.Ignores {
		if !ignored.isSet(&s.Settings) {
			continue
		}
		if ignored.Matters == nil || ignored.Matters(c, s) {
			// Ignoring --dry-run is dangerous, because the user expects nothing to change.
			s.Tell(ignored.Warning().DoubtIf(ignored.Flag == "dry-run"))
		}
	}
}
