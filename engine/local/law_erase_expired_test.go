package local

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/setting"
	"kvsh/scripts/search"
)

// If a clock is ahead for less than a day and then set right, no value is erased before it has expired or missing in a
// snapshot, and no history is erased that the settings keep. A value is erased if two later commits are a day apart.
func TestLawEraseExpired(t *testing.T) {
	const hour, day = time.Hour, 24 * time.Hour
	search.Rounds(t, 20, func(t *testing.T, r *rand.Rand) {
		now, ahead := time.UnixMilli(fixture.NewClock().Ms), time.Duration(0)
		o := Options{Now: func() time.Time { return now.Add(ahead) }, sizes: lawSizes}
		o.sizes.minHistory = 1 << 30
		dir := fixture.Dir(t)
		db := mustOpen(t, filepath.Join(dir, "a.kv"), o)
		defer db.Close()
		write := func(key string, expires time.Time) {
			t.Helper()
			fixture.MustUpdate(t, db, map[string]*fixture.Cell{fixture.UserKey(key): {Value: key, Expires: expires.UnixMilli()}})
		}
		compact := func() {
			t.Helper()
			if err := db.Compact(t.Context(), CompactOptions{}); err != nil {
				t.Fatal(err)
			}
		}
		keep := "0s"
		if r.IntN(2) == 0 {
			keep = "168h"
		}
		if err := db.SetSetting(t.Context(), setting.Keep, keep); err != nil {
			t.Fatal(err)
		}
		until := now.Add(30 * day)
		write("session", until)
		first, _, err := db.Newest(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		var snapshots []string
		for i := range r.IntN(4) { // the clock is wrong, each time by another time
			ahead = time.Duration(r.Int64N(int64(100 * day)))
			for range 1 + r.IntN(5) {
				write("other", now.Add(1000*day))
				compact()
				now = now.Add(time.Duration(r.Int64N(int64(4 * hour))))
			}
			snapshots = append(snapshots, filepath.Join(dir, fmt.Sprintf("%d.kvs", i)))
			if _, err := db.Snapshot(t.Context(), snapshots[i]); err != nil {
				t.Fatal(err)
			}
			ahead = 0
			write("other", now.Add(1000*day))
		}
		if now.After(until) {
			t.Fatal("the test takes too long")
		}
		compact()
		see := func(tx engine.Tx) error { _, err := tx.Get("session"); return err }
		if err := db.View(t.Context(), see); err != nil {
			t.Fatalf("Get after the clock was set right = %v", err)
		}
		for _, path := range snapshots {
			s := mustOpen(t, path, o)
			if err := s.View(t.Context(), see); err != nil {
				t.Errorf("Get in a snapshot that was made meanwhile = %v", err)
			}
			s.Close()
		}
		if err := db.ViewAt(t.Context(), first, see); err != nil && keep != "0s" {
			t.Fatalf("Get at the first revision = %v", err)
		}
		for _, later := range []time.Duration{0, day + hour} {
			now = until.Add(hour + later)
			write("other", now.Add(1000*day))
		}
		if err := db.SetSetting(t.Context(), setting.Keep, "0s"); err != nil {
			t.Fatal(err)
		}
		compact()
		err = db.View(t.Context(), func(tx engine.Tx) error {
			e, err := tx.(history.Tx).VersionAt("", "session", tx.Rev())
			if err == nil && e.Rev != 0 {
				err = fmt.Errorf("its version is still there: %+v", e)
			}
			return err
		})
		if err != nil {
			t.Fatalf("a day after the expiry: %v", err)
		}
	})
}
