package table

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"kvsh/engine"
	"kvsh/scripts/search"
)

func TestBatchReadsLikeSortedSlice(t *testing.T) {
	r := search.Rand(t)
	var vs []Version
	for _, key := range []string{"a", "a\x00", "a long common prefix 1", "a long common prefix 2", "b", "\xff"} {
		vs = append(vs, versionsOfKey(key, 100+r.IntN(200))...)
	}
	vs = append(vs,
		Version{Key: AppendKey(nil, "cf", "empty"), Value: []byte{}, Rev: 3, Stamp: 4, Origin: 5, Expires: 6},
		Version{Key: AppendKey(nil, "cf", "huge"), Value: make([]byte, batchChunkSize), Size: batchChunkSize, Rev: 9})
	batch := NewBatch()
	for _, v := range slices.SortedFunc(slices.Values(vs), func(a, b Version) int { return cmp.Compare(a.Rev, b.Rev) }) {
		batch.Add(&v)
	}
	batch.Sort()
	someBound := func() []byte { return [][]byte{nil, vs[r.IntN(len(vs))].Key}[r.IntN(2)] }
	for range 50 {
		at := engine.Rev(r.IntN(600))
		q := Query{Lo: someBound(), Hi: someBound(), Reverse: r.IntN(2) == 0, KeysOnly: r.IntN(2) == 0}
		if r.IntN(3) == 0 {
			q.Match = func(key []byte) bool { return strings.Contains(string(key), "e") }
		}
		old := slices.DeleteFunc(slices.Clone(vs), func(v Version) bool { return v.Rev > at })
		checkSource(t, fmt.Sprintf("%+v at %d", q, at), batch.Source(&q, at), selectVersions(old, q))
	}
	for _, v := range vs {
		if got, ok := batch.Get(v.Key, v.Rev+1); !ok || !isSameVersion(&got, &v) {
			t.Fatalf("Get(%q, %d) = revision %d, %t, want %d", v.Key, v.Rev+1, got.Rev, ok, v.Rev)
		}
		if _, ok := batch.Get(v.Key, 1); ok {
			t.Fatalf("Get(%q, 1) finds a version before the first one", v.Key)
		}
	}
}
