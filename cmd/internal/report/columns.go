package report

import (
	"slices"
	"strings"

	"kvsh/cmd/internal/session"

	"github.com/spf13/cobra"
)

// WholeValue is the name of a column with the whole value.
const WholeValue = "\x00"

func BindFields(c *cobra.Command, names *[]string, usage string) {
	c.Flags().Func("fields", usage, func(text string) error {
		*names = append(*names, strings.Split(text, ",")...)
		if slices.Contains(*names, "") {
			return session.Usagef("a name is empty")
		}
		return nil
	})
}
