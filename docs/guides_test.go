package docs

import (
	"path/filepath"
	"strings"
	"testing"
)

// The index lists every page.
func TestIndex(t *testing.T) {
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
		"family":          "reference#column-families",
		"column-families": "reference#column-families",
		"vi":              "shell#vi-mode",
		"rate limit":      "recipes#rate-limits",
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
