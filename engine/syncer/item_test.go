package syncer

import (
	"maps"
	"math"
	"testing"
	"time"

	"kvsh/engine"
)

// A key that expires after the year 9999 syncs with its exact expiry, and can be in a conflict.
func TestFarExpiry(t *testing.T) {
	for _, millis := range []int64{1_800_000_000_000_000, math.MaxInt64} {
		all := authoredStores(t, "a", "b")
		mustSet(t, all[0], "first")
		syncOnce(t, all[0], all[1])
		for _, key := range []string{"alone", "concurrent"} {
			must(t, all[0].Update(t.Context(), func(tx engine.Tx) error { return tx.SetExpiring(key, nil, time.UnixMilli(millis)) }))
		}
		mustSet(t, all[1], "concurrent")

		syncOnce(t, all[0], all[1])
		if a, b := contentOf(t, all[0]), contentOf(t, all[1]); len(a) != 3 || !maps.Equal(a, b) {
			t.Errorf("the copies have %v and %v, want the same three keys", a, b)
		}
	}
}
