package cmd

import (
	"context"

	"kvsh/cmd/session"
	"kvsh/cmd/usage"

	"github.com/spf13/cobra"
)

func newShell(s *session.Session, run func(context.Context, *session.Session) error) *cobra.Command {
	return &cobra.Command{
		Use:     "shell",
		Short:   "Open the interactive shell",
		Example: "kvsh shell\nkvsh --readonly shell",
		Long: `Opens the interactive shell, as "kvsh notes.kv" does on a terminal. See
"kvsh help shell" for its keys, pipes and settings.`,
		Annotations: usage.Exits("0, 2 not at a terminal"),
		RunE: func(c *cobra.Command, _ []string) error {
			switch {
			case s.Origin == session.FromShell:
				return session.Usagef("shell: this is the shell")
			case s.Origin == session.FromScript || !s.InTerminal:
				return session.Usagef("shell: stdin is not a terminal")
			}
			return run(c.Context(), s)
		},
	}
}
