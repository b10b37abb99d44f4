package store

import (
	"context"
	"errors"
	"testing"
	"time"

	"kvsh/engine"
)

// A refusingServer refuses a commit because of another one, and then times out on the log.
type refusingServer struct {
	conflictServer
	losesAnswer bool
}

func (s refusingServer) Commit(ctx context.Context, _ *Transaction) (Answer, error) {
	return Answer{Rev: 1}, new(Connection).Repeat(ctx, 1, func(time.Duration) (sent bool, err error) {
		if s.losesAnswer {
			s.losesAnswer = false
			return true, ErrAway
		}
		return true, nil
	})
}

func (refusingServer) Log(context.Context, engine.Rev, engine.Rev, bool) ([]Record, error) {
	return nil, context.DeadlineExceeded
}

// After a refusal, the outcome is unknown only if an earlier answer was lost.
func TestTimeoutAfterRefusal(t *testing.T) {
	for _, losesAnswer := range []bool{false, true} {
		err := engine.Set(t.Context(), New(refusingServer{losesAnswer: losesAnswer}, Options{}), "a", nil)
		if err == nil || errors.Is(err, engine.ErrUnknownOutcome) != losesAnswer {
			t.Errorf("Set() = %v, want an unknown outcome: %v", err, losesAnswer)
		}
	}
}

// A scriptedTry is the result of one call of Backend.Commit.
type scriptedTry struct {
	answer      Answer
	err         error
	losesAnswer bool // the request is sent twice
	interrupts  bool // the caller gives up during the try
}

// A scriptedServer is at revision 5, and answers commits from a list. Its log has revision 6 too.
type scriptedServer struct {
	Backend
	tries     []scriptedTry
	interrupt func()
	id        string // of the transaction that is being committed
	isOwnLog  bool   // revision 6 is that transaction
	logErr    error
}

func (*scriptedServer) Head(context.Context) (Head, error) { return Head{First: 1, Newest: 5}, nil }

func (s *scriptedServer) Commit(ctx context.Context, t *Transaction) (Answer, error) {
	try := s.tries[0]
	s.tries, s.id = s.tries[1:], t.ID
	if try.interrupts {
		s.interrupt()
	}
	if try.losesAnswer {
		if _, err := (refusingServer{losesAnswer: true}).Commit(ctx, t); err != nil {
			return Answer{}, err
		}
	}
	return try.answer, try.err
}

func (s *scriptedServer) Log(context.Context, engine.Rev, engine.Rev, bool) ([]Record, error) {
	r := Record{Rev: 6, ID: "other"}
	if s.isOwnLog {
		r.ID = s.id
	}
	return []Record{r}, s.logErr
}

// A refused commit is sent again for as long as that can help, and its error tells the outcome.
func TestOutcomeAfterRefusal(t *testing.T) {
	refused, unconfirmed, waited := Answer{Rev: 6}, Answer{Rev: 6, Again: true}, Answer{Rev: 6, Waited: true}
	committed := scriptedTry{answer: Answer{Committed: true, Rev: 7}}
	for name, c := range map[string]struct {
		tries    []scriptedTry
		isOwnLog bool
		logErr   error
		wantRev  engine.Rev
		want     error
	}{
		"an unrelated commit": {tries: []scriptedTry{{answer: refused}, committed}, wantRev: 7},
		"in the log":          {tries: []scriptedTry{{answer: refused}}, isOwnLog: true, wantRev: 6},
		"in the log, and then on the replicas": {
			tries:    []scriptedTry{{answer: unconfirmed, interrupts: true}, {answer: Answer{Committed: true, Rev: 6}}},
			isOwnLog: true, wantRev: 6,
		},
		"in the log, and then no server": {
			tries: []scriptedTry{{answer: unconfirmed}, {err: ErrAway}}, isOwnLog: true, want: engine.ErrUnknownOutcome,
		},
		"no server":  {tries: []scriptedTry{{answer: refused}, {err: ErrAway}}, want: ErrAway},
		"older data": {tries: []scriptedTry{{answer: Answer{Rev: 4}}}, want: engine.ErrReplaced},
		"trimmed":    {tries: []scriptedTry{{answer: refused}}, logErr: engine.ErrHistoryGone, want: engine.ErrConflict},
		"trimmed after a lost answer": {
			tries: []scriptedTry{{answer: refused, losesAnswer: true}}, logErr: engine.ErrHistoryGone, want: engine.ErrUnknownOutcome,
		},
		"interrupted": {tries: []scriptedTry{{answer: refused, interrupts: true}}, want: context.Canceled},
		"interrupted after a lost answer": {
			tries: []scriptedTry{{answer: refused, losesAnswer: true, interrupts: true}, committed}, wantRev: 7,
		},
		"interrupted after a lost answer, during a turn": {
			tries: []scriptedTry{{answer: waited, losesAnswer: true, interrupts: true}}, want: engine.ErrUnknownOutcome,
		},
	} {
		ctx, interrupt := context.WithCancel(t.Context())
		server := &scriptedServer{tries: c.tries, interrupt: interrupt, isOwnLog: c.isOwnLog, logErr: c.logErr}
		rev, err := New(server, Options{}).tryOnce(ctx, func(t *tx) error { return t.Set("a", nil) })
		interrupt()

		isUnknown, wantUnknown := errors.Is(err, engine.ErrUnknownOutcome), c.want == engine.ErrUnknownOutcome
		if rev != c.wantRev || !errors.Is(err, c.want) || isUnknown != wantUnknown || len(server.tries) > 0 {
			t.Errorf("%s: commit() = %d, %v with %d tries left, want %d, %v", name, rev, err, len(server.tries), c.wantRev, c.want)
		}
	}
}
