package edits

import (
	"cmp"
	"strings"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/session"

	"github.com/spf13/cobra"
)

// SecretOperand is ValueOperand for set --secret, and returns the value before encryption. Without
// VALUE or a file, or if VALUE is -, it prompts for the value or reads stdin. It refuses an empty
// value.
func SecretOperand(c *cobra.Command, s *session.Session, args []string, file string) ([]byte, error) {
	isImplicit := len(args) == 1 && file == ""
	if isImplicit && strings.Contains(args[0], "=") {
		// In "set --secret token=abc", the secret would become part of the unencrypted key.
		return nil, exit.CommandUsagef(c, "KEY contains =").WithHint("a space separates KEY and VALUE; if = is part of the key, add -i")
	}

	if isImplicit || (len(args) > 1 && args[1] == "-" && file == "") {
		args, file = args[:1], "-"
	}
	if len(args) == 1 && file == "-" && CanAskHidden(s) {
		return askHidden(c.Context(), s, args[0], "a secret cannot be empty")
	}

	value, err := ValueOperand(c, s, args, file)
	if err != nil {
		return nil, err
	}
	if len(value) == 0 || string(value) == "\n" {
		// Most likely, a variable was unset, or the program before the pipe has failed.
		source := cmp.Or(file, "the command line")
		if file == "-" {
			source = "stdin"
		}
		return nil, exit.Usagef("%s has no value; a secret cannot be empty", source)
	}

	if len(args) > 1 && s.Origin == session.FromArgs {
		s.Tell(notice.Tip("your shell's history may now have the secret; without VALUE, kvsh prompts for it"))
	}
	return value, nil
}

// CanAskHidden reports whether stdin is a terminal at which the user can type a secret.
func CanAskHidden(s *session.Session) bool {
	return s.InTerminal && s.StdinFile != nil && !s.StdinIsScript
}
