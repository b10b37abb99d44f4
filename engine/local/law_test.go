package local

import (
	"cmp"
	"math/rand/v2"
	"testing"
	"time"

	"kvsh/engine/internal/fixture"
	"kvsh/scripts/search"
)

// A law is a sentence that must always hold. The tests in law_*_test.go try to break laws: they try
// to make the engine lose data, read wrong data, or acknowledge what it has not done. Package
// fixture has what they share: a model that has every state, and images of directories.
//
// Package search decides which seeds the random tests use, and how long they run.

// lawSizes are so low that a few kilobytes of data are enough for every kind of file.
var lawSizes = sizesOf(fixture.SmallSizes)

// lawRand returns the random generator of a test.
func lawRand(t *testing.T) *rand.Rand {
	t.Helper()
	return search.Rand(t)
}

// mustOpen opens a database. If that fails, the test fails.
func mustOpen(t testing.TB, dir string, o Options) *DB {
	t.Helper()
	o.Wait = cmp.Or(o.Wait, time.Minute) // The default is too short for a machine that stalls.
	db, err := Open(dir, o)
	if err != nil {
		t.Fatalf("Open = %v, want no error", err)
	}
	return db
}
