package redis

import (
	"cmp"
	"context"
	"sync"
	"time"

	"kvsh/engine"
	"kvsh/engine/remote/store"
)

// Commits are optimistic, so a distant client can lose every race against a nearer one. A turn
// (store.Turn) prevents that. It is a short, exclusive lease on the next commit, during which the
// other writers wait. A client asks for one along with a commit, and commit.lua may grant it if it
// has to refuse that commit. This file decides when to ask, and waits for the turns of other
// clients.
const (
	// turnField is the field that holds the current turn, in the hash with the database's header.
	turnField = "turn"

	// turnTime is how long a turn lasts if no commit ends it.
	turnTime = 2 * time.Second

	// After an unused turn, the other writers have waited in vain. So the client rests before it
	// asks again, each time twice as long.
	minTurnRest, maxTurnRest = 10 * time.Second, 2 * time.Minute

	// A waiting client polls for the end of a turn, with a pause that doubles between these bounds.
	minTurnPoll, maxTurnPoll = time.Millisecond, 20 * time.Millisecond
)

// A turnRequest tells commit.lua whether to grant a turn if it refuses the commit. The script gets
// it as a number: for how many milliseconds the database must have had no turn, or -1 for no
// request.
type turnRequest int64

const (
	noTurn       turnRequest = -1
	turnAtOnce   turnRequest = 0
	turnAfterGap             = turnRequest(store.TurnGap / time.Millisecond)
)

// A turnBudget limits how often a client makes the other writers wait in vain.
type turnBudget struct {
	mu        sync.Mutex
	rest      time.Duration // the length of the latest rest, or 0 after a turn that was used
	restUntil time.Time     // the client asks for no turn before this time
}

func (b *turnBudget) mayAsk() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return !time.Now().Before(b.restUntil)
}

// recordGrant counts a turn as unused until recordUse is called.
func (b *turnBudget) recordGrant() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.rest = min(max(2*b.rest, minTurnRest), maxTurnRest)
	b.restUntil = time.Now().Add(turnTime + b.rest)
}

// recordUse cancels the rest, because the client has committed during its turn.
func (b *turnBudget) recordUse() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.rest, b.restUntil = 0, time.Time{}
}

// turnRequestFor decides whether the next try of a transaction asks for a turn.
func (b *backend) turnRequestFor(t *store.Transaction) turnRequest {
	switch {
	case !b.turns.mayAsk():
		return noTurn
	case t.WasOvertaken:
		// An earlier try was refused because of commits that turned out to be unrelated. The
		// transaction need not run again, so it normally uses the turn within two round trips.
		return turnAtOnce
	case t.IsLate():
		// The write has been losing for seconds.
		return turnAtOnce
	case t.WantsEarlyTurn():
		// The write has lost a few tries.
		return turnAfterGap
	}
	return noTurn
}

// acceptTurn records a turn that commit.lua has granted. after is the revision that was the newest
// at that time.
func (b *backend) acceptTurn(t *store.Transaction, token string, after engine.Rev) {
	b.turns.recordGrant()
	release := func(ctx context.Context) { _ = b.SwapSetting(ctx, turnField, token, "") }
	t.Turn = &store.Turn{Token: token, After: after, Release: release}
}

// awaitTurn polls until another client's turn is over, but no longer than left, the time until the
// turn expires. It only reads, so a timeout cannot make the outcome of the commit unknown. An error
// just ends the wait: if its cause persists, the next command reports it.
func (b *backend) awaitTurn(ctx context.Context, token string, after engine.Rev, left time.Duration) {
	ctx = store.Interruptible(ctx)
	end := time.Now().Add(min(left, turnTime))
	for pause := minTurnPoll; time.Now().Before(end); pause = min(2*pause, maxTurnPoll) {
		store.Pause(ctx, pause)
		if isRunning, _ := b.isTurnRunning(ctx, token, after); !isRunning {
			return
		}
	}
}

// isTurnRunning reports whether the turn with this token, granted at revision after, has been
// neither released nor ended by a commit.
func (b *backend) isTurnRunning(ctx context.Context, token string, after engine.Rev) (bool, error) {
	answer, err := b.do(ctx, "HMGET", b.keys[headKey], turnField, "rev")
	var turn any // nil if there is none
	var newest engine.Rev
	err = cmp.Or(err, decode(answer, items{&turn, &newest}))
	return err == nil && turn == token && newest == after, err
}
