package history

import (
	"runtime"
	"slices"
	"testing"

	"kvsh/engine"
	"kvsh/scripts/search"
)

// An authorship stays small even if the author changes with almost every commit.
func TestAuthorship(t *testing.T) {
	const first, n = 77, 100_001
	r := search.Rand(t)
	want := make([]string, first+n+2*revsPerBlock)
	a := make(authorship)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for rev := engine.Rev(first); rev < first+n; rev++ {
		want[rev] = []string{"ada", "bob", "cy"}[r.IntN(3)]
		a.add(rev, want[rev])
	}
	runtime.ReadMemStats(&after)
	if size := after.TotalAlloc - before.TotalAlloc; size > 8*n {
		t.Errorf("%d revisions allocate %d bytes, want at most 8 each", n, size)
	}
	var byBob []engine.Rev
	for rev, author := range want {
		if got := a.of(engine.Rev(rev)); got != author {
			t.Fatalf("of(%d) = %q, want %q", rev, got, author)
		}
		if author == "bob" {
			byBob = append(byBob, engine.Rev(rev))
		}
	}
	if got := a.revsOf("bob"); !slices.Equal(got, byBob) {
		t.Errorf("revsOf(bob) = %d revisions, want his %d in order", len(got), len(byBob))
	}
}
