// Command startup fails if kvsh has become more expensive to start. Run it at the top of the
// repository:
//
//	go run ./scripts/startup
//
// Every command pays for the initialization of every package, and for the page faults of a larger
// program. Unlike times, these figures do not depend on the load of the machine. They do depend on
// the platform and the version of Go, so the check is not a test, and is skipped under any others.
package main

import (
	"debug/elf"
	"errors"
	"fmt"
	"go/version"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
)

// The limits were measured with this version of Go, on this platform.
const (
	limitsGo       = "go1.27"
	limitsPlatform = "linux/amd64"
)

// Raise a limit only with a reason in the commit message.
var limits = cost{initBytes: 176_000, initAllocations: 1355, codeKiB: 9890}

// A cost is what a program pays at every start.
type cost struct {
	initBytes       uint64 // allocated while packages are initialized
	initAllocations uint64
	codeKiB         uint64 // of machine code
}

func main() {
	if err := run(os.Stdout, runtime.Version(), runtime.GOOS+"/"+runtime.GOARCH); err != nil {
		fmt.Fprintf(os.Stderr, "startup: %v\n", err)
		os.Exit(1)
	}
}

func run(out io.Writer, goVersion, platform string) error {
	if version.Lang(goVersion) != limitsGo || platform != limitsPlatform {
		fmt.Fprintf(out, "skipped: the limits on startup are for %s on %s, and this is %s on %s\n", limitsGo, limitsPlatform, goVersion, platform)
		return nil
	}
	dir, err := os.MkdirTemp("", "kvsh-startup")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	program := filepath.Join(dir, "kvsh")
	build := exec.Command("go", "build", "-trimpath", "-ldflags", "-s -w", "-o", program, ".")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if said, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("build kvsh: %w\n%s", err, said)
	}
	measured, err := measure(program)
	if err != nil {
		return err
	}
	return compare(out, measured, limits)
}

// starts is how often measure starts the program. Some maps of the standard library allocate once
// more if their randomly seeded hashes collide, so the start with the fewest allocations counts.
const starts = 10

func measure(program string) (cost, error) {
	var measured cost
	for i := range starts {
		start := exec.Command(program, "--version")
		start.Env = []string{"GODEBUG=inittrace=1", "GOMAXPROCS=1"} // Pools allocate for each processor.
		trace, err := start.CombinedOutput()
		if err != nil {
			return cost{}, fmt.Errorf("run kvsh: %w\n%s", err, trace)
		}
		thisStart := parseTrace(string(trace))
		if i == 0 || thisStart.initAllocations < measured.initAllocations {
			measured = thisStart
		}
	}

	file, err := elf.Open(program)
	if err != nil {
		return cost{}, err
	}
	defer file.Close()
	measured.codeKiB = file.Section(".text").Size >> 10
	return measured, nil
}

// parseTrace adds up lines such as "init os @0.2 ms, 0.1 ms clock, 4608 bytes, 20 allocs".
func parseTrace(trace string) (sum cost) {
	for line := range strings.Lines(trace) {
		var bytes, allocations uint64
		_, figures, _ := strings.Cut(line, " clock, ")
		if _, err := fmt.Sscanf(figures, "%d bytes, %d allocs", &bytes, &allocations); err == nil {
			sum.initBytes += bytes
			sum.initAllocations += allocations
		}
	}
	return sum
}

// compare prints each figure with its limit. It returns an error if one is missing or too high.
func compare(out io.Writer, measured, limits cost) error {
	const traceHint = "GODEBUG=inittrace=1 kvsh --version"
	var failures []error
	for _, figure := range []struct {
		name, hint string
		got, limit uint64
	}{
		{"bytes allocated by initialization", traceHint, measured.initBytes, limits.initBytes},
		{"allocations by initialization", traceHint, measured.initAllocations, limits.initAllocations},
		{"KiB of machine code", "go tool nm -size -sort size on an unstripped build", measured.codeKiB, limits.codeKiB},
	} {
		fmt.Fprintf(out, "startup: %d %s (limit %d)\n", figure.got, figure.name, figure.limit)
		switch {
		case figure.got == 0:
			failures = append(failures, fmt.Errorf("cannot measure the %s", figure.name))
		case figure.got > figure.limit:
			failures = append(failures, fmt.Errorf("too many %s; see %s", figure.name, figure.hint))
		}
	}
	return errors.Join(failures...)
}
