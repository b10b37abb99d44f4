package cmd

import (
	"bytes"
	"path/filepath"
	"strings"
	"testing"

	"kvsh/cmd/internal/terminal"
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
			Run(t.Context(), []string{db, "undo"}, terminal.Streams{
				In: strings.NewReader(""), Out: &out, Err: &errs, LookupEnv: variables(nil), ErrTerminal: isTerminal,
			})
			if errs.String() != want {
				t.Errorf("undo of %s, terminal %t, says %q, want %q", c.next, isTerminal, errs.String(), want)
			}
		}
	}
}
