package testenv

import (
	"cmp"
	"flag"
	"os"
	"testing"
)

// Quick reports whether this is the quick suite, which is what make test and a plain go test run. Tests run in full if -run
// selects them or the environment asks for it, unless -short is given too.
func Quick() bool { return testing.Short() || !IsExtended() }

// IsExtended reports whether -run or the environment asks for more than the quick suite.
func IsExtended() bool { return flag.Lookup("test.run").Value.String() != "" || environmentWantsAll }

// A seed or a search needs every step of a test.
var environmentWantsAll = cmp.Or(os.Getenv("KVSH_TEST_ALL"), os.Getenv("KVSH_SEED"), os.Getenv("KVSH_SEARCH")) != ""

// Slow skips the test in the quick suite.
func Slow(t testing.TB) {
	t.Helper()
	if Quick() {
		t.Skip("left to make test-all")
	}
}

// Extended leaves a test out of make test and a plain go test. Unlike a slow test, it stays in the short runs that repeat the suite
// on a bare machine, as on a Mac, under stress and with the race detector.
func Extended(t testing.TB) {
	t.Helper()
	if !IsExtended() {
		t.Skip("left to make test-all")
	}
}

// Size returns how much work a test should do: quick in the quick suite, and full otherwise.
func Size(quick, full int) int {
	if Quick() {
		return quick
	}
	return full
}

// Sample returns all cases, or every fourth one in the quick suite. A test of a matrix passes the index of its row, so that
// any four rows in succession cover all cases. Other tests pass 0.
func Sample[T any](cases []T, row int) []T {
	if !Quick() {
		return cases
	}
	step := min(4, len(cases))
	var sample []T
	for i, c := range cases {
		if i%step == row%step {
			sample = append(sample, c)
		}
	}
	return sample
}
