package main

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// roundsLine is what package search logs at the end of a random test.
var roundsLine = regexp.MustCompile(`search: (\d+) rounds\n`)

// logLine is the first line of a message that a test has logged.
var logLine = regexp.MustCompile(`^ +(\S+\.go):\d+: (.*)`)

// A report follows the events of go test and prints what a person needs to see.
type report struct {
	out     io.Writer
	running map[string]*packageRun

	passed, failed int            // top-level tests
	rounds         int            // of all random tests
	skipped        map[string]int // tests and subtests, by reason
}

// A packageRun is a package whose tests are running.
type packageRun struct {
	lastEvent time.Time
	output    map[string][]string // of each test that has not ended; "" is the package itself

	// active holds the tests that have started, and have neither ended nor paused in t.Parallel.
	active map[string]bool
}

func newReport(out io.Writer) *report {
	return &report{out: out, running: map[string]*packageRun{}, skipped: map[string]int{}}
}

func (r *report) add(e event) {
	if e.Package == "" {
		fmt.Fprint(r.out, e.Output) // from the compiler
		return
	}
	p := r.running[e.Package]
	if p == nil {
		p = &packageRun{output: map[string][]string{}, active: map[string]bool{}}
		r.running[e.Package] = p
	}
	p.lastEvent = time.Now()
	switch e.Action {
	case "run", "cont":
		p.active[e.Test] = true
	case "pause":
		delete(p.active, e.Test)
	case "output":
		r.addOutput(p, e)
	case "pass", "fail", "skip":
		if e.Test == "" {
			r.endPackage(p, e)
		} else {
			r.endTest(p, e)
		}
	}
}

func (r *report) addOutput(p *packageRun, e event) {
	if m := roundsLine.FindStringSubmatch(e.Output); m != nil {
		n, _ := strconv.Atoi(m[1])
		r.rounds += n
	}
	if !strings.HasPrefix(e.Output, "=== ") && !strings.Contains(e.Output, "--- SKIP: ") {
		p.output[e.Test] = append(p.output[e.Test], e.Output)
	}
}

func (r *report) endTest(p *packageRun, e event) {
	output := p.output[e.Test]
	delete(p.output, e.Test)
	delete(p.active, e.Test)
	topLevel := !strings.Contains(e.Test, "/")
	switch e.Action {
	case "skip":
		r.skipped[skipReason(output)]++
	case "fail":
		fmt.Fprint(r.out, strings.Join(output, ""))
		if topLevel {
			r.failed++
		}
	case "pass":
		if topLevel {
			r.passed++
		}
	}
}

// skipReason returns the first line of the last message in the output of a skipped test.
func skipReason(output []string) string {
	const scriptLog = "testscript.go" // logs the whole script after the reason
	for _, line := range slices.Backward(output) {
		if m := logLine.FindStringSubmatch(line); m != nil && m[1] != scriptLog {
			return m[2]
		}
	}
	return "no reason given"
}

func (r *report) endPackage(p *packageRun, e event) {
	delete(r.running, e.Package)
	switch e.Action {
	case "pass":
		fmt.Fprintf(r.out, "ok    %s  %.1fs\n", e.Package, e.Elapsed)
	case "fail":
		// Tests that never ended hold the panic or the dump of the goroutines.
		for _, test := range slices.Backward(slices.Sorted(maps.Keys(p.output))) {
			if test != "" {
				fmt.Fprintf(r.out, "--- UNFINISHED: %s\n", test)
			}
			fmt.Fprint(r.out, strings.Join(p.output[test], ""))
		}
	}
}

// findHang returns an error if a running package has had no event for the given time. The error
// names the active tests, because a CI service may show only the end of a long goroutine dump.
func (r *report) findHang(limit time.Duration) error {
	for name, p := range r.running {
		if time.Since(p.lastEvent) > limit {
			tests := strings.Join(slices.Sorted(maps.Keys(p.active)), ", ")
			return fmt.Errorf("%s hangs: it was silent for %v while running %s", name, limit, cmp.Or(tests, "no test"))
		}
	}
	return nil
}

func (r *report) printSummary() {
	fmt.Fprintf(r.out, "rounds: %d\n", r.rounds)
	skipped := 0
	for _, reason := range slices.Sorted(maps.Keys(r.skipped)) {
		fmt.Fprintf(r.out, "skipped: %s (%d)\n", reason, r.skipped[reason])
		skipped += r.skipped[reason]
	}
	fmt.Fprintf(r.out, "%d passed, %d failed, %d skipped\n", r.passed, r.failed, skipped)
}
