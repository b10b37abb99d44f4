package storetest

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/remote/prefetch"
	"kvsh/engine/remote/store"
)

// Keys returns n keys that consist of a prefix and a number, such as k0, k1 and k2.
func Keys(prefix string, n int) []string {
	keys := make([]string, n)
	for i := range keys {
		keys[i] = fmt.Sprint(prefix, i)
	}
	return keys
}

// Replace prefetches some keys, and then reads and sets each of them, as mset does.
func Replace(tx engine.Tx, keys ...string) error {
	prefetch.Keys(tx, keys)
	for _, key := range keys {
		if _, err := tx.Get(key); err != nil && !errors.Is(err, engine.ErrNotFound) {
			return err
		}
		if err := tx.Set(key, []byte("new")); err != nil {
			return err
		}
	}
	return nil
}

// Set writes a value, formatted as by fmt.Print, to a key. It reports a failure with t.Errorf, so
// it may be called from any goroutine.
func Set(t testing.TB, db engine.Store, key string, value any) {
	t.Helper()
	if err := engine.Set(t.Context(), db, key, fmt.Append(nil, value)); err != nil {
		t.Errorf("Set(%q) = %v", key, err)
	}
}

// Prefetch checks that prefetching a key changes neither what a transaction reads, nor whether it
// conflicts.
func Prefetch(t *testing.T, db *store.Store) {
	t.Helper()
	const key = "12 a" // It looks like a length and a key.
	// Another write overtakes the transaction. That is a conflict if the transaction reads the key,
	// but not if it only prefetches it.
	for isRead, want := range map[bool]error{false: nil, true: engine.ErrConflict} {
		Set(t, db, key, "before")
		tx, err := db.Begin(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		Set(t, db, key, "after")
		prefetch.Keys(tx, []string{key, "missing", ""})
		if isRead {
			if e, err := tx.Get(key); string(e.Value) != "before" {
				t.Errorf("Get() = %q, %v, want the value at the beginning of the transaction", e.Value, err)
			}
		}
		if err := errors.Join(Replace(tx, Keys("k", 150)...), tx.Commit(t.Context())); !errors.Is(err, want) {
			t.Errorf("Commit() = %v, want %v", err, want)
		}
	}
}

// Trips checks that typical reads and writes stay within a budget of round trips and bytes. trips
// and bytes return the totals so far. commitTrips is how many round trips the backend may take to
// commit one key.
func Trips(t *testing.T, db *store.Store, trips, bytes func() int, commitTrips int) {
	t.Helper()
	ctx := t.Context()

	// Build a history up to revision 302, in which the value of the counter is its revision.
	first, err := engine.NewestRev(ctx, db)
	if err != nil {
		t.Fatal(err)
	}
	for rev := first + 1; rev <= 302; rev++ {
		Set(t, db, "counter", rev)
	}

	check := func(name string, limit, maxBytes int, run func() error) {
		before, bytesBefore := trips(), bytes()
		if err := run(); err != nil || trips()-before > limit {
			t.Errorf("%s = %v after %d round trips, want at most %d", name, err, trips()-before, limit)
		}
		if size := bytes() - bytesBefore; size > maxBytes {
			t.Errorf("%s takes %d bytes, want at most %d", name, size, maxBytes)
		}
	}

	check("a new key", 1+commitTrips, 2000, func() error {
		return db.Update(ctx, func(tx engine.Tx) error { return Replace(tx, "a") })
	})
	check("a key with a TTL", 2+commitTrips, 3000, func() error {
		return db.Update(ctx, func(tx engine.Tx) error {
			expires := tx.Now().Add(time.Hour)
			return errors.Join(Replace(tx, "a"), tx.SetExpiring("a", nil, expires))
		})
	})
	check("100 keys", 5, 50_000, func() error {
		return db.Update(ctx, func(tx engine.Tx) error { return Replace(tx, Keys("k", 100)...) })
	})

	// An old version may cost bytes in proportion to its age, but only a few round trips.
	for _, rev := range []engine.Rev{2, 150, 299} {
		check("an old version", 12, 20_000+300*int(302-rev), func() error {
			return db.ViewAt(ctx, rev, func(tx engine.Tx) error {
				e, err := tx.Get("counter")
				if string(e.Value) != fmt.Sprint(rev) {
					t.Errorf("Get() at revision %d = %q, want %d", rev, e.Value, rev)
				}
				return err
			})
		})
	}
}
