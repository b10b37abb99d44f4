// Package columns writes fields of JSON values as columns of a table.
//
// Other programs should not use this package.
package columns

import (
	"slices"
	"strings"

	"kvsh/cmd/session"

	"github.com/spf13/cobra"
)

// WholeValue is the name of a column with the whole value.
const WholeValue = "\x00"

func Bind(c *cobra.Command, names *[]string, usage string) {
	c.Flags().Func("fields", usage, func(text string) error {
		*names = append(*names, strings.Split(text, ",")...)
		if slices.Contains(*names, "") {
			return session.Usagef("a name is empty")
		}
		return nil
	})
}
