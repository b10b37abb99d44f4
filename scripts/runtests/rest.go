package main

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"kvsh/scripts/testenv"
)

// A rest collects the tests that a quick run has skipped or shortened.
type rest struct {
	packages   []string        // in the order in which they started
	incomplete map[string]bool // by package
	patterns   map[string]bool // alternatives for -run
}

func newRest() *rest { return &rest{incomplete: map[string]bool{}, patterns: map[string]bool{}} }

func (r *rest) add(e event) {
	if e.Action == "start" {
		r.packages = append(r.packages, e.Package)
	}
	if !strings.HasSuffix(e.Output, ": "+testenv.LeftOut+"\n") {
		return
	}
	// A subtest may depend on those before it, so the whole test is repeated. Only scripts are
	// known to be independent.
	names := strings.Split(e.Test, "/")
	pattern := "^" + names[0] + "$"
	if names[0] == "TestScripts" && len(names) > 1 {
		pattern += "/^" + regexp.QuoteMeta(names[1]) + "$"
	}
	r.incomplete[e.Package], r.patterns[pattern] = true, true
}

// write stores the arguments of go test that select the tests, one on each line.
func (r *rest) write(path string) error {
	const noTest = "^$" // An empty pattern would select all tests.
	patterns := append(slices.Sorted(maps.Keys(r.patterns)), noTest)
	lines := "-run=" + strings.Join(patterns, "|") + "\n"
	for _, name := range r.packages {
		if r.incomplete[name] {
			lines += name + "\n"
		}
	}
	return os.WriteFile(path, []byte(lines), 0o666)
}
