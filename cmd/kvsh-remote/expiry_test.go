package main

import (
	"errors"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"kvsh/cmd/internal/dbconn"
	"kvsh/engine"
)

// An Update does not start again because a key expires, unless it would bring that key back.
func TestUpdateBesideAnExpiry(t *testing.T) {
	reads := map[string]func(engine.Tx) (engine.Entry, error){
		"Get": func(tx engine.Tx) (engine.Entry, error) { return tx.Get("session") },
		"Scan": func(tx engine.Tx) (engine.Entry, error) {
			for e, err := range tx.Scan(engine.Range{Prefix: "session"}) {
				return e, err
			}
			return engine.Entry{}, engine.ErrNotFound
		},
	}
	tests := []struct {
		name         string
		extension    time.Duration
		hasRival     bool
		wantAttempts int
		wantErr      error
	}{
		{"edit", 0, false, 1, engine.ErrNotFound},
		{"edit beside a writer", 0, true, 1, engine.ErrNotFound},
		{"renewal", time.Hour, false, 2, engine.ErrNotFound},
		{"renewal beside a writer", time.Hour, true, 2, engine.ErrNotFound},
	}
	onEachServer(t, func(t *testing.T, server string) {
		ctx, now, url := t.Context(), time.Now(), server+"/app"
		hooks := &serverHooks{now: func() time.Time { return now }}
		db, err := hooks.open(dbconn.OpenKey{Path: url, Wait: time.Minute}, nil, nil)
		must(t, err)
		defer db.Close()
		rival := openStore(t, url)

		for method, read := range reads {
			for _, test := range tests {
				must(t, db.Update(ctx, func(tx engine.Tx) error { return tx.SetExpiring("session", nil, now.Add(time.Second)) }))
				attempts := 0
				must(t, db.Update(ctx, func(tx engine.Tx) error {
					attempts++
					e, err := read(tx)
					if errors.Is(err, engine.ErrNotFound) {
						return nil
					}
					must(t, err)
					now = now.Add(time.Second)
					if test.hasRival {
						must(t, engine.Set(ctx, rival, "logged-out", nil))
					}
					return tx.SetExpiring("session", []byte("new"), e.Expires.Add(test.extension))
				}))

				err := db.View(ctx, func(tx engine.Tx) error {
					_, err := read(tx)
					return err
				})
				if attempts != test.wantAttempts || !errors.Is(err, test.wantErr) {
					t.Errorf("%s: %s = %v after %d attempts, want %v after %d", test.name, method, err, attempts, test.wantErr, test.wantAttempts)
				}
			}
		}
	})
}

// An Update that renews many keys commits, although one of them expires during each attempt.
func TestBulkRenewalEnds(t *testing.T) {
	const keys = 10
	onEachServer(t, func(t *testing.T, server string) {
		now := time.Now()
		db := openWithClock(t, server+"/app", &now)
		for i := range keys {
			expires := now.Add(time.Duration(i+1) * time.Minute)
			must(t, db.Update(t.Context(), func(tx engine.Tx) error { return tx.SetExpiring(fmt.Sprint(i), nil, expires) }))
		}

		attempts := 0
		must(t, db.Update(t.Context(), func(tx engine.Tx) error {
			attempts++
			for i := range keys {
				if _, err := tx.Get(fmt.Sprint(i)); err == nil {
					must(t, tx.Set(fmt.Sprint(i), nil))
				}
			}
			now = now.Add(time.Minute)
			return nil
		}))
		if attempts != 3 {
			t.Errorf("Update takes %d attempts, want 3", attempts)
		}
	})
}

// An import or a sync refreshes keys that expire one by one, even beside another writer.
func TestRefreshOfExpiringKeys(t *testing.T) {
	const keys = 300
	onEachServer(t, func(t *testing.T, server string) {
		for _, command := range []string{"import", "sync"} {
			url, source := server+"/"+command, filepath.Join(t.TempDir(), "source.kv")
			now, rival, feed := time.Now().Add(time.Hour), openStore(t, url), "key,value\n"
			must(t, rival.Update(t.Context(), func(tx engine.Tx) (err error) {
				for i := range keys {
					feed += fmt.Sprintf("page:%d,new\n", i)
					err = errors.Join(err, tx.SetExpiring(fmt.Sprint("page:", i), nil, now.Add(time.Duration(i)*time.Second)))
				}
				return err
			}))
			args := []string{url, "import", "--on-conflict", "replace"}
			if command == "sync" {
				args = []string{source, "sync", "--once", url}
				mustRunKvsh(t, "", url, "sync", "--once", "--create", source)
				mustRunKvsh(t, feed, source, "import")
			}

			// One key expires at each look at the clock.
			var ticks atomic.Int64
			hooks := &serverHooks{
				now:          func() time.Time { return now.Add(time.Duration(ticks.Add(1)) * time.Second) },
				beforeCommit: func() { must(t, engine.Set(t.Context(), rival, "hits", nil)) },
			}
			hooks.run(t, feed, args...)
			if ticks.Load() >= keys {
				t.Errorf("%s commits only after all keys have expired", command)
			}
			mustRunKvsh(t, "", url, "set", "--if-value", "new", "page:200", "checked")
		}
	})
}
