package local

import (
	"fmt"
	"testing"

	"kvsh/engine"
)

// A large load finds the existing version of each key, whether it steps or seeks to it.
func TestLoadAcrossGaps(t *testing.T) {
	db := Memory(Options{sizes: sizes{segment: 1 << 20, flush: 1 << 20, mergeStep: 1 << 20, loadMemory: 1 << 20}})
	defer db.Close()
	load := func(keys []int) engine.LoadResult {
		res, err := db.Load(t.Context(), func(yield func(engine.Write, error) bool) {
			for _, key := range keys {
				if !yield(engine.Write{Key: fmt.Sprintf("%06d", key), Value: []byte("v")}, nil) {
					return
				}
			}
		}, engine.Replace)
		if err != nil {
			t.Fatal(err)
		}
		return res
	}
	var even, sparse []int
	for i := range 20 * maxJoinSkip {
		even = append(even, 2*i)
	}
	load(even)
	key := 0
	for gap := maxJoinSkip - 3; gap <= maxJoinSkip+3; gap++ {
		sparse = append(sparse, key+2*gap, key+4*gap+1) // one key that exists, and one that does not
		key += 4 * gap
	}
	want := int64(len(sparse) / 2)
	if res := load(append(sparse, 999_999)); res.Same != want || res.Added != want+1 {
		t.Errorf("Load = %+v, want %d same and %d added", res, want, want+1)
	}
}
