package acceptance

import (
	"bytes"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"kvsh/cmd"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/format"
)

// undo shows values only if stderr is a terminal, and a JSON value by field.
func TestUndoShowsValuesOnTerminal(t *testing.T) {
	for _, c := range []struct{ old, next, onTerminal, inLog string }{
		{"old", "new", `undid rev 2: "k" is now "old"` + "\n", "undid rev 2: k\n"},
		{`{"a":"old","b":1}`, `{"a":"new","b":1}`, "undid rev 2: 1 key\n~ k\n    a  new -> old\n", "undid rev 2: k\n"},
	} {
		for isTerminal, want := range map[bool]string{true: c.onTerminal, false: c.inLog} {
			db := filepath.Join(t.TempDir(), "t.kv")
			atTerminal(t, 80, nil, db, "set", "k", c.old)
			atTerminal(t, 80, nil, db, "set", "k", c.next)
			var out, errs bytes.Buffer
			cmd.Run(t.Context(), []string{db, "undo"}, terminal.Streams{
				In: strings.NewReader(""), Out: &out, Err: &errs, LookupEnv: variables(nil), ErrTerminal: isTerminal,
			})
			if errs.String() != want {
				t.Errorf("undo of %s, terminal %t, says %q, want %q", c.next, isTerminal, errs.String(), want)
			}
		}
	}
}

// What undo and redo report fits on a screen of 80 by 24, however large the values are, and counts what it leaves out.
func TestUndoReportFitsScreen(t *testing.T) {
	object := func(word string) string {
		var fields []string
		for i := range 50 {
			fields = append(fields, fmt.Sprintf(`"f%d":"%s"`, i, strings.Repeat(word, 1+i)))
		}
		return "{" + strings.Join(fields, ",") + "}"
	}
	for _, keys := range []int{1, 3, 10, 12} {
		db := filepath.Join(t.TempDir(), "t.kv")
		for _, word := range []string{"hello ", "bonjour "} {
			args := []string{db, "mset"}
			for i := range keys {
				args = append(args, fmt.Sprintf("key%02d", i), object(word))
			}
			atTerminal(t, 80, map[string]string{"KVSH_AUTHOR": "someone"}, args...)
		}
		for _, command := range []string{"undo", "redo"} {
			var out, errs bytes.Buffer
			cmd.Run(t.Context(), []string{db, command, "-y"}, terminal.Streams{
				In: strings.NewReader(""), Out: &out, Err: &errs, LookupEnv: variables(nil),
				OutTerminal: command == "undo", ErrTerminal: true, Width: func() int { return 80 },
			})
			rows := 0
			for line := range strings.Lines(errs.String()) {
				if !strings.Contains(line, db) { // the path of a temporary directory is unusually long
					rows += (format.Width(strings.TrimSuffix(line, "\n")) - 1) / 80
				}
				rows++
			}
			countsRest := strings.Contains(errs.String(), "more lines") && (keys == 1 || strings.Contains(errs.String(), fmt.Sprintf("… %d more\n", keys-1)))
			if rows > 23 || !countsRest {
				t.Errorf("%s of %d keys takes %d rows:\n%s", command, keys, rows, &errs)
			}
		}
	}
}
