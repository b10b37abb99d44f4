package tab

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"kvsh/repl"
)

// completePrograms completes the name of a program in the directories of path, a value of PATH.
func completePrograms(path, word string) lookup {
	return func(context.Context) (found repl.Completion) {
		var names []string
		for _, dir := range filepath.SplitList(path) {
			if !filepath.IsAbs(dir) { // kvsh does not run programs from there
				continue
			}
			entries, _ := os.ReadDir(dir) // PATH often names directories that do not exist
			for _, e := range entries {
				if !strings.HasPrefix(e.Name(), word) {
					continue
				}
				if _, err := exec.LookPath(filepath.Join(dir, e.Name())); err == nil {
					names = append(names, e.Name())
				}
			}
		}
		slices.Sort(names)
		names = slices.Compact(names)
		if len(names) > completionLimit {
			names, found.Greatest = names[:completionLimit], names[len(names)-1]
		}
		found.Candidates = plainCandidates(names...)
		return found
	}
}
