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

// The increment is stored after all other fields, so an entry of release 2.0.0 has none.
func TestMetadataWithoutIncrement(t *testing.T) {
	const stored = "\x00\x00\x00\x00\x00\x00\x00\x14\x00\x00\x00\x00\x00\x00\x00\x01\x00" + "\x07\x00\x0a\x03"
	want := keyedMetadata{id: "=\x00k", version: version{20, 1}, priorStamp: 10, rev: 7, metadataRev: 8}
	entry := engine.Entry{Key: want.id, Value: []byte(stored), Rev: 8}
	if got := decodeMetadata(&entry); got != want || string(want.encode()) != stored {
		t.Errorf("decodeMetadata() = %+v, and encode() = %q, want %+v and %q", got, want.encode(), want, stored)
	}

	want.increment = math.MaxUint32
	entry.Value = want.encode()
	if got := decodeMetadata(&entry); got != want {
		t.Errorf("decodeMetadata() = %+v, want %+v", got, want)
	}
}
