package storetest

import (
	"context"
	"errors"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/remote/store"
)

// A stallingBackend simulates a slow server. Each call of Head, with which a transaction begins,
// advances the fake clock now by a minute.
type stallingBackend struct {
	store.Backend
	now time.Time
}

func (b *stallingBackend) Head(ctx context.Context) (store.Head, error) {
	b.now = b.now.Add(time.Minute)
	return b.Backend.Head(ctx)
}

// TTLAfterStall checks that a TTL counts from the server's first answer to the transaction, even if
// the server has answered another transaction just before. A TTL of a second that counted from
// before the stall would be over by the time of the commit.
func TTLAfterStall(t *testing.T, b store.Backend) {
	t.Helper()
	stalling := &stallingBackend{b, time.Now()}
	db := store.New(stalling, store.Options{Now: func() time.Time { return stalling.now }})
	Set(t, db, "ready", 1)

	err := db.Update(t.Context(), func(tx engine.Tx) error { return tx.SetExpiring("alive", nil, tx.Now().Add(time.Second)) })
	found, readErr := b.Newest(t.Context(), []string{"\x00alive"})
	if err := errors.Join(err, readErr); err != nil || !found[0].Live(stalling.now) {
		t.Errorf("the server has %+v, %v, want a key that has not expired", found, err)
	}
}

// ReadBesideUpload checks that a read does not wait behind a large write. db must reach its server through the relay.
func ReadBesideUpload(t *testing.T, db *store.Store, relay *Relay) {
	t.Helper()
	Set(t, db, "small", 1)

	// Start a write of 400 kB, and stall it after 50 kB.
	held, release := relay.HoldUpload(50_000)
	done := make(chan struct{})
	go func() {
		defer close(done)
		Set(t, db, "large", string(make([]byte, 400_000)))
	}()
	<-held

	// The read must succeed during the stall, and not because the client has given up on the
	// connection and sent the write again.
	before := relay.BytesSent()
	_, err := engine.NewestRev(t.Context(), db)
	resent := relay.BytesSent() - before
	release()
	<-done

	if err != nil || resent > 50_000 {
		t.Errorf("NewestRev() = %v after %d more bytes were sent, want an answer while the upload stands still", err, resent)
	}
}
