package acceptance

import (
	"os"
	"strings"
	"testing"

	"kvsh/cmd/internal/process/terminal"
)

func TestVerifySaysIntact(t *testing.T) {
	f := enterBackupFolder(t)
	f.run("a.kv", "-c", "set a 1; snapshot save s.kvs; snapshot save s.kvs.age --encrypt-to self")
	if err := os.WriteFile("empty.kvs", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	withoutKey := backupFolder{t, f.identity + ".missing"}
	for _, c := range []struct {
		folder           backupFolder
		operands         string
		isTerminal, want bool
	}{
		{f, "s.kvs", true, true},
		{f, "s.kvs s.kvs.age", true, true},
		{f, "s.kvs", false, false},
		{f, "s.kvs -q", true, false},
		{f, "s.kvs empty.kvs", true, false},
		{withoutKey, "s.kvs s.kvs.age", true, false},
	} {
		streams := terminal.Streams{OutTerminal: c.isTerminal, Width: func() int { return 80 }}
		_, _, errs := c.folder.try(streams, strings.Fields("a.kv snapshot verify "+c.operands)...)
		got := strings.HasSuffix(errs, "the backup is intact\n") || strings.HasSuffix(errs, "the 2 backups are intact\n")
		if got != c.want {
			t.Errorf("verify %s (terminal: %v) says %q, want a verdict: %v", c.operands, c.isTerminal, errs, c.want)
		}
	}
}
