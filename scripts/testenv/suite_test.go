package testenv

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

func TestSlowTestsAreOptIn(t *testing.T) {
	if os.Getenv("IS_CHILD") != "" {
		Slow(t)
		return
	}
	for _, c := range []struct{ flags, all, want string }{
		{"", "", "SKIP"},
		{"-test.skip=Other", "", "SKIP"},
		{"-test.run=OptIn", "", "PASS"},
		{"", "1", "PASS"},
		{"-test.short", "", "SKIP"},
		{"-test.short", "1", "PASS"},
		{"-test.short -test.run=OptIn", "", "PASS"},
	} {
		checkOutcome(t, c.flags, c.all, c.want)
	}
}

func TestQuickRunsStartNoServer(t *testing.T) {
	if os.Getenv("IS_CHILD") != "" {
		NeedServer(t, "sh")
		return
	}
	checkOutcome(t, "", "", "SKIP")
	checkOutcome(t, "-test.short -test.run=NoServer", "1", "SKIP")
	checkOutcome(t, "", "1", "PASS")
	checkOutcome(t, "-test.run=NoServer", "", "PASS")
}

// checkOutcome runs the tests in a child process, and checks how the calling test ends there.
func checkOutcome(t *testing.T, flags, all, want string) {
	t.Helper()
	child := exec.CommandContext(t.Context(), os.Args[0], strings.Fields("-test.v "+flags)...)
	child.Env = append(os.Environ(), "IS_CHILD=1", "KVSH_SEED=", "KVSH_SEARCH=", "KVSH_TEST_ALL="+all)
	out, err := child.CombinedOutput()
	if err != nil || !strings.Contains(string(out), want+": "+t.Name()) {
		t.Errorf("with flags %q and KVSH_TEST_ALL=%s: %v, want %s:\n%s", flags, all, err, want, out)
	}
	_, own, _ := strings.Cut(string(out), t.Name())
	own, _, _ = strings.Cut(own, t.Name())
	if strings.Contains(own, LeftOut) != (want == "SKIP") {
		t.Errorf("with flags %q and KVSH_TEST_ALL=%s, the test logged %q, want %q only if it skips", flags, all, own, LeftOut)
	}
}

func TestSampleCoversEveryRowAndCase(t *testing.T) {
	for _, cases := range [][]int{{1}, {1, 2, 3}, {1, 2, 3, 4, 5, 6, 7, 8, 9}} {
		var seen []int
		for row := range 4 {
			sample := SampleFor(t, cases, row)
			if len(sample) < SizeFor(t, 1, len(cases)) {
				t.Errorf("SampleFor(%v, %d) = %v, want more cases", cases, row, sample)
			}
			seen = append(seen, sample...)
		}
		slices.Sort(seen)
		if seen = slices.Compact(seen); !slices.Equal(seen, cases) {
			t.Errorf("four samples of %v cover only %v", cases, seen)
		}
	}
}
