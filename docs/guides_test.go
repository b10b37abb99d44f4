package docs

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// The index lists every page, in the same words as the table in the project's README.
func TestIndex(t *testing.T) {
	readme, err := os.ReadFile("../README.md")
	if err != nil {
		t.Fatal(err)
	}
	index, err := os.ReadFile("README.md")
	if err != nil {
		t.Fatal(err)
	}
	var want, got []string
	for line := range strings.Lines(string(readme)) {
		if strings.HasPrefix(line, "| [") && strings.Contains(line, "](docs/") {
			want = append(want, strings.ReplaceAll(line, "](docs/", "]("))
		}
	}
	for line := range strings.Lines(string(index)) {
		if strings.HasPrefix(line, "| [") {
			got = append(got, line)
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("the index has the rows\n%swant the same rows as in ../README.md:\n%s", strings.Join(got, ""), strings.Join(want, ""))
	}
	files, _ := filepath.Glob("*.md")
	for _, file := range files {
		if _, ok := Guide(strings.TrimSuffix(file, ".md")); !ok && file != "README.md" {
			t.Errorf("the index does not list %s", file)
		}
	}
}

func TestSearch(t *testing.T) {
	for phrase, want := range map[string]string{
		"cron":            "backup#cron",
		"Crash":           "recovery#after-a-crash",
		"family":          "tutorial#column-families",
		"column-families": "tutorial#column-families",
		"vi":              "shell#vi-mode",
		"rate limit":      "scripting#rate-limits",
		"backups":         "backup#",
		"MAILTO":          "backup#cron", // not in a heading
		"cro":             "",
		"?":               "",
	} {
		got := ""
		if matches := Search(phrase); len(matches) > 0 {
			got = matches[0].Guide + "#" + matches[0].Anchor
		}
		if got != want {
			t.Errorf("Search(%q) begins with %q, want %q", phrase, got, want)
		}
	}
}
