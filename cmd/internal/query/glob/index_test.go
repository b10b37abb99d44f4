package glob

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"kvsh/scripts/search"
)

func TestLawGlobIndexFindsEachMatchOnce(t *testing.T) {
	pieces := []string{"a", "a", "b", ":", ":", "*", "*", "?", "[ab]", "[", `\`, "é", "\xc3"}
	search.Run(t, func(t *testing.T, r *rand.Rand) {
		texts := make([][]byte, 200)
		var index Index
		for id := range texts {
			for range r.IntN(7) {
				texts[id] = append(texts[id], pieces[r.IntN(len(pieces))]...)
			}
			index.Add(id, texts[id])
		}
		for _, text := range texts {
			found := make([]int, len(texts))
			for _, id := range index.AppendCandidates(nil, text) {
				found[id]++
			}
			for id, glob := range texts {
				if found[id] != 1 && Match(t.Context(), glob, text) {
					t.Fatalf("the glob %q was found %d times for %q, want once", glob, found[id], text)
				}
			}
		}
	})
}

func TestGlobIndexUsesEveryLiteral(t *testing.T) {
	var index Index
	for id := range 1000 {
		index.Add(id, fmt.Appendf(nil, "*:a%d:*:b%d:*:c%d", id/100, id/10%10, id%10))
	}
	const key = "7:a1:8:b2:9:c3"
	if got := index.AppendCandidates(nil, []byte(key)); len(got) != 1 || got[0] != 123 {
		t.Errorf("AppendCandidates(%q) = %v, want [123]", key, got)
	}
}
