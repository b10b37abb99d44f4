package syncer

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"kvsh/engine"
)

// A busyStore calls write before each transaction.
type busyStore struct {
	DB
	write func() error
}

func (s busyStore) View(ctx context.Context, fn func(engine.Tx) error) error {
	return errors.Join(s.write(), s.DB.View(ctx, fn))
}

func (s busyStore) Update(ctx context.Context, fn func(engine.Tx) error) error {
	return errors.Join(s.write(), s.DB.Update(ctx, fn))
}

func TestSyncDoesNotChaseAWriter(t *testing.T) {
	hub, laptop := Local.Memory("", nil), Local.Memory("", nil)
	defer hub.Close()
	defer laptop.Close()
	writes := 0
	busy := busyStore{hub, func() error {
		writes++
		if writes > 100 {
			return errors.New("the sync has needed 100 transactions")
		}
		value := fmt.Append(nil, writes)
		return hub.Update(t.Context(), func(tx engine.Tx) error { return errors.Join(tx.Set("x", value), tx.Set("y", value)) })
	}}
	if err := Sync(t.Context(), laptop, busy, Options{Once: true}); err != nil {
		t.Fatal(err)
	}
	if got := contentOf(t, laptop); len(got) != 2 || got["/x"] != got["/y"] {
		t.Errorf("the sync brought %q, want x and y of one transaction", got)
	}
}

func TestAnswerStaysSmallIfValuesGrow(t *testing.T) {
	defer func(was int) { maxBytes = was }(maxBytes)
	maxBytes = 100
	db := Local.Memory("", nil)
	defer db.Close()
	set := func(key, value string) {
		if err := engine.Set(t.Context(), db, key, []byte(value)); err != nil {
			t.Fatal(err)
		}
	}
	set("x", "small")
	set("y", "small")
	s := &storeEnd{Store: db}
	a, err := s.readItems(t.Context(), []readRequest{{keyRef: refOf("\x00x")}, {keyRef: refOf("\x00y")}})
	if err != nil {
		t.Fatal(err)
	}
	set("x", strings.Repeat("x", maxBytes))
	items, err := s.storeMissingMetadata(t.Context(), a)
	if err != nil || len(items) != 1 {
		t.Errorf("storeMissingMetadata() = %d items, %v, want only the first", len(items), err)
	}
}
