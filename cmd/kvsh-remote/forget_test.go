package main

import (
	"context"
	"strings"
	"testing"

	"kvsh/engine/remote/etcd"
	"kvsh/engine/remote/redis"
	"kvsh/engine/remote/store"
)

// A pausingRewriter calls pause between a read of the log and each rewrite.
type pausingRewriter struct {
	store.Backend
	pause func() error
}

func (b pausingRewriter) Rewrite(ctx context.Context, records []store.Record) error {
	if err := b.pause(); err != nil {
		return err
	}
	return b.Backend.Rewrite(ctx, records)
}

// A forget that was paused brings back no value that another has erased meanwhile, and one that
// ended halfway holds up no other.
func TestConcurrentForgets(t *testing.T) {
	onEachServer(t, func(t *testing.T, server string) {
		ctx, url := t.Context(), server+"/app"
		mustRunKvsh(t, "", url, "mset", "a", "private-a", "b", "private-b", "c", "private-c", "d", "public")
		forget := func(key string, pause func() error) error {
			connect := redis.Open
			if isEtcd(url) {
				connect = etcd.Open
			}
			b, err := connect(url, store.Connection{})
			must(t, err)
			db := store.New(pausingRewriter{b, pause}, store.Options{})
			defer db.Close()
			return db.Forget(ctx, "", []string{key})
		}

		if err := forget("c", func() error { return context.Canceled }); err == nil {
			t.Fatal("the interrupted Forget has succeeded")
		}
		other, rivals := openStore(t, url), []string{"b", "c"}
		must(t, forget("a", func() error {
			if len(rivals) == 0 {
				return nil
			}
			key := rivals[0]
			rivals = rivals[1:]
			return other.Forget(ctx, "", []string{key})
		}))

		if log := mustRunKvsh(t, "", url, "log"); strings.Contains(log, "private") || !strings.Contains(log, "public") {
			t.Errorf("log prints %q, want only the public value", log)
		}
	})
}
