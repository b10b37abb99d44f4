package shell_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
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
