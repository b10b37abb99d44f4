package acceptance

import (
	"os"
	"strings"
	"testing"
)

// typeAtPrompt types lines into the interactive shell of t.kv, and returns all that it prints.
func typeAtPrompt(t *testing.T, lines ...string) string { return atPrompt(t, "t.kv", lines...) }

func TestRedirectRemarksOnJSONName(t *testing.T) {
	t.Chdir(t.TempDir())
	invoke(t, "", "t.kv", "mset", "1", "2", "doc", "{\t\"a\": 1\n}")
	for line, want := range map[string]string{
		"list -v > f.json":         `", with tabs; -m json writes JSON`,
		"list > f.JSON":            `", as plain text; -m json writes JSON`,
		"list -v > f.jsonl":        `", with tabs; -m jsonl writes JSON lines`,
		"list -v -m json > f.json": `"f.json"`,
		"list -v --json > f.jsonl": `"f.jsonl"`,
		"get doc > f.json":         `"f.json"`,
		"export > f.json":          `"f.json"`,
	} {
		if got := typeAtPrompt(t, line); !strings.Contains(got, want+"\n") {
			t.Errorf("%s says %q, want a line that ends in %s", line, got, want)
		}
	}
}

func TestRedirectReportsAFullDiskBesideAnAnswer(t *testing.T) {
	if _, err := os.Stat("/dev/full"); err != nil {
		t.Skip(err)
	}
	t.Chdir(t.TempDir())
	if screen := typeAtPrompt(t, "set a 1", "set a 2", "diff 1 > /dev/full"); !strings.Contains(screen, "no space") {
		t.Errorf("the prompt shows %q, want the full disk", screen)
	}
}
