package shell_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"kvsh/cmd"
	"kvsh/cmd/internal/shell"
)

func TestPipeDatabaseDoesNotDependOnSize(t *testing.T) {
	scripts := t.TempDir()
	for name, text := range map[string]string{"opens": ".open b.kv; get k", "opens-last": "get -d b.kv k; .open b.kv"} {
		if err := os.WriteFile(filepath.Join(scripts, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	for line, want := range map[string]string{
		"get -d b.kv k":                      "t.kv",
		"show --db=b.kv k":                   "t.kv",
		"count -d b.kv":                      "t.kv",
		"info -d b.kv --json":                "t.kv",
		"get -d b.kv k --timer":              "t.kv",
		"begin -d b.kv; get k":               "t.kv",
		".read '" + scripts + "/opens-last'": "t.kv",
		".read '" + scripts + "/opens'":      "b.kv",
		"get -d b.kv k --json":               "b.kv",
		".set mode csv; get -d b.kv k":       "b.kv",
		"list -v -d b.kv":                    "b.kv",
		"list -d b.kv nothing*":              "b.kv",
		"-d b.kv export":                     "b.kv",
		"kvsh b.kv grep x":                   "b.kv",
		"begin -d b.kv; list":                "b.kv",
	} {
		// The larger value exceeds the buffer of the output.
		for _, size := range []int{1, 70_000} {
			_, out := typeAtPrompt(t, "set -d b.kv k "+strings.Repeat("x", size)+"\n"+line+" | printenv KVSH_DB > db")
			db, _ := os.ReadFile("db")
			if got := filepath.Base(strings.TrimSpace(string(db))); got != want {
				t.Errorf("with %d bytes, the pipe of %q got %q, want %q\n%s", size, line, got, want, out)
			}
		}
	}
}

func TestPipeFromOtherDatabaseRefusesOnlyUnnamedWrites(t *testing.T) {
	refused := []string{
		"xargs kvsh del", "kvsh import", "xargs -I{} kvsh del {}", "kvsh", "kvsh -f -", "kvsh -c 'del a'",
		`xargs -n1 sh -c 'kvsh del "$0"'`, `while read l; do kvsh $l; done`, "xargs -I{} kvsh ttl {} 1h",
		"KVSH_DB=t.kv sort | xargs kvsh del", "kvsh t.kv import; kvsh del a", "kvsh lock l -- kvsh del a",
		"sed 's/^/kvsh del /' | sh", `awk '{system("kvsh del " $1)}'`, "xargs kvsh conflicts --take",
	}
	allowed := []string{
		"xargs kvsh get", "xargs -n1 kvsh ttl", "xargs kvsh conflicts", "sed 's/^/kvsh get /' | sh",
		"xargs kvsh t.kv del", "xargs kvsh del -d b.kv", "KVSH_DB=t.kv xargs kvsh del",
		"(export KVSH_DB=t.kv; xargs kvsh del)", `xargs kvsh "$db" del`, `kvsh "$KVSH_DB"`, "kvsh restore - --to c.kv",
		"xargs kvsh del --dry-run", "kvsh --readonly", "sed 's/^/kvsh del /' > del.sh", "ssh host kvsh import",
	}
	s, _ := typeAtPrompt(t, "set a 1")
	if err := os.Symlink("t.kv", "link.kv"); err != nil {
		t.Fatal(err)
	}

	// The check runs nothing.
	r := &shell.Runner{Tree: cmd.NewRoot}
	for _, text := range slices.Concat(refused, allowed) {
		wantsRefusal := slices.Contains(refused, text)
		if err := shell.CheckPipeDatabase(r, s, text, "b.kv"); (err != nil) != wantsRefusal {
			t.Errorf("checkPipeDatabase(%q) = %v, want a refusal: %v", text, err, wantsRefusal)
		}
		for _, open := range []string{"t.kv", "./t.kv/", "link.kv"} {
			if err := shell.CheckPipeDatabase(r, s, text, open); err != nil {
				t.Errorf("checkPipeDatabase(%q, %q) = %v, want nil", text, open, err)
			}
		}
	}
}
