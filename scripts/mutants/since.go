package main

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
)

// changedSince returns the mutants whose files differ between a commit and the working tree.
func changedSince(root, commit string, all []mutant) ([]mutant, error) {
	diff := exec.Command("git", "diff", "--name-only", "--relative", "-z", commit, "--")
	diff.Dir, diff.Stderr = root, os.Stderr
	out, err := diff.Output()
	if err != nil {
		return nil, fmt.Errorf("git diff %s: %w", commit, err)
	}
	files := strings.Split(string(out), "\x00")
	isUnchanged := func(m mutant) bool { return !slices.Contains(files, m.file) }
	return slices.DeleteFunc(slices.Clone(all), isUnchanged), nil
}
