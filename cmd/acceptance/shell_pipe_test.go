package acceptance

import (
	"os"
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
		if _, value, _ := invoke(t, "", archive, "get", "a"); value != "archived" {
			t.Errorf("the archived value after %s = %q, want it unchanged:\n%s", command, value, screen)
		}
	}
}

// isRefusedAfterPipe runs the command at the prompt, with a pipe into the sh script. It reports
// whether a kvsh in the script was refused, and fails the test after any other error.
func isRefusedAfterPipe(t *testing.T, term *screentest.Terminal, dir, command, script string) bool {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, "script"), []byte(script), 0o600); err != nil {
		t.Fatal(err)
	}
	term.Finish(command + " | sh script > printed 2>&1\r")
	term.Wait("a prompt", func(s screentest.Screen) bool {
		return strings.HasPrefix(s.Line(), "app.kv") && strings.HasSuffix(s.Line(), ">")
	})

	printed, err := os.ReadFile(filepath.Join(dir, "printed"))
	if err != nil {
		t.Fatal(err)
	}
	isRefused := strings.Contains(string(printed), "a database must be named")
	if !isRefused && strings.Contains(string(printed), "kvsh: ") {
		t.Errorf("%s | %s printed %q", command, script, printed)
	}
	return isRefused
}

func TestPipeFromOtherDatabaseRefusesOnlyUnnamedWrites(t *testing.T) {
	term, app, archive := shellBesideArchive(t)
	dir := filepath.Dir(app)
	isRefused := func(source, script string) bool {
		return isRefusedAfterPipe(t, term, dir, "list -d "+source, script)
	}

	for _, script := range []string{
		"xargs kvsh del", "kvsh import", "xargs -I{} kvsh del {}", "sed 's/^/del /' | kvsh", "kvsh -c 'del a'",
		"kvsh --atomic -c 'del a'", "printf 'set a 1\\nset b 2\\n' | kvsh -k", `xargs -n1 sh -c 'kvsh del "$0"'`,
		"xargs -I{} kvsh ttl {} 1h", "KVSH_DB=app.kv sort | xargs kvsh del", "kvsh app.kv count; kvsh del a",
		"kvsh lock l -- kvsh del a", "kvsh try -y -- kvsh del a", "sed 's/^/kvsh del /' | sh",
		`awk '{system("kvsh del " $1)}'`, "xargs kvsh conflicts --take", "kvsh undo", "cd /; kvsh del a",
	} {
		if !isRefused("archive.kv", script) {
			t.Errorf("%s was not refused", script)
		}
	}
	if _, log, _ := invoke(t, "", archive, "log", "--oneline"); strings.Count(log, "\n") != 1 {
		t.Errorf("the log of the archive = %q, want only its first commit", log)
	}

	for _, script := range []string{
		"xargs kvsh get", "xargs -n1 kvsh ttl", "kvsh conflicts", "sed 's/^/get /' | kvsh", "kvsh lock l -- kvsh count",
		"kvsh app.kv incr n", "kvsh incr n -d archive.kv", `kvsh "$KVSH_DB" incr n`, "KVSH_DB=app.kv kvsh incr n",
		"KVSH_DB=archive.kv kvsh lock l -- kvsh incr n", "kvsh archive.kv lock l -- kvsh incr n",
		"kvsh snapshot save s.kvs; kvsh restore s.kvs --to c.kv", "xargs kvsh del --dry-run", "kvsh --readonly -c count",
	} {
		if isRefused("archive.kv", script) {
			t.Errorf("%s was refused", script)
		}
	}

	if err := os.Symlink("app.kv", filepath.Join(dir, "link.kv")); err != nil {
		t.Fatal(err)
	}
	for _, open := range []string{"app.kv", "./app.kv/", "link.kv"} {
		if isRefused(open, "kvsh incr n") {
			t.Errorf("a write after list -d %s, which is the open database, was refused", open)
		}
	}
}

func TestPipeDoesNotIgnoreStateOfShell(t *testing.T) {
	for enter, leave := range map[string]string{"begin": "rollback", ".set cf drafts": ".set cf ''"} {
		term, app, _ := shellBesideArchive(t)
		isRefused := func(script string) bool {
			return isRefusedAfterPipe(t, term, filepath.Dir(app), "count", script)
		}

		term.Finish(enter + "\r")
		for script, want := range map[string]bool{
			"kvsh del a": true, "kvsh get a": true, "kvsh -c 'del a'": true, "kvsh app.kv get a": false, "echo kvsh": false,
		} {
			if got := isRefused(script); got != want {
				t.Errorf("after %s, %s was refused: %v, want %v", enter, script, got, want)
			}
		}

		term.Finish(leave + "\r")
		if isRefused("kvsh get a") {
			t.Errorf("after %s, kvsh get was refused", leave)
		}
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

// The status of a pipe is ignored, but a refusal within it is a failure of the whole line.
func TestRefusalInPipeStopsPaste(t *testing.T) {
	term, _, archive := shellBesideArchive(t)
	term.Finish("\x1b[200~export -d archive.kv | kvsh import | cat\ndel -d archive.kv a\x1b[201~\r")
	screen := term.WaitLine("app.kv> |").String()
	if _, left, _ := invoke(t, "", archive, "list"); left != "a\n" || !strings.Contains(screen, "not run: del") {
		t.Errorf("the archived keys = %q, want a and a notice:\n%s", left, screen)
	}
}
