package format

import (
	"testing"
	"time"

	"kvsh/scripts/search"
)

func TestAppendTimeFollowsTimeLayout(t *testing.T) {
	r := search.Rand(t)
	zone := time.FixedZone("", 5*3600+1800)
	for range 2000 {
		year := []int{-1, 0, 999, 1970, 9999, r.IntN(12000)}[r.IntN(6)]
		at := time.Date(year, 1, 1+r.IntN(366), 0, 0, r.IntN(24*3600), r.IntN(1e9), zone)
		if got, want := string(AppendTime([]byte("x"), at)), "x"+at.UTC().Format(TimeLayout); got != want {
			t.Fatalf("AppendTime(%v) = %q, want %q", at, got, want)
		}
	}
}
