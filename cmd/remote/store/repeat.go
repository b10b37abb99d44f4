package store

import (
	"cmp"
	"context"
	"errors"
	"time"

	"kvsh/engine"
)

// Patience is how long servers may take to accept a connection, to answer the first command on it, and to come back after
// a connection broke. So servers that are gone are reported within two seconds. Tests are more patient, for busy machines.
var Patience = 1800 * time.Millisecond

const (
	// brief is how long one of several servers may take to accept a connection while there are others to try.
	brief = 200 * time.Millisecond

	firstPause, maxPause = 10 * time.Millisecond, 100 * time.Millisecond
)

// Classes of errors after which another try may help.
var (
	ErrAway  = engine.Errorf(engine.ErrUnavailable, "no connection")
	ErrMoved = engine.Errorf(engine.ErrUnavailable, "another server has the database")
	ErrSoon  = engine.Errorf(engine.ErrUnavailable, "the servers are not ready yet") // the servers are choosing a new master or leader
)

// A LostError means that a command was sent, but that there was no clear answer.
type LostError struct{ error }

func (e LostError) Unwrap() error { return e.error }

// resentKey is the key of a *bool in a context. Repeat sets it if a command may have been executed without an answer.
type resentKey struct{}

// A Connection says how to reach the servers of a database.
type Connection struct {
	Password string
	Wait     time.Duration // how long to wait while the servers choose a new master or leader
	Notice   func(string)  // if not nil, it is told why a call takes long
}

// Repeat calls try until a server answers, or until waiting longer makes no sense. Each call of try should ask the next of
// the hosts if the last one failed. limit is how long it may take to connect. sent reports whether the server may have
// executed the command: then it can arrive several times, and must have no further effect.
func (c *Connection) Repeat(ctx context.Context, hosts int, try func(limit time.Duration) (sent bool, err error)) error {
	var (
		lost  bool  // the command was sent, and there was no answer
		soon  bool  // the last server that could be reached returned ErrSoon
		cause error // why there is no answer
	)
	begin, notice := time.Now(), c.Notice
	end := begin.Add(Patience)
	for tries := 1; ; tries++ {
		limit := brief
		if tries >= hosts {
			limit = max(brief, time.Until(end))
		}
		if soon { // leave time for the next one
			limit = max(brief, time.Until(end)/2)
		}
		sent, err := try(limit)
		if at, ok := ctx.Deadline(); ok && err != nil && !time.Now().Before(at) {
			<-ctx.Done() // a dialer does not wait for it
		}
		if err == nil || errors.Is(err, engine.ErrReplaced) || errors.Is(err, engine.ErrUnknownOutcome) {
			return err // what was sent has no effect that is left, or a known one
		}
		if sent && !lost && time.Since(begin) > 2*Patience { // a connection that was in use is silent
			end = time.Now().Add(Patience)
		}
		lost = lost || sent
		if resent, ok := ctx.Value(resentKey{}).(*bool); ok && sent {
			*resent = true
		}
		over := false // another try cannot help
		switch {
		case ctx.Err() != nil:
			cause, over = ctx.Err(), true
		case errors.Is(err, ErrMoved):
			cause = cmp.Or(cause, err)
		case errors.Is(err, ErrAway) && soon:
		case errors.Is(err, ErrSoon) && time.Since(begin) < c.Wait:
			soon, cause, end = true, err, time.Now().Add(Patience)
		default:
			soon, cause = false, err
			over = !lost && (!errors.Is(err, ErrAway) || tries > hosts)
		}
		if over || !time.Now().Before(end) {
			if lost {
				cause = LostError{cause}
			}
			return cause
		}
		if soon && notice != nil && time.Since(begin) > Patience {
			notice("waiting: " + cause.Error())
			notice = nil
		}
		Pause(ctx, min(time.Duration(tries-1)*firstPause, maxPause))
	}
}

// Pause waits for some time, or until the context ends.
func Pause(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
