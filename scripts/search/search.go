// Package search is the source of all random numbers in tests.
//
// By default a random test is repeatable: it runs a fixed number of rounds from
// fixed seeds, and one more for each of its seeds in seeds.txt. In make test,
// it runs only the first quarter of its fixed rounds, and leaves the rest to
// make search. Two environment variables change that:
//
//	KVSH_SEARCH=1m   after the fixed rounds, go on with new seeds for a minute
//	KVSH_SEARCH=off  skip all random tests
//	KVSH_SEED=17     run one round, from this seed
//
// A test that fails logs its seed in the form that seeds.txt takes.
//
// Other programs should not use this package.
package search

import (
	"bytes"
	"hash/fnv"
	"iter"
	"math/rand/v2"
	"os"
	"runtime/debug"
	"strconv"
	"testing"
	"time"

	"kvsh/scripts/testenv"
)

// defaultRounds is the number of rounds of Run.
const defaultRounds = 10

// Budget returns how long each test searches with new seeds, or zero if seeds
// are fixed. It skips the test if random tests are switched off.
func Budget(t testing.TB) time.Duration {
	t.Helper()
	setting := os.Getenv("KVSH_SEARCH")
	switch setting {
	case "":
		return 0
	case "off":
		t.Skip("KVSH_SEARCH=off")
	}
	budget, err := time.ParseDuration(setting)
	if err != nil {
		t.Fatalf("KVSH_SEARCH: %v", err)
	}
	return budget
}

// Seed returns the seed of a test that has no rounds. If seeds.txt lists seeds
// for the test, Seed first runs the test or the listed subtest with each of
// them in a child process.
func Seed(t testing.TB) uint64 {
	t.Helper()
	seed := UnloggedSeed(t)
	OnFailure(t, func() { logIfFailed(t, seed) })
	return seed
}

// UnloggedSeed is like Seed, but logs no line for seeds.txt. It is for a test that
// needs more than its seed to repeat a failure, and logs the way to do that itself.
func UnloggedSeed(t testing.TB) uint64 {
	t.Helper()
	if seed, ok := givenSeed(t); ok {
		return seed
	}
	replayRegressions(t)
	if Budget(t) > 0 {
		return rand.Uint64()
	}
	return fixedSeeds(t).Uint64()
}

// OnFailure calls report at the end of a test that has failed or panicked.
func OnFailure(t testing.TB, report func()) {
	t.Cleanup(func() {
		// After a panic, cleanup functions run before the test is marked as failed.
		if bytes.Contains(debug.Stack(), []byte("\npanic(")) {
			t.Fail()
		}
		if t.Failed() {
			report()
		}
	})
}

// Rand returns a generator that starts from Seed.
func Rand(t testing.TB) *rand.Rand {
	t.Helper()
	return generator(Seed(t))
}

// Run is Rounds with the default number of rounds.
func Run(t *testing.T, round func(t *testing.T, r *rand.Rand)) {
	t.Helper()
	Rounds(t, defaultRounds, round)
}

// Rounds calls round once for each seed of the test in seeds.txt, and then for n
// fixed seeds, or a quarter of them in a quick run. A search goes on with at
// least as many new seeds, until its budget is spent. Rounds stops at the first
// failure. A panic fails only this test, so that the other tests of the package
// still run.
func Rounds(t *testing.T, n int, round func(t *testing.T, r *rand.Rand)) {
	t.Helper()
	passes := func(seed uint64) bool {
		defer func() { // also runs after t.Fatal
			if cause := recover(); cause != nil {
				t.Errorf("panic: %v\n%s", cause, debug.Stack())
			}
			logIfFailed(t, seed)
		}()
		round(t, generator(seed))
		return !t.Failed()
	}
	if seed, ok := givenSeed(t); ok {
		passes(seed)
		return
	}
	budget := Budget(t)
	for _, r := range regressions(t) {
		if !passes(r.seed) {
			return
		}
	}
	n = testenv.FixedRounds(n)
	fixed := fixedSeeds(t)
	for range count(t, n, 0) {
		if !passes(fixed.Uint64()) {
			return
		}
	}
	if budget == 0 {
		return
	}
	for range count(t, n, budget) {
		if !passes(rand.Uint64()) {
			return
		}
	}
}

// NeedAllRounds makes the gate run all fixed rounds of a test. It is for a test that
// chooses its case by the number of the round, or that skips a check after few rounds.
func NeedAllRounds(t testing.TB) {
	t.Helper()
	testenv.IsQuick(t) // logs that the gate has to repeat the test
}

// Steps counts from 0 to n-1, or a quarter as far in a quick run. The gate then
// repeats the test with all steps. A search goes on counting until its budget is spent.
func Steps(t testing.TB, n int) iter.Seq[int] {
	t.Helper()
	budget := Budget(t)
	NeedAllRounds(t)
	return count(t, testenv.FixedRounds(n), budget)
}

// count counts from 0 to n-1, and further until the budget is spent. At the end, it logs how far it got.
func count(t testing.TB, n int, budget time.Duration) iter.Seq[int] {
	return func(yield func(int) bool) {
		start := time.Now()
		done := 0
		for done < n || time.Since(start) < budget {
			if !yield(done) {
				return
			}
			done++
		}
		t.Logf("search: %d rounds", done)
	}
}

// fixedSeeds returns a generator of seeds that depends only on the name of the test.
func fixedSeeds(t testing.TB) *rand.Rand {
	name := fnv.New64a()
	name.Write([]byte(t.Name()))
	return generator(name.Sum64())
}

func generator(seed uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, 0)) }

func givenSeed(t testing.TB) (seed uint64, ok bool) {
	t.Helper()
	setting := os.Getenv("KVSH_SEED")
	if setting == "" {
		return 0, false
	}
	seed, err := strconv.ParseUint(setting, 10, 64)
	if err != nil {
		t.Fatalf("KVSH_SEED: %v", err)
	}
	return seed, true
}

func logIfFailed(t testing.TB, seed uint64) {
	if t.Failed() {
		t.Logf("search: failed with %s KVSH_SEED=%d", topLevelName(t), seed)
	}
}
