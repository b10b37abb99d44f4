package store

import (
	"context"
	"time"

	"kvsh/engine"
)

const (
	// lateTime is how long a write may lose to other writers before it asks for a turn.
	lateTime = 3 * time.Second

	// A write asks sooner, after earlyLosses tries and earlyTime, if the database has had no turn for TurnGap. Without that gap, a
	// few far clients would keep the other writers waiting most of the time.
	earlyLosses = 3
	earlyTime   = 200 * time.Millisecond
	TurnGap     = time.Second

	// slowUpdate is how long it may lose before the user is told.
	slowUpdate = 10 * time.Second
)

// A Contest is all the tries of one write to commit. Far from the server, every try can come too late while others write. So a
// backend gives a write that keeps losing a turn, during which the other writers wait.
type Contest struct {
	Begin time.Time // of the first try
	Turn  *Turn     // the latest turn that the backend has granted, or nil

	losses       int                 // tries that another commit has overtaken
	lateRenewals int                 // tries that would have brought an expired key back
	notice       func(engine.Notice) // nil once the user has been told
}

// A Turn is the right to make the next commit. It may have expired.
type Turn struct {
	Token   string                // identifies the turn to the backend
	After   engine.Rev            // the newest revision when it was granted, if the backend needs that
	Granted time.Time             // when it was granted, if the backend needs that
	Release func(context.Context) // ends the turn early; if that fails, the turn expires
}

func (s *Store) newContest() *Contest { return &Contest{Begin: time.Now(), notice: s.o.Notice} }

// IsLate reports whether the write has tried for long enough to deserve a turn.
func (c *Contest) IsLate() bool { return time.Since(c.Begin) > lateTime }

// NoteLoss counts a try that another commit has overtaken.
func (c *Contest) NoteLoss() { c.losses++ }

// WantsEarlyTurn reports whether the write deserves a turn before it is late, provided that the database has had none for TurnGap.
func (c *Contest) WantsEarlyTurn() bool {
	keepsLosing := c.losses >= earlyLosses && time.Since(c.Begin) > earlyTime
	return keepsLosing && c.Turn == nil
}

// TellIfSlow is called before another try. It tells the user, once, why the write takes long.
func (c *Contest) TellIfSlow(cause error) {
	if c.notice != nil && time.Since(c.Begin) > slowUpdate {
		c.notice(engine.Notice{Text: "trying again: " + cause.Error()})
		c.notice = nil
	}
}

// end releases a turn that no commit has used. The caller may go on to ask the user, and nobody should wait for that.
func (c *Contest) end(ctx context.Context) {
	if c.Turn == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTime)
	defer cancel()
	c.Turn.Release(ctx)
}
