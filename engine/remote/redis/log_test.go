package redis

import (
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/remote/store"
	"kvsh/scripts/redistest"
	"kvsh/scripts/storetest"
)

// The index of expiries can outlive the versions. A value that is written afterwards must not be
// trimmed in place of the key's earlier tombstone.
func TestTrimKeepsKeyWrittenAfterEviction(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	server := redistest.Start(t, "--appendfsync", "no")
	db := open(t, server, "app", store.Options{})
	storetest.Set(t, db, "other", 1)
	if err := db.Update(ctx, func(tx engine.Tx) error { return tx.Delete("a") }); err != nil {
		t.Fatal(err)
	}
	server.Ask("del", "kvsh:{app}:data")
	storetest.Set(t, db, "a", 1)

	if err := db.Compact(ctx, new(time.Duration)); err != nil {
		t.Fatal(err)
	}
	if _, err := engine.Get(ctx, db, "a"); err != nil {
		t.Errorf("after a trim, Get() = %v, want the key", err)
	}
}
