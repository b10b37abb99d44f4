package cmd

import (
	"context"
	"fmt"

	"kvsh/cmd/selection"
	"kvsh/cmd/session"
	"kvsh/cmd/usage"
	"kvsh/engine"
	"kvsh/format"
	"kvsh/format/field"

	"github.com/spf13/cobra"
)

func newSum(s *session.Session) *cobra.Command {
	var sel selection.Selector
	c := &cobra.Command{
		Use:   "sum [PATTERN] FIELD",
		Short: "Add up a numeric field",
		Long: `Prints the exact decimal sum of FIELD over the selected keys. Numbers stored as
strings are included, and so is every element of an array. Anything else is
skipped and reported on stderr. For values that are plain numbers, use "value"
as FIELD. See "kvsh help where" for fields and conditions.

For a sum per group, use "stats FIELD --by GROUP".`,
		Example: `kvsh sum 'order:*' total
kvsh sum total -w status=paid`,
		Annotations: usage.Exits("0 success, 1 no numbers found"),
		RunE: func(c *cobra.Command, args []string) error {
			names := fieldsOf(&sel, args)
			if len(names) != 1 {
				return session.UsageOf(c, "exactly one FIELD is required; a PATTERN must contain a *")
			}
			return sumField(c.Context(), s, &sel, names[0])
		},
	}
	sel.Bind(c)
	sel.At.BindAt(c)
	return c
}

func sumField(ctx context.Context, s *session.Session, sel *selection.Selector, name string) error {
	var (
		sum     field.Sum
		skipped field.Tally
	)
	set := field.NewSet(name)
	err := selection.Scan(ctx, s, "sum", sel, func(e *engine.Entry) error {
		for v := range set.Find(e.Key, e.Value)[0].Leaves() {
			if !v.Empty() && !sum.Add(v) {
				skipped.Add(e.Key, v)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	if err := sel.RequireKeys(s); err != nil {
		return err
	}
	if sum.N == 0 {
		warnSkipped(s, name, field.NumberClass, skipped)
		return selection.NoField(s, name, "has a number in")
	}
	err = s.Row([]format.Column{{Name: "sum", Kind: format.Field}}, field.Value{Kind: field.Number, Raw: []byte(sum.String())})
	if err == nil {
		warnSkipped(s, name, field.NumberClass, skipped)
	}
	return err
}

// warnSkipped reports the values of a field that were left out of a result because they are not of the given class.
func warnSkipped(s *session.Session, name string, class field.Class, skipped field.Tally) {
	if skipped.N > 0 {
		s.Remark(fmt.Sprintf("left out %s of %s that cannot be read as a %s%s",
			format.HumanPlural(skipped.N, "value"), session.Quoted(name), class, selection.Example(skipped)))
	}
}
