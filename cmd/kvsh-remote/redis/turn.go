package redis

import (
	"cmp"
	"context"
	"sync"
	"time"

	"kvsh/cmd/kvsh-remote/store"
	"kvsh/engine"
)

// commit.lua grants turns and makes others respect them. This file decides when to ask for one.
const (
	turnField = "turn" // of the head
	turnTime  = 2 * time.Second

	// After an unused turn, the other writers have waited in vain. So the client rests before it asks again, each time twice as long.
	minTurnRest, maxTurnRest = 10 * time.Second, 2 * time.Minute

	minTurnPoll, maxTurnPoll = time.Millisecond, 20 * time.Millisecond
)

// A turnBudget limits how often a client makes the other writers wait.
type turnBudget struct {
	mu        sync.Mutex
	rest      time.Duration
	restUntil time.Time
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

func (b *turnBudget) recordUse() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.rest, b.restUntil = 0, time.Time{}
}

// requestedTurnGap tells commit.lua whether a transaction should get a turn if this try is refused. It returns for how many milliseconds the
// database must have had no turn, or -1 for no. A transaction that was refused without a conflict need not be late, because it will
// use the turn within two round trips.
func (b *backend) requestedTurnGap(t *store.Transaction) int64 {
	switch {
	case !b.turns.mayAsk():
	case t.WasOvertaken || t.IsLate():
		return 0
	case t.WantsEarlyTurn():
		return store.TurnGap.Milliseconds()
	}
	return -1
}

// acceptTurn records a turn that commit.lua has granted.
func (b *backend) acceptTurn(t *store.Transaction, token string, after engine.Rev) {
	b.turns.recordGrant()
	release := func(ctx context.Context) { _ = b.SwapSetting(ctx, turnField, token, "") }
	t.Turn = &store.Turn{Token: token, After: after, Release: release}
}

// awaitTurn waits until another client's turn is over, at most for the time that it has left. It only reads, so a timeout cannot
// make the outcome of the commit unknown. It leaves errors to the next call.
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

func (b *backend) isTurnRunning(ctx context.Context, token string, after engine.Rev) (bool, error) {
	answer, err := b.do(ctx, "HMGET", b.keys[headKey], turnField, "rev")
	var turn any // nil if there is none
	var newest engine.Rev
	err = cmp.Or(err, decode(answer, items{&turn, &newest}))
	return err == nil && turn == token && newest == after, err
}
