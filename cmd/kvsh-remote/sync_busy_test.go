package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/local"
	"kvsh/engine/remote/store"
	"kvsh/engine/syncer"
	"kvsh/scripts/redistest"
)

// A pairWriter is a store with another writer, which changes a counter before each View, and x and
// y too before each Update. So the pair has its sync metadata when a sync reads it, but has changed
// when the sync stores the metadata of the counter.
type pairWriter struct {
	*store.Store
	writes int
}

func (s *pairWriter) write(ctx context.Context, keys ...string) error {
	s.writes++
	if s.writes > 100 {
		return errors.New("the sync has needed 100 transactions")
	}
	return s.Store.Update(ctx, func(tx engine.Tx) (err error) {
		for _, key := range keys {
			err = errors.Join(err, tx.Set(key, fmt.Append(nil, s.writes)))
		}
		return err
	})
}

func (s *pairWriter) View(ctx context.Context, fn func(engine.Tx) error) error {
	return errors.Join(s.write(ctx, "counter"), s.Store.View(ctx, fn))
}

func (s *pairWriter) Update(ctx context.Context, fn func(engine.Tx) error) error {
	return errors.Join(s.write(ctx, "counter", "x", "y"), s.Store.Update(ctx, fn))
}

func TestSyncBesideAWriterBringsWholeTransactions(t *testing.T) {
	onEachServer(t, func(t *testing.T, server string) {
		fill(t, server+"/app", "k", 600)
		mustRunKvsh(t, "", server+"/app", "mset", "x", "0", "y", "0")
		laptop := local.Memory(local.Options{})
		defer laptop.Close()
		if err := syncer.Sync(t.Context(), laptop, &pairWriter{Store: openStore(t, server+"/app")}, syncer.Options{Once: true}); err != nil {
			t.Fatal(err)
		}
		want, _ := engine.Get(t.Context(), laptop, "counter")
		for _, key := range []string{"x", "y"} {
			if got, err := engine.Get(t.Context(), laptop, key); err != nil || !bytes.Equal(got, want) {
				t.Errorf("Get(%q) = %q, %v, want %q, like the counter", key, got, err, want)
			}
		}
	})
}

// A sync ends although the keys that it reads keep changing and expiring before it can commit their
// sync metadata.
func TestSyncBesideShortLivedKeys(t *testing.T) {
	url, laptop := "redis://"+redistest.Start(t, "--appendfsync", "no").Addr()+"/app", filepath.Join(t.TempDir(), "laptop.kv")
	mustRunKvsh(t, "", url, "set", "kept", "1")
	writer, now := openStore(t, url), time.Now().Add(time.Hour)
	hooks := &serverHooks{now: func() time.Time { return now }}
	hooks.beforeRead = func() {
		if hooks.calls > 200 {
			t.Fatal("the sync has needed 200 calls")
		}
		now = now.Add(time.Second)
		must(t, writer.Update(t.Context(), func(tx engine.Tx) error { return tx.SetExpiring("lease", nil, now.Add(time.Second)) }))
	}
	hooks.run(t, "", laptop, "sync", "--once", url)
	mustRunKvsh(t, "", laptop, "exists", "kept")
}
