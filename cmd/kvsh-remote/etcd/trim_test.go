package etcd

import (
	"errors"
	"testing"
	"time"

	"kvsh/cmd/kvsh-remote/etcdtest"
	"kvsh/cmd/kvsh-remote/store"
	"kvsh/engine"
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
