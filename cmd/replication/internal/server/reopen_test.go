package server

import (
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
