package tab

import (
	"cmp"
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"kvsh/cmd/internal/process/child"
	"kvsh/repl"
)

// completePrograms completes the name of a program in the directories of path, a value of PATH.
func completePrograms(path, word string) lookup {
	return func(context.Context) (found repl.Completion) {
		// Collect the paths of the matching files by name. One name can occur in several
		// directories.
		files := map[string][]string{}
		for _, dir := range filepath.SplitList(path) {
			dir = cmp.Or(dir, ".")
			entries, _ := os.ReadDir(dir) // PATH often names directories that do not exist
			for _, e := range entries {
				if strings.HasPrefix(e.Name(), word) {
					files[e.Name()] = append(files[e.Name()], dir+"/"+e.Name())
				}
			}
		}

		// Offer a name if one of its files is executable.
		names := slices.Sorted(maps.Keys(files))
		for _, name := range names {
			if len(found.Candidates) == completionLimit {
				found.Greatest = names[len(names)-1]
				break
			}
			if slices.ContainsFunc(files[name], child.IsProgram) {
				found.Candidates = append(found.Candidates, repl.Candidate{Text: name})
			}
		}
		return found
	}
}
