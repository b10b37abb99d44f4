package doctest

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	sourcePath  = regexp.MustCompile("`((?:cmd|docs|engine|format|repl|scripts|man)/[a-zA-Z0-9_/.-]+)`")
	declaration = regexp.MustCompile("`([A-Za-z]+)`\\s+in\\s+`([a-z_/]+\\.go)`")
	testName    = regexp.MustCompile("`(Test[A-Za-z]+)`")
)

// checkNames reports what a page names in backquotes but the source does not have: files, packages, tests, and
// identifiers mentioned as `name` in `file.go`.
func checkNames(t *testing.T, p page) (problems []string) {
	for _, m := range sourcePath.FindAllStringSubmatch(p.source, -1) {
		_, err := os.Stat(filepath.Join(root, m[1]))
		if err != nil && !strings.Contains(m[1], "NAME") {
			problems = append(problems, fmt.Sprintf("%s names %s, which does not exist", p.path, m[1]))
		}
	}
	for _, m := range declaration.FindAllStringSubmatch(p.source, -1) {
		source, err := os.ReadFile(filepath.Join(root, m[2]))
		if err != nil || !regexp.MustCompile(`\b`+m[1]+`\b`).Match(source) {
			problems = append(problems, fmt.Sprintf("%s: %s is not in %s (error %v)", p.path, m[1], m[2], err))
		}
	}
	tests := testName.FindAllStringSubmatch(p.source, -1)
	if len(tests) == 0 {
		return problems
	}
	source := concatenate(t, repositoryFiles(t, "_test.go"))
	for _, m := range tests {
		if !strings.Contains(source, "\nfunc "+m[1]+"(") {
			problems = append(problems, fmt.Sprintf("%s names the test %s, which does not exist", p.path, m[1]))
		}
	}
	return problems
}

// concatenate returns the contents of files of the repository.
func concatenate(t *testing.T, paths []string) string {
	t.Helper()
	var all strings.Builder
	for _, path := range paths {
		content, err := os.ReadFile(filepath.Join(root, path))
		if err != nil {
			t.Fatal(err)
		}
		all.Write(content)
	}
	return all.String()
}
