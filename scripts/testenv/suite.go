package testenv

import (
	"cmp"
	"flag"
	"os"
	"slices"
	"sync"
	"testing"
)

// LeftOut is what a test logs if it leaves work to the gate, which runs such a test again, in
// full; see scripts/runtests.
const LeftOut = "left to make ci"

// A seed or a search needs every step of a test.
var environmentWantsAll = cmp.Or(os.Getenv("KVSH_TEST_ALL"), os.Getenv("KVSH_SEED")) != "" ||
	!slices.Contains([]string{"", "off"}, os.Getenv("KVSH_SEARCH"))

// WantsSlow reports whether -run or the environment asks for the slow tests.
func WantsSlow() bool { return flag.Lookup("test.run").Value.String() != "" || environmentWantsAll }

// Slow leaves a test out of make test and a plain go test.
func Slow(t testing.TB) {
	t.Helper()
	if !WantsSlow() {
		t.Skip(LeftOut)
	}
}

// IsQuick reports whether the test should do only a part of its work, as it does in make test, in a
// plain go test and with -short. If so, it logs LeftOut.
func IsQuick(t testing.TB) bool {
	t.Helper()
	if !isQuickRun() {
		return false
	}
	if _, hasLogged := shortened.LoadOrStore(t, true); !hasLogged {
		t.Log(LeftOut)
	}
	return true
}

func isQuickRun() bool { return testing.Short() || !WantsSlow() }

// shortened holds the tests for which IsQuick has logged, so that a loop does not fill their output.
var shortened sync.Map

// NeedServer is like Need, for Redis or etcd. It also skips the test in a quick run, which starts
// no servers.
func NeedServer(t testing.TB, program string) string {
	t.Helper()
	if IsQuick(t) {
		t.Skip(LeftOut)
	}
	return Need(t, program)
}

// SizeFor returns how much work a test should do: quick in a quick run, and full otherwise.
func SizeFor(t testing.TB, quick, full int) int {
	t.Helper()
	if IsQuick(t) {
		return quick
	}
	return full
}

// FixedRounds returns how many of its n fixed rounds a random test should run: a quarter in a quick run, and
// all otherwise. Unlike SizeFor, it does not log LeftOut, so the other rounds are left to make search.
func FixedRounds(n int) int {
	if isQuickRun() {
		return (n + 3) / 4
	}
	return n
}

// SampleFor returns all cases, or every fourth one in a quick run. A test of a matrix passes the index
// of its row, so that any four rows in succession cover all cases. Other tests pass 0.
func SampleFor[T any](t testing.TB, cases []T, row int) []T {
	t.Helper()
	if !IsQuick(t) {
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
