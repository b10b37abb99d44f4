package cmdline

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// IsPathOperand reports whether operand i of a command, from 0, can be the path of a file or database.
func IsPathOperand(c *cobra.Command, i int) bool {
	return c.Name() == "diff" || c.Name() == "restore" || namesPath(OperandName(c, i))
}

// IsPathFlag reports whether the value of a flag is the path of a file or database.
func IsPathFlag(f *pflag.Flag) bool {
	name, _ := pflag.UnquoteUsage(f)
	return namesPath(name)
}

func namesPath(placeholder string) bool {
	return slices.ContainsFunc([]string{"FILE", "DIR", "DB", "PATH"}, func(name string) bool {
		return strings.Contains(placeholder, name)
	})
}
