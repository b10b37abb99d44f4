package acceptance

import (
	"path/filepath"
	"strings"
	"testing"

	"kvsh/repl/screentest"
)

// shellBesideArchive starts the shell on app.kv. Its directory also has archive.kv, with some of
// the same keys.
func shellBesideArchive(t *testing.T) (term *screentest.Terminal, app, archive string) {
	t.Helper()
	p := shellProcess(t)
	p.Dir, p.Args = t.TempDir(), []string{p.Args[0], "app.kv"}
	app, archive = filepath.Join(p.Dir, "app.kv"), filepath.Join(p.Dir, "archive.kv")
	invoke(t, "mset a new b new", app)
	invoke(t, "set a archived", archive)
	term = screentest.Start(t, 80, 24, p)
	term.WaitLine("app.kv> |")
	return term, app, archive
}

func TestPipeDoesNotWriteToListedDatabase(t *testing.T) {
	term, app, archive := shellBesideArchive(t)
	term.Finish("list -d archive.kv | xargs kvsh del\r")
	screen := term.WaitLine("app.kv> |").String()
	if _, left, _ := invoke(t, "", archive, "list"); left != "a\n" || !strings.Contains(screen, "-d app.kv or -d archive.kv") {
		t.Fatalf("the archived keys = %q, want a and a hint:\n%s", left, screen)
	}

	term.Finish("list -d archive.kv | xargs kvsh -d app.kv del\r")
	screen = term.WaitLine("app.kv> |").String()
	if _, left, _ := invoke(t, "", app, "list"); left != "b\n" {
		t.Errorf("the keys after the hint was followed = %q, want b:\n%s", left, screen)
	}
}

func TestPipeDoesNotWriteToDatabaseOfAnyCommand(t *testing.T) {
	term, _, archive := shellBesideArchive(t)
	for _, command := range []string{"incr -d archive.kv n", "log -d archive.kv", "tree -d archive.kv"} {
		term.Finish(command + " | kvsh set -i a\r")
		screen := term.WaitLine("app.kv> |").String()
		if _, left, _ := invoke(t, "", archive, "list", "-v"); left != "a\tarchived\n" {
			t.Errorf("the archive after %s = %q, want it unchanged:\n%s", command, left, screen)
		}
	}
}

// A move must not delete its source after its copy was refused.
func TestRefusedPipeRunsNothing(t *testing.T) {
	term, _, archive := shellBesideArchive(t)
	term.Finish("export -d archive.kv | kvsh import; kvsh archive.kv del a\r")
	screen := term.WaitLine("app.kv> |").String()
	if _, left, _ := invoke(t, "", archive, "list"); left != "a\n" || !strings.Contains(screen, "was done") {
		t.Errorf("the archived keys = %q, want a and a refusal:\n%s", left, screen)
	}
}

func TestPipeReadsListedDatabase(t *testing.T) {
	term, _, _ := shellBesideArchive(t)
	term.Finish("list -d archive.kv | xargs kvsh get\r")
	if screen := term.WaitLine("app.kv> |").String(); !strings.Contains(screen, "archived") {
		t.Errorf("the screen lacks the archived value:\n%s", screen)
	}
}

func TestPipeUndoesLoggedRevision(t *testing.T) {
	term, _, archive := shellBesideArchive(t)
	term.Finish("log -d archive.kv --oneline -n1 | cut -f1 | xargs kvsh -d archive.kv undo --rev\r")
	screen := term.WaitLine("app.kv> |").String()
	if _, left, _ := invoke(t, "", archive, "list"); left != "" {
		t.Errorf("the archived keys after the undo = %q, want none:\n%s", left, screen)
	}
}
