package exit

import (
	"fmt"
	"strings"

	"kvsh/cmd/internal/message/notice"

	"github.com/spf13/cobra"
)

// CommandUsagef returns a usage error for command c, with the command's usage line as the hint.
func CommandUsagef(c *cobra.Command, f string, args ...any) *Error {
	e := &Error{Code: Usage, Msg: fmt.Sprintf(f, args...), Hint: notice.Hint("usage: " + UsageLine(c))}
	if c.HasParent() {
		e.Msg = CommandName(c) + ": " + e.Msg
	}
	return e
}

// CommandName returns a command's full name without the leading "kvsh", as in "snapshot save".
func CommandName(c *cobra.Command) string {
	_, name, _ := strings.Cut(c.CommandPath(), " ")
	if !c.HasParent() {
		return "kvsh"
	}
	return name
}

// UsageLine returns a command with its operands, as help shows it.
func UsageLine(c *cobra.Command) string {
	if !c.HasParent() {
		return c.Use
	}
	_, operands, _ := strings.Cut(c.Use, " ")
	line := CommandName(c)
	if c.HasAvailableLocalFlags() {
		line += " [flags]"
	}
	switch {
	case operands != "":
		line += " " + operands
	case c.HasAvailableSubCommands():
		line += " COMMAND …"
	}
	return line
}
