//go:build linux

package blackbox

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"kvsh/scripts/testenv"
)

// traceInit runs init under strace, and returns the trace.
func (d db) traceInit(t *testing.T, straceFlags ...string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "trace")
	args := slices.Concat([]string{"-f", "-qq", "-o", file}, straceFlags, []string{program, "-d", string(d), "init"})
	c := exec.Command("strace", args...)
	c.Env = environment(filepath.Dir(string(d)))
	_ = c.Run() // It fails if init is killed.
	trace, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(trace)
}

// countCalls returns how often each system call begins in a trace.
func countCalls(trace string) map[string]int {
	counts := map[string]int{}
	for _, match := range regexp.MustCompile(`(?m)^\d+ +(\w+)\(`).FindAllStringSubmatch(trace, -1) {
		counts[match[1]]++
	}
	return counts
}

func TestInitFinishesAfterAKill(t *testing.T) {
	testenv.Slow(t)
	need(t, "strace")
	if out, err := exec.Command("strace", "-f", "-e", "trace=none", "-e", "inject=fsync:signal=KILL:when=9", "true").CombinedOutput(); err != nil {
		t.Skipf("strace cannot inject signals here: %v, %s", err, short(string(out)))
	}
	t.Parallel()

	whole := newDB(t)
	counts := countCalls(whole.traceInit(t))
	wantFiles := whole.topFiles(t)

	kills, unfinished := 0, 0
	for _, call := range slices.Sorted(maps.Keys(counts)) {
		for n := 1; n <= counts[call]; n++ {
			// strace counts the calls of each thread, so a run may end before it reaches the kill.
			d := newDB(t)
			if !strings.Contains(d.traceInit(t, "-e", fmt.Sprintf("inject=%s:signal=KILL:when=%d", call, n)), "SIGKILL") {
				continue
			}
			kills++
			if files := d.topFiles(t); len(files) > 0 && !slices.Equal(files, wantFiles) {
				unfinished++
			}

			for _, line := range []string{"init", "check", "count", "set k v", "check"} {
				if r := d.run(t, "", strings.Fields("-q --strict "+line)...); r.code != 0 || r.stderr != "" {
					t.Fatalf("after a kill at %s number %d: %s = exit %d, %q", call, n, line, r.code, r.stderr)
				}
				if files := d.topFiles(t); line == "init" && !slices.Equal(files, wantFiles) {
					t.Errorf("after a kill at %s number %d: a second init leaves %q, want %q", call, n, files, wantFiles)
				}
			}
		}
	}

	t.Logf("%d kills, of which %d left an unfinished directory", kills, unfinished)
	if unfinished == 0 {
		t.Error("no kill has interrupted the creation")
	}
}

// topFiles returns the sorted names in the directory of the database, which need not exist.
func (d db) topFiles(t *testing.T) (names []string) {
	entries, err := os.ReadDir(string(d))
	if err != nil && !os.IsNotExist(err) {
		t.Fatal(err)
	}
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

// Three strict jobs run init before their write, while three others simply write.
func TestInitRacesWithWrites(t *testing.T) {
	t.Parallel()
	const jobs = 6
	for range testenv.SizeFor(t, 5, 50) {
		d := newDB(t)
		var wg sync.WaitGroup
		for job := range jobs {
			lines := []string{"incr n"}
			if job%2 == 0 {
				lines = []string{"--strict init", "--strict get --default 0 n", "--strict incr n"}
			}
			wg.Go(func() {
				for _, line := range lines {
					if out, err := d.command(t.Context(), strings.Fields(line)...).CombinedOutput(); err != nil {
						t.Errorf("%s: %v: %s", line, err, out)
					}
				}
			})
		}
		wg.Wait()

		if got := strings.TrimSpace(d.must(t, "", "get", "n")); got != fmt.Sprint(jobs) {
			t.Errorf("n = %s after %d increments", got, jobs)
		}
		d.must(t, "", "check")
	}
}
