package engine

import (
	"testing"
	"time"
)

// A bound that the newest commit contradicts proves nothing. A clock that is late at each start does not hold the bound back.
func TestPassedInDoubt(t *testing.T) {
	var p Passed
	now := time.UnixMilli(1e12)
	for i := range 20 {
		now = now.Add(12 * time.Hour)
		if i > 4 {
			p.Add(Stamp(0).Next(time.UnixMilli(5000)))
			if got := p.Proven(now); got.UnixMilli() != 0 {
				t.Fatalf("Proven after a contradiction = %v, want nothing", got)
			}
		}
		p.Add(Stamp(0).Next(now))
	}
	if got := p.Proven(now); now.Sub(got) > 48*time.Hour {
		t.Errorf("Proven = %v at %v, want at most two days earlier", got, now)
	}
}
