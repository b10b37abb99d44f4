package acceptance

import (
	"path/filepath"
	"testing"

	"kvsh/repl/screentest"
)

// The programs of a shell inherit its --dry-run or --readonly, but only for its database.
func TestShellProtectsDatabaseFromPrograms(t *testing.T) {
	for _, test := range []struct{ flag, first, prompt string }{
		{"--dry-run", "count", "[dry-run] t.kv> |"},
		{"--readonly", "count", "t.kv[ro]> |"},
		{"-q", "begin --dry-run", "[dry-run] t.kv(tx:0)> |"},
	} {
		t.Run(test.flag, func(t *testing.T) {
			p := shellProcess(t)
			p.Dir, p.Args = t.TempDir(), []string{p.Args[0], test.flag, "t.kv"}
			db := filepath.Join(p.Dir, "t.kv")
			invoke(t, "mset tmp:1 apple tmp:2 pear", db)
			term := screentest.Start(t, 80, 24, p)
			for _, line := range []string{
				test.first,
				"list tmp:* | xargs kvsh t.kv del",
				`list tmp:2 | sed "s/^/kv""sh del /" | sh`,
				"!kvsh del tmp:1",
				"get tmp:1 | kvsh other.kv set -i copy",
			} {
				term.Finish(line + "\r")
				term.WaitLine(test.prompt)
			}

			if _, left, _ := invoke(t, "", db, "list"); left != "tmp:1\ntmp:2\n" {
				t.Errorf("the keys = %q, want both:\n%s", left, term.WaitLine(test.prompt))
			}
			if _, copied, _ := invoke(t, "", filepath.Join(p.Dir, "other.kv"), "list"); copied != "copy\n" {
				t.Errorf("the keys of other.kv = %q, want copy:\n%s", copied, term.WaitLine(test.prompt))
			}
		})
	}
}

// A commit ends a transaction that began as a dry run, so the next write is real.
func TestCommitEndsDryTransaction(t *testing.T) {
	p := shellProcess(t)
	p.Dir, p.Args = t.TempDir(), []string{p.Args[0], "t.kv"}
	term := screentest.Start(t, 80, 24, p)
	term.Finish("begin --dry-run; set a 1\r")
	term.WaitLine("[dry-run] t.kv(tx:1)> |")
	term.Finish("commit; set b 2\r")
	screen := term.WaitLine("t.kv> |")
	if _, keys, _ := invoke(t, "", filepath.Join(p.Dir, "t.kv"), "list"); keys != "b\n" {
		t.Errorf("the keys = %q, want b:\n%s", keys, screen)
	}
}
