package local

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"kvsh/engine"
)

// A scan that finds no match ends with its context, in the middle of a table.
func TestSearchEndsWithItsContext(t *testing.T) {
	db, err := Open(t.TempDir()+"/db", Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	const keys = 50_000
	items := func(yield func(engine.Write, error) bool) {
		for i := range keys {
			if !yield(engine.Write{Key: fmt.Sprintf("key:%08d", i)}, nil) {
				return
			}
		}
	}
	if _, err := db.Load(t.Context(), items, engine.Replace); err != nil {
		t.Fatal(err)
	}
	for _, reverse := range []bool{false, true} {
		ctx, cancel := context.WithCancel(t.Context())
		last := []byte("key:00025000") // in the middle, for both directions
		r := engine.Range{Reverse: reverse, Match: func(key []byte) bool {
			if string(key) == string(last) {
				cancel()
			}
			return false
		}}
		err := db.View(t.Context(), func(tx engine.Tx) error {
			_, err := tx.WithContext(ctx).Count(r)
			return err
		})
		if cancel(); !errors.Is(err, context.Canceled) {
			t.Errorf("Count, reverse %v, ended with %v, want %v", reverse, err, context.Canceled)
		}
	}
}
