package acceptance

import (
	"os"
	"slices"
	"strings"
	"testing"

	"kvsh/cmd"
	"kvsh/cmd/internal/message/exit"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Every long flag of every command is refused if it has one dash, with its right spelling, and nothing is created.
func TestLongFlagWithOneDash(t *testing.T) {
	t.Chdir(t.TempDir())
	s, _, _ := testSession(t)
	walk(cmd.NewRoot(s, nil, s.Settings.BindTopLevel), func(c *cobra.Command) {
		command := strings.Fields(c.CommandPath())[1:]
		c.LocalFlags().VisitAll(func(f *pflag.Flag) {
			isOnlyShort := f.Name == "-"+f.Shorthand
			if f.Name == "db" || isOnlyShort {
				return
			}
			line := slices.Concat(command, []string{"-" + f.Name, "a", "b"})
			code, _, errs := invoke(t, "", line...)
			if want := "two dashes: --" + f.Name; code != exit.Usage || !strings.Contains(errs, want) {
				t.Errorf("%q = %d, %q, want %d and %q", line, code, errs, exit.Usage, want)
			}
		})
	})
	if files, err := os.ReadDir("."); len(files) > 0 || err != nil {
		t.Errorf("ReadDir(.) = %v, %v, want no files", files, err)
	}
}
