package store

import (
	"context"
	"errors"
	"testing"
	"time"

	"kvsh/engine"
)

// An overtakenServer refuses a commit because of another one, and then times out on the log.
type overtakenServer struct {
	conflictServer
	losesAnswer bool
}

func (s overtakenServer) Commit(ctx context.Context, _ *Transaction) (Answer, error) {
	return Answer{Rev: 1}, new(Connection).Repeat(ctx, 1, func(time.Duration) (sent bool, err error) {
		if s.losesAnswer {
			s.losesAnswer = false
			return true, ErrAway
		}
		return true, nil
	})
}

func (overtakenServer) Log(context.Context, engine.Rev, engine.Rev, bool) ([]Record, error) {
	return nil, context.DeadlineExceeded
}

// After a refusal, the outcome is unknown only if an earlier answer was lost.
func TestTimeoutAfterRefusal(t *testing.T) {
	for _, losesAnswer := range []bool{false, true} {
		err := engine.Set(t.Context(), New(overtakenServer{losesAnswer: losesAnswer}, Options{}), "a", nil)
		if err == nil || errors.Is(err, engine.ErrUnknownOutcome) != losesAnswer {
			t.Errorf("Set() = %v, want an unknown outcome: %v", err, losesAnswer)
		}
	}
}
