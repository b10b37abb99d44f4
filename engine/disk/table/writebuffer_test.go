package table

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"kvsh/scripts/search"
)

// A WriteBuffer behaves like a map, also while it drops replaced writes and after Reset.
func TestWriteBufferIsAMap(t *testing.T) {
	var b WriteBuffer
	search.Run(t, func(t *testing.T, r *rand.Rand) {
		b.Reset()
		model := map[string]Version{}
		keys := 1 + r.IntN(300)
		for i := range 3000 {
			v := Version{Key: AppendKey(nil, "", fmt.Sprint(r.IntN(keys))), Deleted: r.IntN(5) == 0}
			if !v.Deleted {
				v.Value = fmt.Appendf(make([]byte, r.IntN(1<<r.IntN(18))), "%d", i)
				v.Size, v.Expires = len(v.Value), r.Int64N(3)
			}

			var got Version
			want, exists := model[string(v.Key)]
			if ok := b.Get(v.Key, &got); ok != exists || !sameVersion(&got, &want) {
				t.Fatalf("write %d: Get(%q) = %d bytes, %v, want %d bytes, %v", i, v.Key, got.Size, ok, want.Size, exists)
			}
			b.Put(&v)
			model[string(v.Key)] = v
		}

		var sorted []Version
		for _, key := range slices.Sorted(maps.Keys(model)) {
			sorted = append(sorted, model[key])
		}
		checkSource(t, "Source", b.Source(), sorted)
	})
}

// Among this many keys, about 18 pairs have the same 32-bit hash.
func TestWriteBufferTellsCollidingKeysApart(t *testing.T) {
	const keys = 400_000
	var b WriteBuffer
	for i := range keys {
		key := fmt.Append(nil, i)
		b.Put(&Version{Key: key, Value: key})
	}
	for i := range keys {
		var v Version
		if key := fmt.Sprint(i); !b.Get([]byte(key), &v) || string(v.Value) != key {
			t.Fatalf("Get(%q) = %q, want the key", key, v.Value)
		}
	}
}
