package acceptance

import (
	"os"
	"slices"
	"strings"
	"testing"

	"kvsh/cmd/internal/message/exit"
)

// isTest reports whether the status of a line is its result, as with test(1), grep and diff.
func isTest(line string) bool {
	name, _, _ := strings.Cut(line, " ")
	isConditionalDel := line == "del --prefix=none a" || line == "del --where=none=1 a"
	return slices.Contains([]string{"exists", "grep", "diff"}, name) || strings.Contains(line, " --if-") || isConditionalDel
}

// linesThatFindNothing returns lines that give a command a missing key, field or revision, or an empty
// selection, as far as it takes them. The database is the one that readable makes.
func (d declared) linesThatFindNothing(db string) (lines []string) {
	name := exit.CommandName(d.command)
	operands := strings.TrimPrefix(strings.Join(d.sampleLine(db), " "), name)
	missing := strings.Replace(operands+" ", " a ", " none ", 1)
	lines = append(lines, name+operands, name+missing)

	for _, flag := range []string{
		"prefix=none", "where=none=1", "field=none", "sort=none", "by=none", "at=99", "rev=99", "since=now", "author=none",
	} {
		if flagName, _, _ := strings.Cut(flag, "="); d.command.Flags().Lookup(flagName) != nil {
			lines = append(lines, name+" --"+flag+operands)
		}
	}
	return lines
}

// No command exits with 1 in silence, unless it is a test. That holds with and without -q, alone and
// in a script.
func TestStatusOneSaysWhy(t *testing.T) {
	lines := []string{
		"set --if-absent a 1", "mset --if-absent a 1", "get a none", "forget a none", "log 0s", "stats none", "stats .none",
		"stats --prefix none n", "sum .none", "cp --prefix none x", "mv --prefix none x", "edit a -- false",
		"edit --prefix none -- cat", "edit --prefix none --limit 1 -- cat", "exec --prefix none -- true", "del --prefix none --limit 1",
	}
	for _, d := range declaredCommands(t) {
		// serve would run until it is stopped, and edit without a program would open an editor.
		if d.Name != "serve" && d.Name != "edit" {
			lines = append(lines, d.linesThatFindNothing("t.kv")...)
		}
	}

	original, _ := readable(t)
	run := func(stdin string, args ...string) (code int, errs string) {
		dir := t.TempDir()
		if err := os.CopyFS(dir, os.DirFS(original)); err != nil {
			t.Fatal(err)
		}
		t.Chdir(dir)
		code, _, errs = invoke(t, stdin, append([]string{"-y", "-d", "t.kv"}, args...)...)
		return code, errs
	}
	for _, line := range slices.DeleteFunc(lines, isTest) {
		words := strings.Fields(line)
		if code, _ := run("", append([]string{"-q"}, words...)...); code != exit.No {
			continue
		}
		for _, form := range []struct {
			stdin string
			args  []string
		}{
			{"", words},
			{"", append([]string{"-q"}, words...)},
			{"", []string{"-q", "-c", "count; " + line}},
			{"", []string{"-q", "-c", line + "; count"}},
			{"", []string{"-q", "--atomic", "-c", line + "; count"}},
			{"count\n" + line + "\n", []string{"-q"}},
			{line + "\ncount\n", []string{"-q", "--strict"}},
		} {
			if code, errs := run(form.stdin, form.args...); code == exit.No && errs == "" {
				t.Errorf("%q with the input %q exits with 1 in silence", form.args, form.stdin)
			}
		}
	}
}
