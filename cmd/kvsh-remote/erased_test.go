package main

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/remote/etcd"
	"kvsh/engine/remote/redis"
	"kvsh/engine/remote/store"
	"kvsh/scripts/etcdtest"
	"kvsh/scripts/redistest"
	"kvsh/scripts/storetest"
)

// Concurrent calls of forget all record their erasures, and the record ends with the history.
func TestErasures(t *testing.T) {
	t.Parallel()
	t.Run("redis", func(t *testing.T) {
		url := "redis://" + redistest.Start(t, "--appendfsync", "no").Addr() + "/app"
		checkErasures(t, storetest.Open(t, redis.Open, url, storetest.Limit, store.Options{}))
	})
	t.Run("etcd", func(t *testing.T) {
		url := "etcd://" + etcdtest.Start(t, 1, "--unsafe-no-fsync").Hosts() + "/app"
		checkErasures(t, storetest.Open(t, etcd.Open, url, storetest.Limit, store.Options{}))
	})
}

func checkErasures(t *testing.T, db *store.Store) {
	const keys = 20
	ctx := t.Context()
	wantErasures := func(want int) {
		t.Helper()
		var all []engine.Erasure
		err := db.View(ctx, func(tx engine.Tx) (err error) {
			all, err = history.Erasures(tx)
			return err
		})
		if len(all) != want || err != nil {
			t.Errorf("Erasures() = %v, %v, want %d", all, err, want)
		}
	}
	var clients sync.WaitGroup
	for i := range keys {
		clients.Go(func() {
			key := fmt.Sprint(i)
			err := errors.Join(engine.Set(ctx, db, key, nil), engine.Set(ctx, db, key, []byte("new")), db.ForgetEarlier(ctx, "", []string{key}))
			if err != nil {
				t.Error(err)
			}
		})
	}
	clients.Wait()
	wantErasures(keys)
	if err := db.Compact(ctx, new(time.Duration)); err != nil {
		t.Fatal(err)
	}
	wantErasures(0)
}
