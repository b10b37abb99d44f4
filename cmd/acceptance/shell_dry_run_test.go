package acceptance

import (
	"path/filepath"
	"strings"
	"testing"

	"kvsh/repl/screentest"
)

func TestDryRunShellStopsWritingPipe(t *testing.T) {
	p := shellProcess(t)
	p.Dir, p.Args = t.TempDir(), []string{p.Args[0], "--dry-run", "t.kv"}
	db := filepath.Join(p.Dir, "t.kv")
	invoke(t, "mset tmp:1 apple tmp:2 pear", db)
	term := screentest.Start(t, 80, 24, p)
	term.WaitLine("[dry-run] t.kv> |")
	term.Finish("list tmp:* | xargs kvsh del\r")
	term.WaitLine("[dry-run] t.kv> |")
	term.Finish("!kvsh del tmp:1\r")
	screen := term.WaitLine("[dry-run] t.kv> |").String()
	_, left, _ := invoke(t, "", db, "list")
	if left != "tmp:2\n" || !strings.Contains(screen, "hint: add --dry-run") {
		t.Errorf("the keys = %q, want tmp:2 and a hint:\n%s", left, screen)
	}
}
