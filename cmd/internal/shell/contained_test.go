package shell_test

import (
	"io"
	"strings"
	"testing"

	"kvsh/cmd"
	"kvsh/cmd/internal/cmdline"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/cmd/internal/session"

	"github.com/spf13/cobra"
)

// A line that reads stdin or waits must not run again after a conflict, however its flag is spelled.
func TestExternalFlagInAnySpelling(t *testing.T) {
	noEnvironment := func(string) (string, bool) { return "", false }
	s := session.NewSession(terminal.Streams{Out: io.Discard, Err: io.Discard, LookupEnv: noEnvironment})
	allCommands := func() *cobra.Command { return cmd.NewRoot(s, nil) }
	for line, want := range map[string]bool{
		"set -i k":           false,
		"set -i=true k":      false,
		"set -qi=true k":     false,
		"set --stdin=true k": false,
		"log -f=true":        false,
		"set -q=true k v":    true,
	} {
		if got, _ := cmdline.IsSelfContained(strings.Fields(line), allCommands); got != want {
			t.Errorf("IsSelfContained(%q) = %v, want %v", line, got, want)
		}
	}
}
