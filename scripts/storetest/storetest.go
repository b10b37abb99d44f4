// Package storetest has the tests that every store on a server must pass. The tests of the Redis
// and etcd backends call them, each with its own server. The package also has the tools to run such
// a server (Process), and to measure and disturb the traffic to it (Relay).
//
// Other programs should not use this package.
package storetest

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/remote/store"
)

// Open opens the database at an address with a backend's open function, and closes it at the end of
// the test. wait is how long calls wait for a failover.
func Open(t testing.TB, open func(string, store.Connection) (store.Backend, error), address string, wait time.Duration, o store.Options) *store.Store {
	t.Helper()
	b, err := open(address, store.Connection{Wait: wait})
	if err != nil {
		t.Fatal(err)
	}
	db := store.New(b, o)
	t.Cleanup(func() { db.Close() })
	return db
}

// Outcomes checks that Update reports the truth about its commit while servers fail. Several
// clients write in a loop while trouble runs, which may kill servers, for example. Each transaction
// adds a key of its own, and increments a shared counter. Afterwards:
//
//	Update has returned             the key and the increment
//	nil                             must exist
//	engine.ErrUnknownOutcome        may or may not exist
//	another engine.ErrUnavailable   must not exist
func Outcomes(t *testing.T, open func() engine.Store, trouble func()) {
	t.Helper()
	const writers = 8
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var (
		wg                         sync.WaitGroup
		mu                         sync.Mutex
		outcomes                   = map[string]error{}
		committed, unknown, failed int
	)

	for w := range writers {
		db := open()
		wg.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				key := fmt.Sprintf("%d:%d", w, i)
				// ctx only ends the loop. It must not interrupt a write.
				err := db.Update(context.WithoutCancel(ctx), func(tx engine.Tx) error {
					n, err := tx.Get("n")
					if err != nil && !errors.Is(err, engine.ErrNotFound) {
						return err
					}
					count, _ := strconv.Atoi(string(n.Value))
					return errors.Join(tx.Set("n", []byte(strconv.Itoa(count+1))), tx.Set(key, nil))
				})

				mu.Lock()
				outcomes[key] = err
				switch {
				case err == nil:
					committed++
				case errors.Is(err, engine.ErrUnknownOutcome):
					unknown++
				case errors.Is(err, engine.ErrUnavailable):
					failed++
				default:
					t.Errorf("Update() = %v, want an ErrUnavailable", err)
				}
				mu.Unlock()
			}
		})
	}

	trouble()
	cancel()
	wg.Wait()
	t.Logf("%d writes: %d committed, %d unknown, %d failed", len(outcomes), committed, unknown, failed)

	err := open().View(t.Context(), func(tx engine.Tx) error {
		for key, err := range outcomes {
			if _, missing := tx.Get(key); !errors.Is(err, engine.ErrUnknownOutcome) && (err == nil) != (missing == nil) {
				t.Errorf("Update of %q returned %v, and now Get returns %v", key, err, missing)
			}
		}
		n, err := tx.Get("n")
		if count, _ := strconv.Atoi(string(n.Value)); count < committed || count > committed+unknown {
			t.Errorf("%d increments, want from %d to %d", count, committed, committed+unknown)
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
}

// Keep checks that the log, tombstones and expired keys are kept for as long as the setting
// history.keep says, and that the states within that period can be read. open returns a new
// database that uses the given clock.
func Keep(t *testing.T, open func(now func() time.Time) *store.Store) {
	t.Helper()
	now := time.Now().Add(-5 * time.Hour)
	s := open(func() time.Time { return now })
	ctx := t.Context()
	update := func(fn func(tx engine.Tx) error) {
		t.Helper()
		if err := s.Update(ctx, fn); err != nil {
			t.Fatal(err)
		}
	}

	update(func(tx engine.Tx) error {
		return errors.Join(tx.Set("stays", nil), tx.Set("deleted", nil), tx.SetExpiring("expired", nil, now.Add(time.Minute)))
	})
	old, err := s.Begin(ctx)
	if err != nil {
		t.Fatal(err)
	}
	defer old.Rollback()
	update(func(tx engine.Tx) error { return tx.Delete("deleted") })
	if err := s.SetSetting(ctx, "history.keep", "2h"); err != nil {
		t.Fatal(err)
	}

	// Commit once a minute up to revision 300. Every 100th commit trims, so the history then begins
	// 120 commits earlier.
	for i := range 298 {
		now = now.Add(time.Minute)
		update(func(tx engine.Tx) error { return tx.Set("n", []byte(fmt.Sprint(i))) })
	}
	first, _, err := s.Beginning(ctx)
	if first != 180 || err != nil {
		t.Errorf("Beginning() = %d, %v, want revision 180, that of two hours ago", first, err)
	}
	if _, err := old.Get("deleted"); !errors.Is(err, engine.ErrHistoryGone) {
		t.Errorf("Get() in a transaction that is older than the log = %v, want ErrHistoryGone", err)
	}

	for rev, want := range map[engine.Rev]error{0: nil, 1: engine.ErrHistoryGone, 179: engine.ErrHistoryGone, 180: nil, 300: nil} {
		err := s.ViewAt(ctx, rev, func(tx engine.Tx) error {
			n, err := tx.Count(engine.Range{})
			if rev > 0 && n != 2 {
				t.Errorf("revision %d has %d keys, want 2", rev, n)
			}
			return err
		})
		if !errors.Is(err, want) {
			t.Errorf("ViewAt(%d) = %v, want %v", rev, err, want)
		}
	}

	// The trim has removed the tombstone and the expired key, so they have no version.
	err = s.View(ctx, func(tx engine.Tx) error {
		for key, want := range map[string]engine.Rev{"stays": 1, "deleted": 0, "expired": 0} {
			if e, err := history.LastVersion(tx, "", key); e.Rev != want || err != nil {
				t.Errorf("VersionAt(%q) = %+v, %v, want revision %d", key, e, err, want)
			}
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}

	// A client whose clock is far ahead of the server's must not remove anything.
	now = now.Add(40 * 24 * time.Hour)
	for range 100 {
		update(func(tx engine.Tx) error { return tx.Set("n", nil) })
	}
	if again, _, err := s.Beginning(ctx); again != first || err != nil {
		t.Errorf("Beginning() = %d, %v, want still %d", again, err, first)
	}
}

// LostAnswers checks that a commit whose answer is lost is sent again, but is applied only once.
// The writers reach the server through a Relay that loses answers. open connects to the same new
// database through the given address.
func LostAnswers(t *testing.T, server string, open func(addr string) *store.Store) {
	t.Helper()
	const writers, each = 4, 25
	relay := NewRelay(t, server)
	relay.loses.Store(true)
	var wg sync.WaitGroup
	for w := range writers {
		db := open(relay.Addr)
		wg.Go(func() {
			for i := range each {
				set := func() error { return engine.Set(t.Context(), db, fmt.Sprint(w), []byte(fmt.Sprint(i))) }
				err := set()
				// On a busy machine, a call can time out before any answer arrives. This error
				// promises that nothing was written, so repeating the write is safe.
				for errors.Is(err, engine.ErrUnavailable) && !errors.Is(err, engine.ErrUnknownOutcome) {
					err = set()
				}
				if err != nil {
					t.Errorf("Set() = %v", err)
				}
			}
		})
	}
	wg.Wait()

	err := open(server).View(t.Context(), func(tx engine.Tx) error {
		if tx.Rev() != writers*each {
			t.Errorf("%d commits made %d revisions", writers*each, tx.Rev())
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}

// Tombstones checks that a scan of the whole database lists the deletes of its revision, in order among the other keys.
func Tombstones(t *testing.T, s *store.Store) {
	t.Helper()
	const keys, batch = 1500, 500 // more than a page
	ctx := t.Context()
	name := func(i int) string { return fmt.Sprintf("%04d", i) }
	update := func(from, to int, fn func(tx engine.Tx, i int) error) {
		t.Helper()
		err := s.Update(ctx, func(tx engine.Tx) (err error) {
			for i := from; i < to && err == nil; i++ {
				err = fn(tx, i)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}

	// Write all keys, and delete nine in ten of them.
	isKept := func(i int) bool { return i%10 == 5 }
	for from := 0; from < keys; from += batch {
		update(from, from+batch, func(tx engine.Tx, i int) error { return tx.SetExpiring(name(i), nil, tx.Now().Add(time.Hour)) })
		update(from, from+batch, func(tx engine.Tx, i int) error {
			if isKept(i) {
				return nil
			}
			return tx.Delete(name(i))
		})
	}

	err := s.View(ctx, func(tx engine.Tx) error {
		// This delete comes after the snapshot, so the scan must still list key 5 as a value.
		update(5, 6, func(later engine.Tx, i int) error { return later.Delete(name(i)) })
		i := 0
		for e, err := range history.Latest(tx, "", "\xff", true) {
			if err != nil || e.Key != "\x00"+name(i) || e.Deleted == isKept(i) || e.Stamp == 0 {
				return fmt.Errorf("entry %d is %+v, %v", i, e, err)
			}
			i++
		}
		if i != keys {
			t.Errorf("Latest() yields %d entries, want %d", i, keys)
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}
