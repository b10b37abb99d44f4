package shell

import (
	"context"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"kvsh/engine/ospath"
	"kvsh/repl"
)

// completePrograms completes the name of a program in the directories of path, a value of PATH.
func completePrograms(path, word string) lookup {
	return func(context.Context) (found repl.Completion) {
		files := map[string][]string{} // by name
		for _, dir := range filepath.SplitList(path) {
			if !filepath.IsAbs(dir) { // kvsh does not run programs from there
				continue
			}
			entries, _ := os.ReadDir(dir) // PATH often names directories that do not exist
			for _, e := range entries {
				if strings.HasPrefix(e.Name(), word) {
					files[e.Name()] = append(files[e.Name()], ospath.Join(dir, e.Name()))
				}
			}
		}
		names := slices.Sorted(maps.Keys(files))
		for _, name := range names {
			if len(found.Candidates) == completionLimit {
				found.Greatest = names[len(names)-1]
				break
			}
			if slices.ContainsFunc(files[name], isExecutable) {
				found.Candidates = append(found.Candidates, repl.Candidate{Text: name})
			}
		}
		return found
	}
}

func isExecutable(file string) bool {
	_, err := exec.LookPath(file)
	return err == nil
}
