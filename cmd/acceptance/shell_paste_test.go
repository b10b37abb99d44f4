package acceptance

import (
	"strings"
	"testing"
)

// pasteAtShell pastes text at the prompt of a database that has the key o:1, and presses Enter. It
// returns the screen and the database.
func pasteAtShell(t *testing.T, text string) (screen, db string) {
	t.Helper()
	term, p := atShell(t)
	db = p.Args[1]
	invoke(t, "", db, "set", "o:1", `{"status":"open"}`)
	term.Finish("\x1b[200~" + text + "\x1b[201~\r")
	return term.WaitLine("t.kv> |").String(), db
}

func TestPasteWithFlagsOnNextLineRunsNothing(t *testing.T) {
	screen, db := pasteAtShell(t, "set p 1\ndel -y --prefix o:\n    --where status=done")
	if _, keys, _ := invoke(t, "", db, "list"); keys != "o:1\n" || !strings.Contains(screen, "line 3 has flags") {
		t.Errorf("the keys = %q, want o:1 and an error about line 3:\n%s", keys, screen)
	}
}

func TestPastedCommandMayStartWithFlag(t *testing.T) {
	screen, db := pasteAtShell(t, "set p 1\n--cf drafts set q 2")
	if _, values, _ := invoke(t, "get p; get --cf drafts q", db); values != "1\n2\n" {
		t.Errorf("the values = %q, want 1 and 2:\n%s", values, screen)
	}
}
