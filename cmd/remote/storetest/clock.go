package storetest

import (
	"errors"
	"testing"
	"time"

	"kvsh/cmd/remote/store"
	"kvsh/engine"
)

// SlowClock checks that the times around commits with a slow clock are refused, also after the step back was trimmed.
func SlowClock(t *testing.T, open func(now func() time.Time) *store.Store) {
	t.Helper()
	start := time.Now().Add(-30 * time.Hour)
	now := start
	s := open(func() time.Time { return now })
	ctx := t.Context()
	writeAt := func(minutes int) {
		t.Helper()
		now = start.Add(time.Duration(minutes) * time.Minute)
		if err := s.Update(ctx, func(tx engine.Tx) error { return tx.Set("n", nil) }); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.SetSetting(ctx, "history.keep", "30m"); err != nil {
		t.Fatal(err)
	}
	const behind = 600 // minutes
	writeAt(0)
	for minute := 1; minute < 100; minute++ {
		writeAt(minute - behind)
	}
	if first, _, err := s.Beginning(ctx); first <= 2 || err != nil {
		t.Fatalf("Beginning() = %d, %v, want a revision after the step", first, err)
	}
	writeAt(100)
	writeAt(110)
	if rev, err := s.RevAt(ctx, start.Add(90*time.Minute)); !errors.Is(err, engine.ErrAmbiguousTime) {
		t.Errorf("RevAt(while the clock was slow) = %d, %v, want ErrAmbiguousTime", rev, err)
	}
	if rev, err := s.RevAt(ctx, start.Add(105*time.Minute)); rev != 101 || err != nil {
		t.Errorf("RevAt(after the correction) = %d, %v, want 101", rev, err)
	}
}
