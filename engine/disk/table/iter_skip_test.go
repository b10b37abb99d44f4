package table

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"kvsh/engine"
	"kvsh/scripts/search"
)

// A Skip leaves out only versions before its key, and counts them.
func TestLawSkipKeepsLaterVersions(t *testing.T) {
	search.Run(t, func(t *testing.T, r *rand.Rand) {
		var vs []Version
		for i := range 5000 {
			for rev := 1 + r.IntN(3); rev > 0; rev-- {
				vs = append(vs, Version{Key: AppendKey(nil, "", fmt.Sprintf("%04d", i)), Rev: engine.Rev(rev), Deleted: true})
			}
		}
		var skip Skip
		src := makeTable(t, Options{Kind: KindMerge}, vs).Iter(Query{Skip: &skip})
		defer src.Close()
		next, skipped := 0, 0
		for next < len(vs) {
			skip = Skip{To: vs[min(next+r.IntN(1<<r.IntN(10)), len(vs)-1)].Key}
			if !src.Next() {
				t.Fatalf("the scan ends at version %d of %d: %v", next, len(vs), src.Err())
			}
			next += skip.Skipped
			if skip.Skipped > 0 && bytes.Compare(vs[next-1].Key, skip.To) >= 0 {
				t.Fatalf("a skip to %q left out %q", skip.To, vs[next-1].Key)
			}
			if got, want := src.Cur(), &vs[next]; compareVersions(got, want) != 0 {
				t.Fatalf("a skip to %q yields %+v, want %+v", skip.To, got, want)
			}
			next++
			skipped += skip.Skipped
		}
		if skipped < len(vs)/2 {
			t.Errorf("the scan skipped %d of %d versions, want most", skipped, len(vs))
		}
	})
}
