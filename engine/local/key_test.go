package local_test

import (
	"errors"
	"iter"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/local"
)

// FollowIn yields the keys of one family, and then the changes there.
func TestFollowIn(t *testing.T) {
	db := local.Memory(local.Options{})
	defer db.Close()
	write := func(f func(tx engine.Tx) error) {
		t.Helper()
		if err := db.Update(t.Context(), f); err != nil {
			t.Fatal(err)
		}
	}
	both := func(value string) func(tx engine.Tx) error {
		return func(tx engine.Tx) error {
			return errors.Join(tx.Set("k", []byte("other")), tx.In("f").Set("k", []byte(value)))
		}
	}
	write(both("1"))
	step := 0
	for writes, err := range engine.FollowIn(t.Context(), db, "f", engine.Range{}) {
		step++
		if err != nil || len(writes) != 1 || writes[0].Family != "f" || string(writes[0].Value) != string(rune('0'+step)) {
			t.Fatalf("step %d: FollowIn yields %+v, %v, want the value %d of the family", step, writes, err, step)
		}
		if step == 2 {
			break
		}
		write(both("2"))
	}
}

// SetExpiring and Delete write one key.
func TestOneKey(t *testing.T) {
	ctx, db := t.Context(), local.Memory(local.Options{})
	defer db.Close()
	at := time.Now().Add(time.Hour).Truncate(time.Millisecond)
	if err := engine.SetExpiring(ctx, db, "k", []byte("v"), at); err != nil {
		t.Fatal(err)
	}
	err := db.View(ctx, func(tx engine.Tx) error {
		e, err := tx.Get("k")
		if string(e.Value) != "v" || !e.Expires.Equal(at) {
			t.Errorf("Get(k) = %+v, want v until %v", e, at)
		}
		return err
	})
	if err := errors.Join(err, engine.Delete(ctx, db, "k")); err != nil {
		t.Fatal(err)
	}
	if _, err := engine.Get(ctx, db, "k"); !errors.Is(err, engine.ErrNotFound) {
		t.Errorf("after Delete(k), Get = %v, want ErrNotFound", err)
	}
}

// An expiry that is too distant to count in milliseconds does not delete the key.
func TestExpiryBeyondMilliseconds(t *testing.T) {
	ctx, db := t.Context(), local.Memory(local.Options{})
	defer db.Close()
	never := time.Unix(1<<62, 0)
	writeOf := func(key string) iter.Seq2[engine.Write, error] {
		return func(yield func(engine.Write, error) bool) { yield(engine.Write{Key: key, Expires: never}, nil) }
	}

	_, loadErr := db.Load(ctx, writeOf("Load"), engine.Replace)
	err := db.Update(ctx, func(tx engine.Tx) error {
		_, err := engine.LoadTx(tx, writeOf("LoadTx"), engine.Replace)
		return errors.Join(err, tx.SetExpiring("SetExpiring", nil, never))
	})
	if err := errors.Join(loadErr, err); err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"Load", "LoadTx", "SetExpiring"} {
		if _, err := engine.Get(ctx, db, key); err != nil {
			t.Errorf("Get(%q) = %v, want the key", key, err)
		}
	}
}
