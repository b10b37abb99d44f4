package syncer

import (
	"bytes"
	"testing"
)

// An equivalence excuses only a difference in the values. If the expiries differ, it must hold in
// both directions.
func TestEquivalentValues(t *testing.T) {
	state := storeState{now: 1}
	for _, c := range []struct {
		winner, loser               string
		winnerExpires, loserExpires int64
		want                        conflictKind
	}{
		{"ab", "a", 0, 0, noConflict},
		{"a", "ab", 0, 0, lostUpdate},
		{"ab", "a", 5, 5, noConflict},
		{"ab", "a", 5, 6, lostUpdate},
		{"ab", "a", 5, 0, lostUpdate},
		{"a", "a", 5, 6, noConflict},
	} {
		winner, loser := item{value: []byte(c.winner)}, item{value: []byte(c.loser)}
		winner.version, winner.expires = version{20, 1}, c.winnerExpires
		loser.version, loser.expires = version{10, 2}, c.loserExpires
		if got := state.classifyConflict(&winner, &loser, bytes.HasPrefix); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}
