package cmd

import (
	"context"
	"strings"
	"testing"

	"kvsh/cmd/internal/session"
	"kvsh/cmd/internal/shell"
	"kvsh/engine"
)

// A slowStore is a store in which counting always runs out of time, after 255 keys.
type slowStore struct{ session.Store }

func (s slowStore) View(ctx context.Context, fn func(engine.Tx) error) error {
	return s.Store.View(ctx, func(tx engine.Tx) error { return fn(slowTx{tx}) })
}

type slowTx struct{ engine.Tx }

func (t slowTx) WithContext(context.Context) engine.Tx { return t }

func (slowTx) Count(engine.Range) (int64, error) { return 255, context.DeadlineExceeded }

func TestGreetingHasNoPartialCount(t *testing.T) {
	s, _, errs := promptSession(t)
	store, err := s.Open(session.ToWrite)
	if err != nil {
		t.Fatal(err)
	}
	s.Store = slowStore{store}
	shell.Greet(t.Context(), s)
	if got := errs.String(); strings.Contains(got, "255") || !strings.Contains(got, `"count"`) {
		t.Errorf("the greeting is %q, want a pointer to count and no number", got)
	}
}
