package engine

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"kvsh/scripts/search"
)

// However often keys are renewed, rewritten or deleted, a follower keeps at most two expiries for each key, and reports each key
// once, when its latest TTL has run out.
func TestFollowerForgetsRenewals(t *testing.T) {
	const keys = 50
	random := search.Rand(t)
	f := follower{until: make(map[string]time.Time), now: time.Unix(1e9, 0)}
	model := make(map[string]time.Time)
	for range 5000 {
		w := Write{Key: fmt.Sprint(random.IntN(keys))}
		switch random.IntN(10) {
		case 0:
			w.Delete = true
		case 1:
			w.Expires = model[w.Key]
		default:
			w.Expires = f.now.Add(time.Duration(1+random.IntN(1000)) * time.Second)
		}
		model[w.Key] = w.Expires
		f.note([]Write{w})
		if len(f.expiries) > 2*keys {
			t.Fatalf("%d expiries for %d keys, want at most two each", len(f.expiries), keys)
		}

		f.now = f.now.Add(time.Second)
		var got, want []string
		for _, w := range f.gone() {
			got = append(got, w.Key)
		}
		for _, key := range slices.Sorted(maps.Keys(model)) {
			if at := model[key]; !at.IsZero() && !at.After(f.now) {
				want = append(want, key)
				delete(model, key)
			}
		}
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Fatalf("gone() = %q, want %q", got, want)
		}
	}
}

// A pollCounter is a Store that counts the calls of View.
type pollCounter struct {
	Store
	polls int
}

func (s *pollCounter) View(context.Context, func(Tx) error) error {
	s.polls++
	return nil
}

// A follower sleeps even if the time until the next expiry does not fit into a time.Duration.
func TestFollowerWaitsForDistantExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &pollCounter{}
		f := follower{store: store, until: make(map[string]time.Time), ahead: -time.Millisecond}
		f.note([]Write{{Key: "a", Expires: time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)}})
		ctx, stop := context.WithTimeout(t.Context(), time.Hour)
		defer stop()
		if _, err := f.next(ctx, nil); err == nil || store.polls > 0 {
			t.Errorf("next() = %v after %d polls, want a timeout after none", err, store.polls)
		}
	})
}
