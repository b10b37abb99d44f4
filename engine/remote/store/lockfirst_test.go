package store

import (
	"context"
	"slices"
	"testing"
	"time"

	"kvsh/engine/remote"
)

// A greedyServer grants every candidate, as a request may do that is delivered several times. Then it calls answer.
type greedyServer struct {
	*lockServer
	answer func() error
}

func (s greedyServer) LockFirst(ctx context.Context, candidates []remote.Candidate, _ int, holder string, d time.Duration) ([]string, error) {
	for _, c := range candidates {
		if _, err := s.Lock(ctx, c.Name, holder, d); err != nil {
			return nil, err
		}
	}
	return slices.Repeat([]string{holder}, len(candidates)), s.answer()
}

// The server holds exactly the locks that LockFirst returns, however the first request ends.
func TestLockFirstAfterTrouble(t *testing.T) {
	for name, c := range map[string]struct {
		delay    time.Duration
		err      error
		wantHeld int
	}{
		"sent twice":  {wantHeld: 1},
		"late answer": {delay: lockTime, wantHeld: 1},
		"no answer":   {err: LostError{ErrAway}},
	} {
		testLocks(t, func(t *testing.T, server *lockServer, _ func(time.Duration) (context.Context, func(), error)) {
			s := New(greedyServer{server, func() error {
				time.Sleep(c.delay)
				c.delay = 0
				return c.err
			}}, Options{})
			attempts, _ := s.LockFirst(t.Context(), []remote.Candidate{{Name: "a"}, {Name: "b"}}, 1)
			held := 0
			for _, until := range server.until {
				if time.Now().Before(until) {
					held++
				}
			}
			if held != c.wantHeld || len(attempts) != c.wantHeld {
				t.Errorf("%s: LockFirst() returns %d locks and the server has %d, want %d", name, len(attempts), held, c.wantHeld)
			}
			for _, a := range attempts {
				a.Release()
			}
		})
	}
}
