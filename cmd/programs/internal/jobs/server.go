package jobs

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"kvsh/cmd/internal/process/locks"
	"kvsh/engine"
	"kvsh/engine/remote"
	"kvsh/engine/remote/prefetch"
)

// If the database is on a server (Redis or etcd), round trips decide how fast a queue drains. So
// this file has batched versions of the steps in job.go and result.go:
//
//	lockOldest          locks the jobs for up to maxClaims free slots in one call
//	readAll             reads their keys in one transaction
//	launchAll           starts their programs
//	commitInBackground  records a result while the worker goes on
//
// Each job still has its own lock and its own commit. The batched read and the background commit
// use the store that is open at the time. If one of them fails, the worker repeats the step through
// its Database, which can open the store again.

// server returns the store that is open now, or nil if it is not on a server.
func (q *Queue) server() remote.Store {
	s, _ := q.db.Locks().Server.(remote.Store)
	return s
}

const (
	maxClaims         = 16        // the most jobs that one call locks
	maxCandidateBytes = 128 << 10 // for the keys in one call, because etcd limits the size of a request
	maxRecorders      = 32        // the most results that are being committed at once
)

// serverState is the part of a Worker that is used only on a server.
type serverState struct {
	// hasRivals says that the server has passed over a job, usually because another worker had
	// locked it. From then on, lockOldest offers the server more jobs than it wants to lock.
	hasRivals bool

	// recorders is a semaphore that limits the background commits to maxRecorders.
	recorders chan struct{}

	// lastRecorded is when commitInBackground last succeeded.
	lastRecorded atomic.Pointer[time.Time]
}

// takeOldest locks and starts the oldest jobs that no other process has, as many as there is room
// for. If it fails to read or start a job, it returns the remaining jobs to the queue, unlocked.
func (w *Worker) takeOldest(ctx context.Context) error {
	claims, err := w.lockOldest(ctx)
	if err != nil {
		return err
	}
	if err := w.readAll(ctx, claims); err != nil {
		w.giveUpAll(claims)
		return err
	}

	missed, err := w.launchAll(ctx, claims)
	if err != nil {
		w.giveUpAll(missed)
		return err
	}
	return w.takeMissed(ctx, missed)
}

// launchAll starts the jobs whose locks this worker has got. launch takes over the lock of such a
// job, and launchAll releases all other locks.
//
// It returns the claims that have neither a lock nor another holder, because the server did not
// find their keys although they exist. They were written just now, or Redis has evicted its index
// of keys.
func (w *Worker) launchAll(ctx context.Context, claims []*claim) (missed []*claim, err error) {
	for i, c := range claims {
		if w.isToldToStop() {
			w.giveUp(c)
			continue
		}
		isStillToRun := w.admit(c)
		if !isStillToRun {
			w.release(c)
			continue
		}

		switch {
		case c.lock != nil:
			w.queue.backoff = minLockPoll
			if err := w.launch(ctx, c); err != nil {
				w.giveUpAll(claims[i+1:])
				return missed, err
			}
		case c.busy != nil:
			w.noteWait(c.key, c.busy)
			w.queue.locked = append(w.queue.locked, c.job)
		default:
			missed = append(missed, c)
		}
	}
	return missed, nil
}

// takeMissed locks and starts the jobs of unlocked claims one by one, as far as there is room.
func (w *Worker) takeMissed(ctx context.Context, missed []*claim) error {
	for i, c := range missed {
		if w.room() <= 0 || w.isToldToStop() {
			w.giveUp(c)
			continue
		}
		if err := w.take(ctx, c.job); err != nil {
			w.giveUpAll(missed[i+1:])
			return err
		}
	}
	return nil
}

// giveUpAll returns jobs to the queue, and releases the locks that this worker has for them.
func (w *Worker) giveUpAll(claims []*claim) {
	for _, c := range claims {
		w.giveUp(c)
	}
}

// isToldToStop reports whether the worker must start no more jobs, even if its loop has yet to see
// the signal that says so.
func (w *Worker) isToldToStop() bool { return w.hasPendingSignal() || w.accepting.Err() != nil }

// lockOldest offers the oldest jobs to the server, which locks the first ones that are free. It
// removes these jobs from the queue, and returns their claims. The jobs that the server has passed
// over are removed and returned too, as claims without a lock.
func (w *Worker) lockOldest(ctx context.Context) ([]*claim, error) {
	q := w.queue
	wanted := min(w.room(), maxClaims)
	offered := wanted
	if w.hasRivals {
		offered = remote.MaxCandidates
	}

	var attempts []locks.Attempt
	err := w.persist(ctx, func() (err error) {
		attempts, err = q.db.Locks().HoldFirst(ctx, q.candidates(offered), wanted)
		return err
	})

	claims := make([]*claim, len(attempts))
	for i, a := range attempts {
		claims[i] = &claim{job: q.pop(), lock: a.Held, busy: a.Busy}
		w.hasRivals = w.hasRivals || a.Held == nil
	}
	return claims, err
}

// candidates returns the locks of up to n jobs that pop would return next. It stops early once the
// keys exceed maxCandidateBytes, or at a key that is queued twice, because HoldFirst needs distinct
// names.
func (q *Queue) candidates(n int) (all []remote.Candidate) {
	size := 0
	for _, j := range q.peek(n) {
		c := remote.Candidate{Name: q.lockName(j.key), Key: q.family + "\x00" + j.key}
		if size > maxCandidateBytes || slices.Contains(all, c) {
			break
		}
		all, size = append(all, c), size+len(c.Key)
	}
	return all
}

// readAll reads the keys of the claims in one transaction, and sets their field seen.
func (w *Worker) readAll(ctx context.Context, claims []*claim) error {
	var keys []string
	for _, c := range claims {
		keys = append(keys, c.key)
		if c.lock == nil && !w.Follow {
			// The job may be gone, in which case readKey looks for it among the failed jobs.
			keys = append(keys, FailedPrefix+c.key)
		}
	}

	read := func(tx engine.Tx) error {
		tx = tx.In(w.queue.family)
		prefetch.Keys(tx, keys)
		for _, c := range claims {
			state, err := w.readKey(tx, c.job)
			if err != nil {
				return err
			}
			c.seen = state
		}
		return nil
	}

	// ViewLazily saves a round trip. After any error, fall back to an ordinary View.
	if w.queue.server().ViewLazily(ctx, read) == nil {
		return nil
	}
	return w.persist(ctx, func() error { return w.queue.db.View(ctx, read) })
}

// A recording is the outcome of an attempt to commit the result of a job in the background.
type recording struct {
	*claim
	settled settlement
	err     error

	// isFinal says that the commit has succeeded, or that a stopped worker has given up on it (see
	// awaitGrace). The lock has then been released. Otherwise, finishRecording tries again.
	isFinal bool
}

// commitInBackground commits the result of a job in a goroutine, which sends the outcome on
// w.events.recorded. The job keeps its slot and its lock meanwhile.
func (w *Worker) commitInBackground(ctx context.Context, update UpdateFunc, c *claim) {
	w.running++
	ctx, stop := w.recordingContext(ctx, c)
	go func() {
		defer stop()
		w.recorders <- struct{}{}
		var settled settlement
		err := update(ctx, func(tx engine.Tx) (err error) {
			settled, err = c.settle(tx, wholeMove)
			return err
		})
		if err == nil {
			w.lastRecorded.Store(new(time.Now()))
		}

		r := recording{claim: c, settled: settled, err: err, isFinal: err == nil || ctx.Err() != nil}
		if r.isFinal {
			c.lock.Release()
		}
		<-w.recorders
		w.events.recorded <- r
	}()
}

// awaitGrace limits how long a stopped worker waits for a commit. It returns when ctx ends, or when
// the server has accepted no result for recordGrace. The results of many jobs may have to be
// committed one by one, so each success extends the wait for the others.
func (w *Worker) awaitGrace(ctx context.Context) {
	for left := recordGrace; left > 0; {
		select {
		case <-time.After(left):
		case <-ctx.Done():
			return
		}
		last := w.lastRecorded.Load()
		if last == nil {
			return
		}
		left = recordGrace - time.Since(*last)
	}
}

// finishRecording handles the outcome of commitInBackground, in the worker's loop.
func (w *Worker) finishRecording(ctx context.Context, r recording) error {
	switch {
	case r.err == nil:
		w.count(r.claim, r.settled)
		return nil
	case r.isFinal:
		w.putBack(r.claim)
		return r.recordError(r.err)
	}
	return w.commitNow(ctx, r.claim)
}

// hasEventsToBatch reports whether an event is pending that lets the next call to the server lock more jobs.
func (w *Worker) hasEventsToBatch() bool {
	hasArrival := len(w.events.arrivals) > 0 && w.queue.ready() < remote.MaxCandidates
	return hasArrival || len(w.events.ended)+len(w.events.recorded) > 0
}
