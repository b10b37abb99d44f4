package store_test

import (
	"context"
	"errors"
	"testing"

	"kvsh/engine"
	"kvsh/engine/remote/redis"
	"kvsh/engine/remote/store"
	"kvsh/scripts/redistest"
)

// An interruptedRewriter stops after the first record, which can happen on etcd.
type interruptedRewriter struct{ store.Backend }

func (b interruptedRewriter) Rewrite(ctx context.Context, records []store.Record) error {
	return errors.Join(b.Backend.Rewrite(ctx, records[:1]), context.Canceled)
}

// An interrupted Forget does not make a key appear before its first write.
func TestInterruptedForgetInventsNoValue(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	b, err := redis.Open("redis://"+redistest.Start(t, "--appendfsync", "no").Addr()+"/app", store.Connection{})
	if err != nil {
		t.Fatal(err)
	}
	db := store.New(interruptedRewriter{b}, store.Options{})
	defer db.Close()
	if err := errors.Join(engine.Set(ctx, db, "other", nil), engine.Set(ctx, db, "a", []byte("1"))); err != nil {
		t.Fatal(err)
	}
	if err := db.Forget(ctx, "", []string{"a"}); !errors.Is(err, context.Canceled) {
		t.Fatalf("Forget() = %v, want %v", err, context.Canceled)
	}

	err = db.ViewAt(ctx, 1, func(tx engine.Tx) error {
		_, err := tx.Get("a")
		return err
	})
	if !errors.Is(err, engine.ErrNotFound) {
		t.Errorf("Get() at revision 1 = %v, want %v", err, engine.ErrNotFound)
	}
}
