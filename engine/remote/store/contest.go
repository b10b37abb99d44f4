package store

import (
	"context"
	"time"

	"kvsh/engine"
)

// Commits are optimistic, so a client that is far from the server can lose every race against a
// nearer one. To prevent such starvation, a backend grants it a Turn. The Contest of a write
// decides when to ask for one:
//
//	the write has been losing for     it asks for a turn
//	200 ms and at least three tries   if the database has had none for TurnGap (WantsEarlyTurn)
//	3 s                               even if the database has just had one (IsLate)
//
// The Redis backend adds rules of its own (redis/turn.go).
const (
	// starvationTime is how long a write may lose to other writers before it asks for a turn.
	starvationTime = 3 * time.Second

	// A write asks sooner, after earlyLosses tries and earlyTime, if the database has had no turn
	// for TurnGap. Otherwise a few distant clients would keep the other writers waiting
	// most of the time.
	earlyLosses = 3
	earlyTime   = 200 * time.Millisecond
	TurnGap     = time.Second

	// slowUpdate is how long a write may lose before the user is told.
	slowUpdate = 10 * time.Second
)

// A Contest is the retry state of one write that contends with other writers. It spans all tries to
// commit. For example, an Update that meets two conflicts runs its function three times, and all
// three transactions share one Contest.
type Contest struct {
	Begin time.Time // of the first try
	Turn  *Turn     // the latest turn that the backend has granted, or nil

	losses         int                 // tries that were refused because another commit came first
	expiryRestarts int                 // tries that would have brought an expired key back
	notice         func(engine.Notice) // nil once the user has been told
}

// A Turn is a short, exclusive lease on the next commit: while one client has it, the other writers
// wait. For example, a client that needs 100 ms for a round trip could never update a counter that
// a nearer client increments every millisecond, unless that client pauses.
//
// The next commit ends the turn. An unused turn expires after a few seconds, so a Turn may no
// longer be valid.
type Turn struct {
	Token   string                // identifies the turn to the backend
	After   engine.Rev            // the newest revision when it was granted, if the backend needs that
	Granted time.Time             // when it was granted, if the backend needs that
	Release func(context.Context) // ends the turn early; if that fails, the turn expires
}

func (s *Store) newContest() *Contest { return &Contest{Begin: time.Now(), notice: s.options.Notice} }

// IsLate reports whether the write is starving: it has been trying for more than three seconds, and
// deserves a turn even if the database has just had one.
func (c *Contest) IsLate() bool { return time.Since(c.Begin) > starvationTime }

// NoteLoss counts a try that was refused because another commit came first.
func (c *Contest) NoteLoss() { c.losses++ }

// WantsEarlyTurn reports whether the write deserves a turn before it is starving, provided that the
// database has had none for TurnGap.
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

// end releases a turn that no commit has used, even if ctx has ended. The caller may go on to
// prompt the user, and the other writers should not have to wait meanwhile.
func (c *Contest) end(ctx context.Context) {
	if c.Turn == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTime)
	defer cancel()
	c.Turn.Release(ctx)
}
