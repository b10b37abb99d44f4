package local

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"kvsh/engine"
	"kvsh/engine/internal/fixture"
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

// A scan over many expired keys ends with its context, although it yields none of them.
func TestScanOfDeadKeysEndsWithItsContext(t *testing.T) {
	clock := fixture.NewClock()
	db := openTest(t, fixture.Dir(t), Options{Now: clock.Now})
	mustLoad(t, db, jobWrites(0, 5000, &fixture.Cell{Value: strings.Repeat("v", 1000), Expires: clock.Ms + 1}))
	mustLoad(t, db, jobWrites(0, 1, &fixture.Cell{Value: "live"}))
	clock.Ms++

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	err := db.View(t.Context(), func(tx engine.Tx) error {
		for _, err := range tx.WithContext(ctx).Scan(engine.Range{}) {
			if err != nil {
				return err
			}
			cancel() // Only the first key is live.
		}
		return nil
	})
	if !errors.Is(err, context.Canceled) {
		t.Errorf("Scan = %v, want %v", err, context.Canceled)
	}
}
