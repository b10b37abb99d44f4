package acceptance

import (
	"os"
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
	do(t, term, "n", "hint: undo KEY reverts the last change to one key")
	do(t, term, "get host", "1")

	term.Type("undo\r")
	term.Wait("the question", func(s screentest.Screen) bool { return strings.HasSuffix(s.Line(), "[y/N]") })
	setAsOther("port")
	do(t, term, "y", "OK rev 4")
	do(t, term, "get port", "1")
	do(t, term, "count host", "0")
}

// After a conflict at a terminal, even with -q, the other changes of try are in a patch.
func TestTryKeepsPatchAfterConflict(t *testing.T) {
	dir := t.TempDir()
	term := shellIn(t, dir, "t.kv", "TMPDIR="+dir)
	do(t, term, "set id 1", "OK rev 1")
	term.Type("try -q -- kvsh -c 'incr id; set work done'\r")
	term.WaitText("[y/N]")
	db := filepath.Join(dir, "t.kv")
	invoke(t, "", db, "set", "id", "7")
	term.Type("y\r")
	term.WaitText("saved as a patch")
	patches, _ := filepath.Glob(filepath.Join(dir, "kvsh-try-*.patch"))
	if len(patches) != 1 {
		t.Fatalf("the patches are %q, want one", patches)
	}
	patch, _ := os.ReadFile(patches[0])
	_, _, errs := invoke(t, "", db, "import", patches[0])
	if _, out, _ := invoke(t, "", db, "list", "-v"); out != "id\t7\nwork\tdone\n" {
		t.Errorf("after the patch %q, import says %q and the database has %q", patch, errs, out)
	}
}

func TestPromptRereadsAChangedFile(t *testing.T) {
	t.Chdir(t.TempDir())
	succeed(t, "t.kv", "-c", "set a one; export -o a.csv; snapshot save a.kvs; set a other; export -o b.csv; snapshot save b.kvs")
	for file, change := range map[string]string{"a.csv": "!cp b.csv a.csv", "a.kvs": "!mv -f b.kvs a.kvs"} {
		if screen := atPrompt(t, file, "get a", change, "get a"); !strings.HasSuffix(screen, "one\nother\n") {
			t.Errorf("get before and after %s shows %q, want one and other", change, screen)
		}
	}
}
