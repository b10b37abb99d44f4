package cmd

import (
	"kvsh/cmd/internal/cmdline"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/session"

	"github.com/spf13/cobra"
)

var shellSpec = cmdline.Spec{
	Name:  "shell",
	Exits: cmdline.Exits{exit.Yes: "success", exit.Usage: "stdin is not a terminal"},
	Build: newShell,
}

func newShell(s *session.Session) *cobra.Command {
	return &cobra.Command{
		Short:   "Open the interactive shell",
		Hidden:  true, // from completion
		Example: "kvsh shell\nkvsh --readonly shell",
		Long: `Opens a prompt with line editing, history and tab completion. Running kvsh on a
terminal without a command does the same. See "kvsh help shell".`,
		RunE: func(c *cobra.Command, _ []string) error {
			switch {
			case s.Origin == session.FromShell:
				return exit.Usagef("shell: you are already in the shell")
			case s.Origin == session.FromScript || !s.InTerminal:
				return exit.Usagef("shell: stdin is not a terminal")
			}
			return runner().Shell(c.Context(), s, c.Flags())
		},
	}
}
