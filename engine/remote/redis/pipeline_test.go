package redis

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"kvsh/engine"
	"kvsh/engine/remote/store"
	"kvsh/scripts/redistest"
	"kvsh/scripts/storetest"
)

func openBackend(t *testing.T, host string) *backend {
	t.Helper()
	b, err := Open("redis://"+host+"/app", store.Connection{Password: "PASSWORD"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { b.Close() })
	return b.(*backend)
}

func TestTripsOnRedis(t *testing.T) {
	t.Parallel()
	relay := storetest.NewRelay(t, redistest.Start(t, "--appendfsync", "no").Addr())
	db := store.New(store.Guarded(openBackend(t, relay.Addr)), store.Options{})
	storetest.Trips(t, db, relay.Trips, relay.Bytes, 1)
	storetest.Prefetch(t, db)
}

// awaitQueue waits until n requests are in the next batch.
func awaitQueue(p *pipeline, n int) {
	for isFull := false; !isFull; runtime.Gosched() {
		p.mu.Lock()
		isFull = p.next != nil && len(p.next.requests) == n
		p.mu.Unlock()
	}
}

// Calls that wait for the connection share the next round trip. Each gets its own answer, even if another one is refused or gives up.
func TestPipeline(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	relay := storetest.NewRelay(t, server.Addr())
	b := openBackend(t, relay.Addr)
	impatient, giveUp := context.WithCancel(t.Context())
	var quitters, others sync.WaitGroup
	isHeld, resume := make(chan struct{}), make(chan struct{})
	quitters.Go(func() {
		hold := func(*conn, any) error { close(isHeld); <-resume; return nil }
		if _, err := b.doAnd(impatient, hold, "SET", "sent", 1); !errors.As(err, new(store.LostError)) {
			t.Errorf("a call that was sent returns %v, want a LostError", err)
		}
	})
	<-isHeld
	quitters.Go(func() {
		if _, err := b.do(impatient, "SET", "unsent", 1); err != context.Canceled {
			t.Errorf("a call that was not sent returns %#v, want context.Canceled", err)
		}
	})
	for i, word := range storetest.Keys("word", 16) {
		others.Go(func() {
			if i%4 == 0 {
				if _, err := b.do(t.Context(), word); err == nil {
					t.Error("an unknown command has succeeded")
				}
			} else if answer, err := b.do(t.Context(), "ECHO", word); answer != word {
				t.Errorf("ECHO %s = %v, %v", word, answer, err)
			}
		})
	}
	awaitQueue(&b.shared, 17)
	giveUp()
	quitters.Wait()
	close(resume)
	others.Wait()
	if relay.Trips() != 2 || relay.Connections() > 2 {
		t.Errorf("%d round trips on %d connections, want 2", relay.Trips(), relay.Connections())
	}
	if server.Ask("exists", "unsent") != "0" {
		t.Error("a call was sent after it had given up")
	}
}

// Concurrent commits whose answers are lost together are each made once.
func TestConcurrentUpdates(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, "--appendfsync", "no")
	b := openBackend(t, server.Addr())
	db := store.New(b, store.Options{})
	var writers sync.WaitGroup
	for _, key := range storetest.Keys("k", 16) {
		writers.Go(func() {
			for range 20 {
				if err := db.UpdateConcurrently(t.Context(), func(tx engine.Tx) error { return storetest.Replace(tx, key) }); err != nil {
					t.Error(err)
				}
			}
		})
	}
	for range 20 { // QUIT drops the rest of its batch, so the whole batch is sent again.
		_, _, _ = b.shared.try(t.Context(), &b.client, &request{commands: [][]any{{"QUIT"}}, limit: storetest.Limit})
		_, _ = b.Head(t.Context())
	}
	writers.Wait()
	if rev, err := engine.NewestRev(t.Context(), db); rev != 16*20 {
		t.Errorf("NewestRev() = %d, %v, want %d", rev, err, 16*20)
	}
}

// A script goes by its hash if the user may do that, and by its text otherwise, or when the server has dropped it.
func TestEvalSHA(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, "--appendfsync", "no")
	for _, denied := range []string{"-flushall", "-evalsha"} {
		server.Ask(slices.Concat([]string{"acl", "setuser"}, redistest.ACL(t), []string{denied})...)
		relay := storetest.NewRelay(t, server.Addr())
		db := store.New(openBackend(t, "app@"+relay.Addr), store.Options{})
		for range plainEvals {
			storetest.Set(t, db, "a", 1)
		}
		if log := server.Ask("acl", "log"); strings.Contains(log, "evalsha") {
			t.Errorf("a short command has left a refusal: %s", log)
		}
		server.Ask("script", "flush")
		storetest.Set(t, db, "a", 2)
		trips, size := relay.Trips(), relay.BytesSent()
		storetest.Set(t, db, "a", 3)
		trips, size = relay.Trips()-trips, relay.BytesSent()-size
		if trips != 2 || (size > 1000) != (denied == "-evalsha") {
			t.Errorf("with %s, a write takes %d round trips and %d bytes", denied, trips, size)
		}
	}
}
