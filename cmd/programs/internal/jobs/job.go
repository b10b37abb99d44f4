package jobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"
	"time"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/process/child"
	"kvsh/cmd/internal/process/locks"
	"kvsh/cmd/internal/process/proc"
	"kvsh/cmd/internal/times"
	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/lockfile"
	"kvsh/format/secret"
)

// jobLockPrefix begins the name of the lock of a job. That lock differs from the one that "kvsh
// lock KEY" takes, so the program of a job can run that command for its own key.
const jobLockPrefix = ".job-"

func (q *Queue) lockName(key string) string { return jobLockPrefix + locks.Digest(q.family, key) }

// Holder says where a job is running, or returns "" if it is not.
func (q *Queue) Holder(ctx context.Context, key string) (string, error) {
	return q.db.Locks().Holder(ctx, q.lockName(key))
}

// RemoveFreeLocks removes the lock files that killed workers have left behind.
func (q *Queue) RemoveFreeLocks() { q.db.Locks().RemoveFree(jobLockPrefix) }

// The delay before the next try of a job doubles after each failure.
const (
	firstRetryDelay = time.Second
	maxRetryDelay   = 30 * time.Second
	maxDoublings    = 10 // This limit keeps the shift from overflowing.
)

// killedByFinishSignal is the exit status of a program that has died of finishSignal.
const killedByFinishSignal = 128 + int(finishSignal)

// strayGrace is how long the processes of a try that has timed out may keep the job locked, before
// the job fails. Tests shorten it.
var strayGrace = 10 * time.Second

// errJobTimeout is the cause with which --job-timeout stops a try. Package child treats it like any
// other deadline.
var errJobTimeout = fmt.Errorf("job: %w", context.DeadlineExceeded)

// A claim is a job that this worker has tried to lock. It passes through these steps:
//
//	take    locks the job
//	start   reads it again under the lock, and launches its program
//	finish  acts on the end of a try, and may schedule a retry
//	commit  records the result and releases the lock; see result.go
//
// A stray is a process of an earlier try that may still be running, such as a daemon. On a local
// database it has normally inherited the lock file, and so keeps the job from running twice at
// once.
type claim struct {
	job

	// lock is nil unless this worker holds the lock. If another process or a stray holds it, busy
	// is the error that names the holder.
	lock *locks.Held
	busy error

	// seen is the latest read of the key. The program is given its entry.
	seen keyState

	// These describe the latest try: the newest restore of the database when the program started,
	// and how the program ended.
	restoreAtStart manifest.Restore
	result         child.Result
}

// A keyState is the result of reading the key of a job.
type keyState struct {
	entry engine.Entry

	// readRev is the revision of the database at the time of the read.
	readRev engine.Rev

	// isGone says that the key was not found. If another worker has moved it to the failed jobs,
	// failedAt is the revision of that commit. With Follow, failedAt is always 0.
	isGone   bool
	failedAt engine.Rev
}

func (k *keyState) hasFailedElsewhere() bool { return k.failedAt != 0 }

// take locks a job and starts it, unless another process has it or has finished it.
func (w *Worker) take(ctx context.Context, j job) error {
	// A read is cheaper than a lock, so first see whether the job is still there.
	c := &claim{job: j}
	isJob, err := w.read(ctx, c)
	if err != nil || !isJob {
		return err
	}

	err = w.tryLock(ctx, c)
	// Fail a job whose lock is stuck. But if the key was written since the timeout, the new value
	// has not been tried yet, and must not fail.
	if j.isStuck(c.busy) && c.seen.entry.Rev == j.timedOutRev {
		return w.reject(ctx, c, fmt.Errorf("%v, and is still %v", w.timeoutFailure(), c.busy))
	}
	if c.lock == nil {
		w.queue.locked = append(w.queue.locked, j)
		return err
	}

	// The program inherits the lock file, so that the lock also covers strays that package child
	// cannot keep track of.
	c.lock.Inherited = true
	w.queue.backoff = minLockPoll
	return w.start(ctx, c)
}

// tryLock sets c.lock if the lock of the job is free, and c.busy if it is held.
func (w *Worker) tryLock(ctx context.Context, c *claim) error {
	return w.persist(ctx, func() (err error) {
		c.lock, err = w.queue.db.Locks().Hold(ctx, w.queue.lockName(c.key), 0)
		if errors.Is(err, engine.ErrBusy) {
			c.busy = err
			w.noteWait(c.key, err)
			return nil
		}
		return err
	})
}

// isStuck reports whether a stray of a try that has timed out has kept the job locked for
// strayGrace. A daemon would do so for ever. busy is the error from the attempt to lock the job. If
// the lock was taken after the timeout, it belongs to another worker, and the job is not stuck.
func (j job) isStuck(busy error) bool {
	holder, ok := errors.AsType[*engine.BusyError](busy)
	if !ok || holder.Since.IsZero() {
		return false
	}
	return holder.Since.Before(j.timedOutAt) && time.Since(j.timedOutAt) >= strayGrace
}

func (w *Worker) timeoutFailure() error {
	return fmt.Errorf("timed out after %s", times.DurationText(w.JobTimeout))
}

// noteWait says once why the worker is idle, if a job has been locked for a while.
func (w *Worker) noteWait(key string, busy error) {
	hasWaitedLong := w.running == 0 && w.queue.backoff == maxLockPoll
	if hasWaitedLong && !w.hasNotedWait {
		w.hasNotedWait = true
		w.note(fmt.Sprintf("waiting for %s: %v", quote.Word(key), busy))
	}
}

// read updates c.seen, and reports whether the job is still to be run.
func (w *Worker) read(ctx context.Context, c *claim) (isJob bool, err error) {
	err = w.persist(ctx, func() error {
		return w.queue.db.View(ctx, func(tx engine.Tx) (err error) {
			c.seen, err = w.readKey(tx, c.job)
			return err
		})
	})
	if err != nil {
		w.putBack(c)
		return false, err
	}
	return w.admit(c), nil
}

// readKey reads the entry of a job, or finds out what has become of it.
func (w *Worker) readKey(tx engine.Tx, j job) (keyState, error) {
	entry, err := tx.Get(j.key)
	isGone := errors.Is(err, engine.ErrNotFound)
	if err != nil && !isGone {
		return keyState{}, err
	}

	state := keyState{entry: entry, readRev: tx.Rev(), isGone: isGone}
	// Find out for the totals whether the job has failed in another worker. An entry under
	// FailedPrefix that is not newer than the job is from an earlier failure.
	if isGone && !w.Follow {
		moved, err := tx.Get(FailedPrefix + j.key)
		if err == nil && moved.Rev > j.rev {
			state.failedAt = moved.Rev
		}
	}
	return state, nil
}

// admit decides whether a job that was just read is to be run. If the job has left the queue, admit
// adds it to the totals.
func (w *Worker) admit(c *claim) bool {
	if c.seen.isGone {
		w.countGone(c)
		return false
	}
	isQueuedAgain := w.Watches() && c.seen.entry.Rev > c.rev // The watch delivers the newer write.
	return !isQueuedAgain && w.queue.sel.IsOldEnough(&c.seen.entry) && w.queue.admits(c.job, c.seen.entry.Value)
}

// start starts the next try of a claimed job. It releases the claim if no program is running
// afterwards.
func (w *Worker) start(ctx context.Context, c *claim) error {
	isJob, err := w.read(ctx, c)
	if err != nil || !isJob {
		w.release(c)
		return err
	}
	return w.launch(ctx, c)
}

// launch is start for a job that has just been read under its lock.
func (w *Worker) launch(ctx context.Context, c *claim) error {
	if c.lock.Lost() != nil {
		// The read may have outlasted the lease, and another worker may be running the job.
		w.giveUp(c)
		return nil
	}
	if secret.Is(c.seen.entry.Value) {
		return w.reject(ctx, c, errors.New("a secret cannot be a job"))
	}
	command, err := w.commandFor(c)
	if err != nil {
		return w.reject(ctx, c, errors.New("a key with a NUL cannot be passed to a program"))
	}

	c.restoreAtStart = w.queue.db.LastRestore()
	tryCtx, endTry := context.WithCancelCause(ctx)
	run, err := w.Start(tryCtx, c.lock.Cover(command))
	if err != nil {
		endTry(nil)
		if errors.Is(err, syscall.E2BIG) {
			// The job is to blame, not the program.
			return w.reject(ctx, c, err)
		}
		// The keeper (the process that supervises the program) may have started the program, and
		// died before it could report that.
		c.result.MayHaveStrays = true
		w.giveUp(c)
		return err
	}

	w.running++
	go func() {
		defer endTry(nil)
		if w.JobTimeout > 0 {
			timeout := time.AfterFunc(w.JobTimeout, func() { endTry(errJobTimeout) })
			defer timeout.Stop()
		}
		c.result = run.Finish()
		c.result.Stopped = cmp.Or(ctx.Err(), c.result.Stopped)
		w.events.ended <- c
	}()
	return nil
}

// commandFor returns the command for the next try of a job. It fails if the key contains a NUL.
func (w *Worker) commandFor(c *claim) (child.Command, error) {
	entry := &c.seen.entry
	command, err := w.Command(w.Template.wordsFor(c.key), entry.Rev, &engine.Write{Key: c.key, Value: entry.Value})
	if err != nil {
		return child.Command{}, err
	}

	command.Name = c.key
	command.Stdout, command.Stderr = w.Stdout, w.Stderr
	command.Notice = w.note
	command.Policy = child.Job
	command.Pool = &w.pool
	command.WillRetry = c.tries+1 < w.MaxTries
	return command, nil
}

// reject fails a job that cannot be run.
func (w *Worker) reject(ctx context.Context, c *claim, reason error) error {
	c.result.Failure = reason
	return w.commitNow(ctx, c)
}

// finish acts on the result of a try. An error stops the worker.
func (w *Worker) finish(ctx context.Context, c *claim) error {
	if c.result.Stopped == errJobTimeout {
		// A timeout fails the try, but does not stop the worker.
		c.result.Stopped = nil
		c.result.Failure = w.timeoutFailure()
		c.timedOutAt = time.Now()
		c.timedOutRev = c.seen.entry.Rev
	}

	stop := cmp.Or(c.result.Stopped, c.result.Err)
	if c.result.Failure != nil && slices.ContainsFunc(w.Outputs, proc.HasNoReader) {
		// Every further job would fail too, as in work | head.
		stop = cmp.Or(stop, error(syscall.EPIPE))
	}

	switch {
	case c.lock.Lost() != nil:
		w.Tell(notice.Alert(fmt.Sprintf("%s will run again: %s", quote.Word(c.key), exit.Message(c.lock.Lost()))))
		w.giveUp(c)
		return nil
	case stop != nil:
		w.giveUp(c)
		return stop
	case c.result.Failure == nil:
		return w.commit(ctx, c)
	case w.isFinishing && exit.Status(c.result.Failure) == killedByFinishSignal:
		// finishSignal was sent to the whole process group, so the job is not to blame.
		w.note(quote.Word(c.key) + " stays in the queue, because it got SIGUSR1 too; " +
			"send it to the process ID of the worker")
		w.giveUp(c)
		return nil
	}

	c.tries++
	if c.tries >= w.MaxTries {
		return w.commit(ctx, c)
	}
	w.scheduleRetry(c)
	return nil
}

// scheduleRetry hands a failed job back to the worker's loop after a delay. The job keeps its lock,
// so that other workers add no tries of their own. It keeps its slot, so that an outage does not
// make the whole queue fail at full speed.
func (w *Worker) scheduleRetry(c *claim) {
	delay := min(firstRetryDelay<<min(c.tries-1, maxDoublings), maxRetryDelay)
	w.note(fmt.Sprintf("%s: %v on attempt %d of %d; next in %v",
		quote.Word(c.key), c.result.Failure, c.tries, w.MaxTries, delay))

	w.running++
	go func() {
		_ = proc.Pause(w.accepting, delay)
		w.events.retryDue <- c
	}()
}

// retry starts the next try of a job after its delay, or else returns the job to the queue,
// unlocked.
func (w *Worker) retry(ctx context.Context, c *claim) error {
	// The next try must not overlap with a stray. On a local database, strays hold the inherited
	// lock until they end, so releasing the lock and taking it again waits for them.
	mustLockAgain := c.lock.Lost() != nil || c.result.MayHaveStrays
	if mustLockAgain || w.accepting.Err() != nil {
		w.giveUp(c)
		return nil
	}
	return w.start(ctx, c)
}

// putBack returns a job to the queue, ahead of the jobs that have not been looked at.
func (w *Worker) putBack(c *claim) { w.queue.due = append(w.queue.due, c.job) }

// giveUp leaves a claimed job in the queue, for this worker or another.
func (w *Worker) giveUp(c *claim) {
	w.putBack(c)
	w.release(c)
}

// release frees the lock of a job, if c holds it. Normally it also removes the lock file, so a
// daemon that has inherited the lock holds only a removed file, and blocks nobody. But a stray may
// still be doing the job's work. If there may be strays, the file is removed only if it is free, so
// they keep the job locked, as under flock(1).
func (w *Worker) release(c *claim) {
	if c.lock == nil {
		return
	}
	if c.lock.File != nil && !c.result.MayHaveStrays {
		_ = os.Remove(c.lock.File.Name()) // If this fails, RemoveFreeLocks removes it later.
	}
	c.lock.Release()
	if c.lock.File != nil && c.result.MayHaveStrays {
		lockfile.RemoveIfFree(w.queue.db.Path(), w.queue.lockName(c.key))
		w.hasNotedWait = false // A stray is a new reason to wait.
	}
}
