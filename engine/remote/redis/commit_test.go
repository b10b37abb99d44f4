package redis

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/remote/store"
	"kvsh/scripts/redistest"
	"kvsh/scripts/storetest"
)

// The server checks more missed commits for a large transaction, but leaves many megabytes of them to the client.
func TestLimitsOfMissedCommits(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, "--appendfsync", "no")
	near := open(t, server, "app", store.Options{})
	for _, c := range []struct{ size, missed, missedSize, tries int }{{1, 100, 1, 1}, {1, 300, 1, 2}, {100_000, 300, 1, 1}, {100_000, 10, 500_000, 2}} {
		far := &farBackend{Backend: openBackend(t, server.Addr()), rival: func() {}}
		err := store.New(far, store.Options{}).Update(t.Context(), func(tx engine.Tx) error {
			err := tx.Set("upload", make([]byte, c.size))
			for range c.missed {
				storetest.Set(t, near, "other", strings.Repeat("x", c.missedSize))
			}
			return err
		})
		if err != nil || far.tries != c.tries {
			t.Errorf("%+v: Update() = %v after %d tries", c, err, far.tries)
		}
	}
}

// After three lost tries, a write gets a turn unless the database has just had one.
func TestEarlyTurnOnRedis(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, "--appendfsync", "no")
	near := open(t, server, "app", store.Options{})
	far := &farBackend{Backend: openBackend(t, server.Addr()), age: 300 * time.Millisecond, rival: func() { storetest.Set(t, near, "hits", 1) }}
	err := store.New(far, store.Options{}).Update(t.Context(), func(tx engine.Tx) error { return storetest.Replace(tx, "hits") })
	if err != nil || far.tries > 5 || far.turns != 1 {
		t.Fatalf("Update() = %v after %d tries and %d turns, want a turn for the fifth try", err, far.tries, far.turns)
	}
	for range 101 { // A transaction that has missed these is refused.
		storetest.Set(t, near, "hits", 1)
	}
	b := far.Backend.(*backend)
	for _, want := range []int{statusRefused, statusGranted} {
		command := b.commitCommand(&store.Transaction{Contest: new(store.Contest), ID: "next"}, 0)
		command[1+len(b.keys)+11] = time.Hour.Milliseconds() // ARGV[11] makes the gap outlast the test.
		answer, err := b.do(t.Context(), command...)
		if v, _ := parseVerdict(answer); err != nil || v.status != want {
			t.Errorf("the script returns %v, %v, want status %d", answer, err, want)
		}
		server.Ask("hset", appHead, "resumed", fmt.Sprint(time.Now().Add(-2*time.Hour).UnixMilli()))
	}
}

func TestStallsOnRedis(t *testing.T) {
	t.Parallel()
	relay := storetest.NewRelay(t, redistest.Start(t, "--appendfsync", "no").Addr())
	b := openBackend(t, relay.Addr)
	storetest.ReadBesideUpload(t, store.New(b, store.Options{}), relay)
	storetest.TTLAfterStall(t, b)
}

// Redis refuses a log entry of more than 1 GiB, and does not roll the script back. A stream ID that
// is too high makes it refuse a small entry at the same point.
func TestRefusedLogEntryChangesNoKey(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, "--appendfsync", "no")
	db := open(t, server, "app", store.Options{})
	storetest.Set(t, db, "a", 1)
	server.Ask("xsetid", "kvsh:{app}:log", "9-0")

	if err := db.Update(t.Context(), func(tx engine.Tx) error { return tx.Delete("a") }); err == nil {
		t.Fatal("Update() = nil, want the refusal of the server")
	}
	if _, err := engine.Get(t.Context(), db, "a"); err != nil {
		t.Errorf("after a refused delete, Get() = %v", err)
	}
}

// An expiry that is too distant to count in milliseconds does not delete the key.
func TestExpiryBeyondMilliseconds(t *testing.T) {
	t.Parallel()
	db := open(t, redistest.Start(t, "--appendfsync", "no"), "app", store.Options{})
	never := time.Unix(1<<62, 0)
	if err := db.Update(t.Context(), func(tx engine.Tx) error { return tx.SetExpiring("a", nil, never) }); err != nil {
		t.Fatal(err)
	}
	if _, err := engine.Get(t.Context(), db, "a"); err != nil {
		t.Errorf("Get() = %v, want the key", err)
	}
}
