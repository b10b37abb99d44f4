package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// try builds the tests with the mutant and runs them until one fails.
func (m *mutant) try(root, temp string, b build, o *options) (v verdict) {
	if v.err = os.Mkdir(temp, 0o700); v.err != nil {
		return v
	}
	defer os.RemoveAll(temp)
	dir, err := m.testDir(root)
	if err != nil {
		v.err = err
		return v
	}
	binary := filepath.Join(temp, "test")
	compile := exec.Command("go", "test", "-c", "-vet=off", "-ldflags=-s -w "+b.ldflags, "-overlay", b.overlay, "-o", binary, "./"+dir)
	compile.Dir = root
	if out, err := compile.CombinedOutput(); err != nil {
		v.err = fmt.Errorf("does not compile: %s", strings.ReplaceAll(strings.TrimSpace(string(out)), "\n", " / "))
		return v
	}
	ctx, cancel := context.WithTimeout(context.Background(), o.limit)
	defer cancel()
	for _, run := range m.runs(o) {
		c := exec.CommandContext(ctx, binary, "-test.failfast", "-test.timeout", (2 * o.limit).String(), "-test.run", run.tests)
		c.Env = append(os.Environ(), "KVSH_SEARCH="+run.search)
		c.Dir = filepath.Join(root, dir)
		out, err := c.CombinedOutput()
		if ctx.Err() != nil {
			// Slow is not noticed: no mutant makes a test run for ever.
			v.err = fmt.Errorf("the tests took longer than %v", o.limit)
			return v
		}
		if err != nil {
			v.by, v.why = blame(string(out))
			if run.search == searchBudget {
				v.err = checkSeed(c.Dir, string(out))
			}
			return v
		}
	}
	return v
}

// searchBudget is how long a random test looks for a seed that notices a mutant.
const searchBudget = "1m"

// A testRun is one invocation of the tests, with its -test.run and KVSH_SEARCH.
type testRun struct{ tests, search string }

// runs returns the invocations to try, cheapest first.
func (m *mutant) runs(o *options) []testRun {
	fixed := ""
	if o.quick {
		fixed = "off"
	}
	runs := []testRun{{m.tests, fixed}}
	if !o.quick {
		runs = append(runs, testRun{m.tests, searchBudget})
	}
	if !o.likely {
		runs = append(runs, testRun{".", fixed})
	}
	return runs
}

// failedSeed is what package search logs for a test that fails.
var failedSeed = regexp.MustCompile(`search: failed with (\S+) (KVSH_SEED=\d+)`)

// checkSeed returns an error if the new seed with which a test has failed also fails without the mutant. Such a seed
// has found an unrelated bug.
func checkSeed(dir, out string) error {
	match := failedSeed.FindStringSubmatch(out)
	if match == nil {
		return nil // the process has crashed
	}
	c := exec.Command("go", "test", "-count=1", "-run", "^"+match[1]+"$", ".")
	c.Dir, c.Env = dir, append(os.Environ(), "KVSH_SEARCH=", match[2])
	if err := c.Run(); err != nil {
		return fmt.Errorf("fails without the mutant too: %s", match[0])
	}
	return nil
}

// testDir returns the folder of the package that has the tests that are likely to notice. If there are none in the part of the tree
// that has the mutant, they are tests of the commands.
func (m *mutant) testDir(root string) (string, error) {
	top, _, _ := strings.Cut(m.file, "/")
	dir, err := m.testDirBelow(root, top)
	if err != nil {
		return m.testDirBelow(root, "cmd")
	}
	return dir, nil
}

// testNames returns the functions that m.tests selects, without any subtests.
func (m *mutant) testNames() []string {
	functions, _, _ := strings.Cut(m.tests, "/")
	return strings.Split(strings.Trim(functions, "^()$"), "|")
}

func (m *mutant) testDirBelow(root, top string) (dir string, err error) {
	names := m.testNames()
	tests, err := testsBelow(filepath.Join(root, top))
	if i := slices.IndexFunc(tests, func(t testFunction) bool { return slices.Contains(names, t.name) }); i >= 0 {
		dir = tests[i].dir
	}
	if err == nil && dir == "" {
		err = fmt.Errorf("no such tests: %s", m.tests)
	}
	if err != nil {
		return "", err
	}
	return filepath.Rel(root, dir)
}

type testFunction struct{ name, dir string }

var testDeclaration = regexp.MustCompile(`\nfunc (Test\w+)\(t \*testing\.T\)`)

// knownTests caches the results of testsBelow, which every mutant asks for.
var knownTests sync.Map

// testsBelow returns the tests in a directory tree, in the order of their paths.
func testsBelow(top string) (tests []testFunction, err error) {
	if known, ok := knownTests.Load(top); ok {
		return known.([]testFunction), nil
	}
	err = filepath.WalkDir(top, func(path string, _ os.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := os.ReadFile(path)
		for _, match := range testDeclaration.FindAllSubmatch(source, -1) {
			tests = append(tests, testFunction{string(match[1]), filepath.Dir(path)})
		}
		return err
	})
	if err == nil {
		knownTests.Store(top, tests)
	}
	return tests, err
}

// source returns the text of the mutant's file, with the replacement made.
func (m *mutant) source(root string) (string, error) {
	b, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(m.file)))
	if err != nil {
		return "", err
	}
	if n := strings.Count(string(b), m.old); n != 1 {
		return "", fmt.Errorf("%s has the text %d times, want once: %q", m.file, n, m.old)
	}
	return strings.Replace(string(b), m.old, m.new, 1), nil
}

// failed is the line of a test that failed, or of an example.
var failed = regexp.MustCompile(`(?m)^--- FAIL: (\S+)`)

// blame says which test failed, and the first thing it said.
func blame(out string) (by, why string) {
	by = "a panic"
	at := failed.FindStringSubmatchIndex(out)
	if at != nil {
		by = out[at[2]:at[3]]
		out = out[at[1]:]
	}
	for line := range strings.Lines(out) {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "(") || strings.Contains(line, "KVSH_SEED") || strings.HasPrefix(line, "---") {
			continue
		}
		return by, line
	}
	return by, ""
}
