package arch

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// public are the packages for other programs. api.txt lists their stable names.
var public = []string{
	"kvsh/engine", "kvsh/engine/backup", "kvsh/engine/enginetest", "kvsh/engine/history", "kvsh/engine/local", "kvsh/engine/lockfile",
	"kvsh/engine/progress", "kvsh/engine/repair", "kvsh/engine/syncer", "kvsh/engine/vfs", "kvsh/format/change",
}

// The comment of a public package says which of its names are stable. The comment of every other
// package says that it is not for other programs, unless Go already enforces that.
func TestCommentsSayWhatIsPublic(t *testing.T) {
	for _, p := range list(t) {
		if strings.Contains(p.ImportPath, "/internal/") {
			continue
		}
		want := "Other programs should not use this package."
		if slices.Contains(public, p.ImportPath) {
			want = "Only the names that docs/go.md and the examples show are stable."
		}
		said := false
		for _, name := range p.GoFiles {
			text, err := os.ReadFile(filepath.Join(p.Dir, name))
			if err != nil {
				t.Fatal(err)
			}
			comment, _, _ := strings.Cut("\n"+string(text), "\npackage ")
			said = said || strings.Contains(comment, "\n// "+want)
		}
		if p.Name != "main" && len(p.GoFiles) > 0 && !said {
			t.Errorf("%s: its comment lacks the sentence %q", p.ImportPath, want)
		}
	}
}
