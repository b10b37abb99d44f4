package shell_test

import (
	"io"
	"testing"

	"kvsh/cmd"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/cmd/internal/session"
	"kvsh/cmd/internal/shell"
)

// FuzzWriteSearch checks that no text hides a write that comes before it.
func FuzzWriteSearch(f *testing.F) {
	noEnvironment := func(string) (string, bool) { return "", false }
	s := session.NewSession(terminal.Streams{Out: io.Discard, Err: io.Discard, LookupEnv: noEnvironment})
	s.Settings.DB = "a.kv"
	check := func(text string) error {
		return shell.CheckPipeDatabase(&shell.Runner{Tree: cmd.NewRoot}, s, text, "b.kv")
	}
	for _, text := range []string{
		"xargs kvsh del --db=link.kv", "kvsh -c 'del a' -c count", `xargs -n1 sh -c 'kvsh del "$0"'`, `echo "$(kvsh incr n)"`,
		"kvsh -d ${y:-${x}}.kv import", "kvsh b.kv restore s.kvs --to a.kv", "kvsh lock l -- kvsh del a # --dry-run",
	} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		_ = check(text)
		if check("kvsh del a;"+text) == nil {
			t.Fatalf("%q hides a write", text)
		}
	})
}
