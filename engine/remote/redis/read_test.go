package redis

import (
	"errors"
	"strings"
	"testing"

	"kvsh/engine"
	"kvsh/engine/remote/prefetch"
	"kvsh/engine/remote/store"
	"kvsh/scripts/redistest"
	"kvsh/scripts/storetest"
)

// Redis disconnects a client whose answer exceeds its output buffer. The user "reader" may not run scripts.
func TestPrefetchOfLargeValues(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, "--appendfsync", "no")
	server.Ask("config", "set", "client-output-buffer-limit", "normal 16mb 0 0")
	server.Ask("acl", "setuser", "reader", "on", ">PASSWORD", "~*", "+@read")
	keys, padding := storetest.Keys("k", 40), strings.Repeat("x", 1<<20)
	writer := store.New(openBackend(t, server.Addr()), store.Options{})
	for _, key := range keys {
		storetest.Set(t, writer, key, key+padding)
	}
	for _, user := range []string{"", "reader@"} {
		db := store.New(store.Guarded(openBackend(t, user+server.Addr())), store.Options{})
		err := db.ViewLazily(t.Context(), func(tx engine.Tx) error {
			prefetch.Keys(tx, append([]string{"missing"}, keys...))
			for _, key := range keys {
				e, err := tx.Get(key)
				if err != nil {
					return err
				}
				if string(e.Value) != key+padding {
					t.Errorf("user %q: Get(%q) = %.10q", user, key, e.Value)
				}
			}
			return nil
		})
		if err != nil {
			t.Errorf("user %q: %v", user, err)
		}
	}
}

// A replica for readers may have scripts switched off.
func TestPrefetchWithoutEval(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, "--rename-command", "EVAL", "HIDDEN")
	_, found, err := openBackend(t, server.Addr()).Read(t.Context(), storetest.Keys("k", 2*fewKeys), store.NeedFirst)
	if err != nil || len(found) != fewKeys {
		t.Errorf("Read() = %d versions, %v, want %d", len(found), err, fewKeys)
	}
}

// FLUSHALL breaks no connection. A transaction must not mistake what is left for its snapshot.
func TestReadsFailAfterFlush(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, "--appendfsync", "no")
	db := open(t, server, "app", store.Options{})
	storetest.Set(t, db, "a", 1)

	err := db.View(t.Context(), func(tx engine.Tx) error {
		server.Ask("flushall")
		var scanErr error
		for _, err := range tx.Scan(engine.Range{}) {
			scanErr = err
		}
		_, countErr := tx.Count(engine.Range{})
		_, getErr := tx.Get("a")
		for name, err := range map[string]error{"Scan": scanErr, "Count": countErr, "Get": getErr} {
			if !errors.Is(err, engine.ErrReplaced) {
				t.Errorf("%s() = %v, want %v", name, err, engine.ErrReplaced)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
