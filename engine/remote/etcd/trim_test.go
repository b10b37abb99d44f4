package etcd

import (
	"errors"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/remote/store"
	"kvsh/scripts/etcdtest"
)

// A value that replaces a damaged version does not inherit its expiry or its tombstone.
func TestTrimKeepsRepairedKeys(t *testing.T) {
	t.Parallel()
	ctx, now := t.Context(), time.Now()
	opened, err := Open("etcd://"+etcdtest.Start(t, 1, "--unsafe-no-fsync").Hosts()+"/app", store.Connection{})
	if err != nil {
		t.Fatal(err)
	}
	db := store.New(opened, store.Options{Now: func() time.Time { return now }})
	defer db.Close()
	soon, late := now.Add(time.Minute), now.Add(24*time.Hour)

	writeErr := db.Update(ctx, func(tx engine.Tx) error {
		return errors.Join(tx.SetExpiring("expiring", nil, soon), tx.Delete("deleted"), tx.SetExpiring("same", nil, late))
	})
	_, damageErr := opened.(*backend).txn(ctx, nil,
		put("kvsh/app/d\x00expiring", "garbage"), put("kvsh/app/x\x00deleted", "garbage"), put("kvsh/app/d\x00same", "garbage"))
	repairErr := db.Update(ctx, func(tx engine.Tx) error {
		return errors.Join(tx.Set("expiring", nil), tx.Set("deleted", nil), tx.SetExpiring("same", nil, late))
	})
	now = now.Add(time.Hour)
	if err := errors.Join(writeErr, damageErr, repairErr, db.Compact(ctx, new(time.Duration))); err != nil {
		t.Fatal(err)
	}

	for _, key := range []string{"expiring", "deleted", "same"} {
		if _, err := engine.Get(ctx, db, key); err != nil {
			t.Errorf("Get(%q) = %v, want the key", key, err)
		}
	}
}

// A finished measurement permits a trim up to its beginning, provided that it was long enough.
func TestTrimAfterMeasurement(t *testing.T) {
	t.Parallel()
	opened, err := Open("etcd://"+etcdtest.Start(t, 1, "--unsafe-no-fsync").Hosts()+"/app", store.Connection{})
	if err != nil {
		t.Fatal(err)
	}
	defer opened.Close()
	b, now := opened.(*backend), time.UnixMilli(10_000)

	for stored, want := range map[string]struct {
		first         engine.Rev
		expiredMillis int64
	}{
		"5 8000 1000000000":   {5, 8000},
		"500 9500 2000000000": {100, 9000},
		"5 8000 999999999":    {},
		"0 8000 1000000000":   {},
		"5 8000":              {},

		"5 8000 9223372036854775808": {5, 8000},
	} {
		if _, err := b.txn(t.Context(), nil, put(b.prefix+measureKey, stored), remove(b.prefix+timerKey, "")); err != nil {
			t.Fatal(err)
		}
		limit, mayTrim, err := b.confirmByTimer(t.Context(), trimLimit{100, now.Add(-time.Second)}, now)
		first, expired := limit.first, limit.endedBy
		if mayTrim != (want.first > 0) {
			t.Errorf("after the measurement %q, mayTrim = %v", stored, mayTrim)
		}
		if err != nil || first != want.first || (first > 0 && expired.UnixMilli() != want.expiredMillis) {
			t.Errorf("after the measurement %q, the trim is %d, %d, %v, want %v", stored, first, expired.UnixMilli(), err, want)
		}
	}
}

// A confirmed clock permits a trim only if there is a revision to trim up to.
func TestNoTrimWithoutRevision(t *testing.T) {
	t.Parallel()
	opened, err := Open("etcd://"+etcdtest.Start(t, 1, "--unsafe-no-fsync").Hosts()+"/app", store.Connection{})
	if err != nil {
		t.Fatal(err)
	}
	defer opened.Close()

	now := time.Now()
	for first, want := range map[engine.Rev]bool{0: false, 1: true} {
		_, mayTrim, err := opened.(*backend).confirmLimit(t.Context(), trimLimit{first, now.Add(-time.Hour)}, now)
		if err != nil || mayTrim != want {
			t.Errorf("confirmLimit() up to revision %d = %v, %v, want %v", first, mayTrim, err, want)
		}
	}
}
