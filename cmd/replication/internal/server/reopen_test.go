package server

import (
	"context"
	"errors"
	"testing"

	"kvsh/engine"
	"kvsh/engine/local"
)

// Commands run again only on another store, and only if they certainly had no effect.
func TestWhenCommandsRunAgain(t *testing.T) {
	old, next := local.Memory(local.Options{}), local.Memory(local.Options{})
	for _, c := range []struct {
		err      error
		reopened engine.Store
		want     bool
	}{
		{engine.ErrReplaced, next, true},
		{engine.ErrReplaced, old, false},
		{errors.Join(engine.ErrUnknownOutcome, engine.ErrReplaced), next, false},
	} {
		s := &Server{Store: old, Reopen: func() (engine.Store, error) { return c.reopened, nil }}
		if got := s.reopen(old, c.err); got != c.want {
			t.Errorf("reopen(%q) = %v, want %v", c.err, got, c.want)
		}
	}
}

// A replacedDuringRead is a store whose reads fail after they have begun, as on a server.
type replacedDuringRead struct{ engine.Store }

func (s replacedDuringRead) View(ctx context.Context, fn func(engine.Tx) error) error {
	return errors.Join(s.Store.View(ctx, fn), engine.ErrReplaced)
}

// Closing the old store waits for its readers, which may be waiting for a turn to build large
// answers. So a client must not hold a turn while it reopens the store.
func TestReopenHoldsNoTurn(t *testing.T) {
	store := memory(t)
	if err := engine.Set(t.Context(), store, "k", make([]byte, largeAnswers)); err != nil {
		t.Fatal(err)
	}
	s := &Server{Store: replacedDuringRead{store}}
	s.readers.Store(int64(largeAnswerSlotCount()))
	s.Reopen = func() (engine.Store, error) {
		if turns := len(s.largeAnswerSlots); turns != 0 {
			t.Errorf("%d turns are taken during Reopen, want 0", turns)
		}
		return store, nil
	}

	answers := connect(t, start(t, s)).do([]string{"GET", "k"})
	if len(answers[0]) < largeAnswers {
		t.Errorf("GET = %q, want the value", answers[0])
	}
}
