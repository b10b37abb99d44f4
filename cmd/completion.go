package cmd

import (
	"io"

	"kvsh/cmd/session"
	"kvsh/cmd/usage"
	"kvsh/completions"

	"github.com/spf13/cobra"
)

func newCompletion(s *session.Session) *cobra.Command {
	return &cobra.Command{
		Use:   "completion bash|zsh|fish",
		Short: "Print a shell completion script",
		Long: `Prints a script for your shell, which completes commands, flags, files, column
families, revisions and keys, a level of their namespace at a time. To try it:

  eval "$(kvsh completion bash)"
  source <(kvsh completion zsh)        after compinit
  kvsh completion fish | source

To keep it, put that line into ~/.bashrc, ~/.zshrc or, for fish, into
~/.config/fish/config.fish. "make install" puts the scripts where the shells
find them by themselves. Tab waits 100 ms for the database; KVSH_TAB_TIME=1s
gives a slow disk more.`,
		Example:     "kvsh completion bash\nkvsh completion fish",
		ValidArgs:   []string{"bash", "zsh", "fish"},
		Annotations: usage.Exits("0, 2 unknown shell"),
		RunE: func(c *cobra.Command, args []string) error {
			script, ok := completions.Script(args[0])
			if !ok {
				return session.UsageOf(c, "unknown shell %s", session.Quoted(args[0]))
			}
			_, err := io.WriteString(s.Data, script)
			return err
		},
	}
}
