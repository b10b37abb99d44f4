package shell_test

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"kvsh/cmd"
	"kvsh/cmd/internal/session"
	"kvsh/cmd/internal/shell"
	"kvsh/cmd/internal/terminal"
)

// writingPipes may write to a.kv, which is also called link.kv, and harmlessPipes cannot.
var (
	writingPipes = []string{
		"xargs kvsh del", "xargs kvsh a.kv del", "xargs /usr/bin/kvsh -q ./a.kv/ del", "xargs kvsh del --db=link.kv",
		"xargs kvsh ~/a.kv del", "xargs kvsh a*.kv del", `xargs kvsh "$KVSH_DB" del`, `xargs kvsh -d "$other" del`,
		"kvsh", "kvsh -f -", "kvsh -c 'del a' -c count", "kvsh-remote import", "grep a|xargs kvsh del 2>&1",
		`while read k; do kvsh del "$k"; done`, `xargs -n1 sh -c 'kvsh del "$0"'`, `echo "$(kvsh incr n)"`,
		"kvsh count --dry-run && kvsh del a", "kvsh del a # --dry-run", "kvsh del --dry-run=false a",
		"kvsh set a --dry-run", "kvsh del -M --dry-run a", "kvsh del -- --dry-run",
		"kvsh $(pwd)/a.kv import", "kvsh $(pwd)/a.kv/. import", "xargs -I{} kvsh {}.kv set a 1", "kvsh -d ${x:-a.kv} import",
		"kvsh -d ${y:-${x}}.kv import",
		"kvsh b.kv sync a.kv", "kvsh b.kv send a.kv", "kvsh b.kv restore s.kvs --to a.kv",
		"kvsh lock l -- kvsh del a", "kvsh --dry-run exec app: -- kvsh del a",
	}
	harmlessPipes = []string{
		"xargs kvsh get", "kvsh get del", "kvsh help del", "kvsh del -h", "kvsh --version", "kvsh -c 'get a; count'",
		"xargs kvsh del --dry-run", "kvsh --dry-run", "kvsh set a b --dry-run", "kvsh del $(cat) --dry-run", "kvsh --readonly",
		"kvsh -q b.kv import", "kvsh import -d b.kv", "kvsh other/a.kv import", "kvsh $HOME/b.kv", "KVSH_DB=b.kv kvsh import",
		"kvsh b.kv set a.kv 1", "kvsh restore s.kvs --to b.kv", "kvsh send b.kv", "kvsh snapshot save s.kvs",
		"kvsh b.kv lock l -- kvsh del a", "kvsh try --dry-run -- kvsh del a",
		"kvsh out-$(date +%F).kv import", "kvsh $(date +%F)-out.kv import", "xargs -I{} kvsh part-{}.kv set a 1",
		"grep kvsh", "xargs echo kvsh del", "sort > kvsh", "sed 's/^/kvsh del /'",
	}
)

// dryRunCheck returns the check of pipes in a dry run on a.kv in dir. The check runs nothing.
func dryRunCheck(dir string) func(text string) error {
	environment := func(name string) (string, bool) { return map[string]string{"HOME": dir}[name], name == "HOME" }
	s := session.NewSession(terminal.Streams{Out: io.Discard, Err: io.Discard, LookupEnv: environment})
	s.Settings.DB, s.Settings.DryRun = filepath.Join(dir, "a.kv"), true
	return func(text string) error { return shell.CheckDryRunPipe(&shell.Runner{Tree: cmd.NewRoot}, s, text) }
}

func TestDryRunRefusesOnlyPipesThatMayWrite(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	if err := errors.Join(os.Mkdir("a.kv", 0o700), os.Symlink("a.kv", "link.kv")); err != nil {
		t.Fatal(err)
	}
	check := dryRunCheck(dir)
	for _, text := range slices.Concat(writingPipes, harmlessPipes) {
		wantsRefusal := slices.Contains(writingPipes, text)
		if err := check(text); (err != nil) != wantsRefusal {
			t.Errorf("checkDryRunPipe(%q) = %v, want a refusal: %v", text, err, wantsRefusal)
		}
	}
}

func TestDryRunKnowsOtherNamesOfAServer(t *testing.T) {
	noEnvironment := func(string) (string, bool) { return "", false }
	s := session.NewSession(terminal.Streams{Out: io.Discard, Err: io.Discard, LookupEnv: noEnvironment})
	s.Settings.DB, s.Settings.DryRun = "redis://a.invalid/shop", true
	for text, wantsRefusal := range map[string]bool{
		"kvsh redis://b.invalid/shop del k":  true,
		"kvsh redis://a.invalid/other del k": false,
		`kvsh -d "$KVSH_DB" del k`:           true,
	} {
		if err := shell.CheckDryRunPipe(&shell.Runner{Tree: cmd.NewRoot}, s, text); (err != nil) != wantsRefusal {
			t.Errorf("checkDryRunPipe(%q) = %v, want a refusal: %v", text, err, wantsRefusal)
		}
	}
}

// FuzzDryRunPipe checks that no text hides a write that comes before it.
func FuzzDryRunPipe(f *testing.F) {
	check := dryRunCheck(f.TempDir())
	for _, text := range writingPipes {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		text = strings.ReplaceAll(text, "/", "") // Stay away from other directories.
		_ = check(text)
		if check("kvsh del a;"+text) == nil {
			t.Fatalf("%q hides a write", text)
		}
	})
}
