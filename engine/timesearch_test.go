package engine

import (
	"math/rand/v2"
	"testing"
	"time"

	"kvsh/scripts/search"
)

// A search finds the same without the commits that it does not need.
func TestTimeSearchNeeds(t *testing.T) {
	left := 0
	search.Rounds(t, 10000, func(t *testing.T, r *rand.Rand) {
		now := time.UnixMilli(1e12)
		stamps := []Stamp{Stamp(0).Next(now)}
		for range 20 + r.IntN(200) {
			now = now.Add(time.Duration(r.Int64N(int64(20 * time.Hour))))
			wrong := time.Duration(0)
			if r.IntN(20) == 0 {
				wrong = time.Duration(r.Int64N(int64(400*time.Hour)) - int64(200*time.Hour))
			}
			stamps = append(stamps, stamps[len(stamps)-1].Next(now.Add(wrong)))
		}
		at := time.UnixMilli(1e12).Add(time.Duration(r.Int64N(int64(now.Sub(time.UnixMilli(1e12))))))
		all := TimeSearch{At: at, Now: now, Begin: stamps[0]}
		few := all
		all.Add(1, stamps[0])
		few.Add(1, stamps[0])
		for from := 0; from < len(stamps)-1; {
			to := min(from+1+r.IntN(10), len(stamps)-1)
			a, b := stamps[from], stamps[to]
			around := !a.Time().After(at) && b.Time().After(at)
			needs := around || few.Needs(a, b)
			for i := from + 1; i <= to; i++ {
				all.Add(Rev(i+1), stamps[i])
				if needs || i == to {
					few.Add(Rev(i+1), stamps[i])
				} else {
					left++
				}
			}
			if few != all {
				t.Fatalf("after commit %d: %+v, with all commits %+v", to+1, few, all)
			}
			from = to
		}
	})
	if left == 0 {
		t.Error("no commit was left out")
	}
}
