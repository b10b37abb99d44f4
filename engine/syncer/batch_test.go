package syncer

import (
	"slices"
	"testing"

	"kvsh/engine"
)

// Batches grow again after keys that were larger than their costs said.
func TestBatchesGrowAgain(t *testing.T) {
	const keys = 1000
	next, commits := 0, 0
	must(t, new(storeEnd).inBatches(slices.Repeat([]int{baseCost}, keys), keys, func(from, to int) error {
		if from < 2 && to-from > 1 {
			return engine.ErrTooLarge
		}
		if from != next {
			t.Errorf("a batch begins at %d, want %d", from, next)
		}
		next, commits = to, commits+1
		return nil
	}))
	if next != keys || commits > 20 {
		t.Errorf("%d keys take %d commits, want %d in at most 20", next, commits, keys)
	}
}
