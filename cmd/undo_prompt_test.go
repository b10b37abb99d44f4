package cmd

import (
	"path/filepath"
	"strings"
	"testing"

	"kvsh/repl/screentest"
)

// At the prompt, undo asks before it reverts somebody else's write, and then reverts that one even if another has followed.
func TestUndoAsksAboutOtherAuthor(t *testing.T) {
	dir := t.TempDir()
	term := shellIn(t, dir, "t.kv", "KVSH_AUTHOR=ada")
	do(t, term, "set flag oops", "OK rev 1")
	setAsOther := func(key string) {
		if code, _, errs := invoke(t, "", filepath.Join(dir, "t.kv"), "set", key, "1"); code != 0 {
			t.Fatal(errs)
		}
	}
	setAsOther("host")
	term.Type("undo\r")
	term.WaitText("rev 2 was written by")
	do(t, term, "n", "kvsh: undo: not done")
	do(t, term, "get host", "1")

	term.Type("undo\r")
	term.Wait("the question", func(s screentest.Screen) bool { return strings.HasSuffix(s.Line(), "[y/N]") })
	setAsOther("port")
	do(t, term, "y", "OK rev 4")
	do(t, term, "get port", "1")
	do(t, term, "count host", "0")
}
