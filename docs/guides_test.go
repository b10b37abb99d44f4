package docs

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// The index links to every page. A page is in the program, as a guide, unless it is for
// contributors.
func TestIndex(t *testing.T) {
	forContributors := []string{"benchmarks.md", "design.md", "testing.md"}
	index, err := pages.ReadFile("README.md")
	if err != nil {
		t.Fatal(err)
	}

	files, _ := filepath.Glob("*.md")
	for _, file := range files {
		if file == "README.md" {
			continue
		}
		if !strings.Contains(string(index), "]("+file+")") {
			t.Errorf("the index does not list %s", file)
		}

		want := !slices.Contains(forContributors, file)
		_, err := pages.ReadFile(file)
		if isEmbedded := err == nil; isEmbedded != want {
			t.Errorf("%s is embedded: %v, want %v", file, isEmbedded, want)
			continue
		}
		if _, isGuide := Guide(strings.TrimSuffix(file, ".md")); isGuide != want {
			t.Errorf("%s is a guide: %v, want %v", file, isGuide, want)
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
