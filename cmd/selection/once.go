package selection

import (
	"kvsh/cmd/session"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Once makes the named flags refuse a second, different value, which would otherwise silently replace the first.
func Once(c *cobra.Command, hint string, names ...string) {
	for _, name := range names {
		flag := c.Flags().Lookup(name)
		flag.Value = &onceValue{Value: flag.Value, hint: hint}
	}
}

type onceValue struct {
	pflag.Value
	hint  string
	isSet bool
}

func (v *onceValue) Set(text string) error {
	if v.isSet && text != v.String() {
		return session.Usagef("the flag takes one value, and is already %s", session.Quoted(v.String())).WithHint(v.hint)
	}
	v.isSet = true
	return v.Value.Set(text)
}
