package cmd

import (
	"io"

	"kvsh/cmd/internal/cmdline"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/session"
	"kvsh/completions"

	"github.com/spf13/cobra"
)

var completionSpec = cmdline.Spec{
	Name:     "completion",
	Operands: []cmdline.Operand{{Name: "bash|zsh|fish", Choices: []string{"bash", "zsh", "fish"}}},
	Exits:    cmdline.Exits{exit.Yes: "success", exit.Usage: "unknown shell"},
	Stores:   cmdline.NoStore,
	Build:    newCompletion,
}

// newCompletion builds the completion command.
//
// Its help recommends eval for bash, because "source <(...)" has no effect in the bash 3.2 that
// ships with macOS.
func newCompletion(s *session.Session) *cobra.Command {
	return &cobra.Command{
		Short: "Print a tab completion script for bash, zsh or fish",
		Long: `The script completes commands, flags, files, keys, fields and revisions. To load
it, add the line for your shell to its startup file:

  eval "$(kvsh completion bash)"       # ~/.bashrc
  autoload -Uz compinit && compinit    # ~/.zshrc, unless it has this line
  source <(kvsh completion zsh)        # ~/.zshrc
  kvsh completion fish | source        # ~/.config/fish/config.fish

"make install" installs the scripts, and prints a line to add if your shell
needs one. For nushell, source share/doc/kvsh/examples/kvsh.nu in config.nu.
Other tools can ask "kvsh __complete", as with any program that uses cobra.

Completion stops searching after 100 ms. Set KVSH_TAB_TIME to change that.`,
		Example: `kvsh completion bash > kvsh.bash
kvsh completion fish > kvsh.fish`,
		RunE: func(c *cobra.Command, args []string) error {
			script, ok := completions.Script(args[0])
			if !ok {
				return exit.CommandUsagef(c, "unknown shell %s", quote.Word(args[0]))
			}
			_, err := io.WriteString(s.Data, script)
			return err
		},
	}
}
