package storetest

import (
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/remote/store"
)

// SlowClock checks the search by time in a log in which one commit was made by a clock that is far
// behind. The search must not return that commit, but must report it as a candidate where it may
// have been the current one. open returns a new database that uses the given clock.
func SlowClock(t *testing.T, open func(now func() time.Time) *store.Store) {
	t.Helper()
	start := time.Now().Add(-30 * time.Hour)
	now := start
	s := open(func() time.Time { return now })

	// The revisions 1 to 5 are dated minute 0, minute 60, the year 1970, minute 120 and minute 180.
	for _, now = range []time.Time{start, start.Add(time.Hour), time.Unix(60, 0), start.Add(2 * time.Hour), start.Add(3 * time.Hour)} {
		if err := engine.Set(t.Context(), s, "n", nil); err != nil {
			t.Fatal(err)
		}
	}

	// want is the revision found and the last candidate, which is 0 if the time is not ambiguous.
	for minutes, want := range map[time.Duration][2]engine.Rev{30: {1, 0}, 90: {2, 3}, 150: {4, 0}} {
		var rev, other engine.Rev
		err := s.ViewTimeWithAmbiguity(t.Context(), start.Add(minutes*time.Minute), func(tx engine.Tx, ambiguity *engine.AmbiguousTimeError) error {
			rev = tx.Rev()
			if ambiguity != nil {
				other = ambiguity.Last
			}
			return nil
		})
		if err != nil || [2]engine.Rev{rev, other} != want {
			t.Errorf("ViewTimeWithAmbiguity(minute %d) = %d or %d, %v, want %v", minutes, rev, other, err, want)
		}
	}
}
