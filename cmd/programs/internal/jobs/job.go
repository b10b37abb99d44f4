package jobs

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"kvsh/cmd/internal/child"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/locks"
	"kvsh/cmd/internal/notice"
	"kvsh/cmd/internal/proc"
	"kvsh/cmd/internal/quote"
	"kvsh/cmd/internal/times"
	"kvsh/cmd/internal/traces"
	"kvsh/engine"
	"kvsh/engine/lockfile"
	"kvsh/engine/manifest"
	"kvsh/format/secret"

	"golang.org/x/sys/unix"
)

// jobLockPrefix begins the name of the lock of a job. It differs from the lock that "lock KEY" takes, so a job may use that.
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
)

// recordGrace is how long a worker that was told to stop still waits for a server, to record the result of a job.
const recordGrace = 5 * time.Second

// strayGrace is how long the processes of a try that has timed out may keep the job locked, before the job fails. Tests shorten it.
var strayGrace = 10 * time.Second

// errJobTimeout is the cause with which --job-timeout stops a try. Package child treats it like any other deadline.
var errJobTimeout = fmt.Errorf("job: %w", context.DeadlineExceeded)

// A claim is a job that this worker has tried to lock.
type claim struct {
	job
	lock         *locks.Held  // nil unless this worker holds it
	busy         error        // names the holder, if it is another process or an earlier try
	entry        engine.Entry // what the program was given
	child.Result              // of the latest try

	isGone   bool       // the latest read did not find the key
	failedAt engine.Rev // the commit of another worker that moved the key to the failed jobs; 0: none

	note            string        // why a failed job was not moved; may be empty
	rewritten       *engine.Entry // what has replaced entry while the program ran, or nil
	replacesFailure bool          // the job has failed, and its new key held a failed job with another value

	readRev   engine.Rev       // of the database when entry was read
	restore   manifest.Restore // the latest one when the program started
	deletedAt engine.Rev       // the commit that deleted the job after its success; 0: none
}

// take locks a job and starts it, unless another process has it or has finished it.
func (w *Worker) take(ctx context.Context, j job) error {
	c := &claim{job: j}
	if isJob, err := w.read(ctx, c); err != nil || !isJob { // cheaper than a lock
		return err
	}
	err := w.persist(ctx, func() (err error) {
		c.lock, err = w.queue.db.Locks().Hold(ctx, w.queue.lockName(j.key), 0)
		if errors.Is(err, engine.ErrBusy) {
			c.busy = err
			w.noteWait(j.key, err)
			return nil
		}
		return err
	})
	if j.isStuck(c.busy) && c.entry.Rev == j.timedOutRev { // a value that was written since has not had its turn
		return w.reject(ctx, c, fmt.Errorf("%v, and is still %v", w.timeoutFailure(), c.busy))
	}
	if c.lock == nil {
		w.queue.locked = append(w.queue.locked, j)
		return err
	}
	c.lock.Inherited = true // for the processes that the keeper cannot account for
	w.queue.backoff = minLockPoll
	return w.start(ctx, c)
}

// isStuck reports whether a try that has timed out has kept the lock of the job for too long, as its daemon would for ever.
// A lock that was taken after that try belongs to another worker.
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
	if !w.hasNotedWait && w.running == 0 && w.queue.backoff == maxLockPoll {
		w.hasNotedWait = true
		w.note(fmt.Sprintf("waiting for %s: %v", quote.Word(key), busy))
	}
}

// read sets c.entry to the current entry of the key, and reports whether it is still to be run.
func (w *Worker) read(ctx context.Context, c *claim) (isJob bool, err error) {
	err = w.persist(ctx, func() error {
		return w.queue.db.View(ctx, func(tx engine.Tx) error { return w.readIn(tx, c) })
	})
	if err != nil {
		w.putBack(c)
		return false, err
	}
	return w.isStillJob(c), nil
}

// readIn reads the entry of a job, or finds out what has become of it.
func (w *Worker) readIn(tx engine.Tx, c *claim) (err error) {
	c.entry, err = tx.Get(c.key)
	c.isGone, c.failedAt = errors.Is(err, engine.ErrNotFound), 0
	if err != nil && !c.isGone {
		return err
	}
	c.readRev = tx.Rev()
	if c.isGone && !w.Follow {
		if moved, err := tx.Get(FailedPrefix + c.key); err == nil && moved.Rev > c.rev {
			c.failedAt = moved.Rev
		}
	}
	return nil
}

// isStillJob reports whether a job that was just read is to be run. It counts the jobs that have left the queue.
func (w *Worker) isStillJob(c *claim) bool {
	if !c.isGone {
		isQueuedAgain := w.Watches() && c.entry.Rev > c.rev // The watch delivers the newer write.
		return !isQueuedAgain && w.queue.admits(c.job, c.entry.Value)
	}
	switch {
	case w.Follow: // Such a worker counts only its own jobs.
	case c.failedAt != 0:
		w.failedElsewhere++
		w.firstFailure = cmp.Or(w.firstFailure, failure{key: c.key, rev: c.failedAt})
	default:
		w.gone++
	}
	return false
}

// start starts the next try of a claimed job. It releases the claim if no program is running afterwards.
func (w *Worker) start(ctx context.Context, c *claim) error {
	if isJob, err := w.read(ctx, c); err != nil || !isJob {
		w.release(c)
		return err
	}
	return w.launch(ctx, c)
}

// launch is start for a job that has just been read under its lock.
func (w *Worker) launch(ctx context.Context, c *claim) error {
	if c.lock.Lost() != nil { // the read may have outlasted the lease, and another worker may be running the job
		w.giveUp(c)
		return nil
	}
	if secret.Is(c.entry.Value) {
		return w.reject(ctx, c, errors.New("a secret cannot be a job"))
	}
	command, err := w.Command(w.Template.wordsFor(c.key), c.entry.Rev, &engine.Write{Key: c.key, Value: c.entry.Value})
	if err != nil {
		return w.reject(ctx, c, errors.New("a key with a NUL cannot be passed to a program"))
	}
	command.Stdout, command.Stderr, command.Policy, command.Pool = w.Stdout, w.Stderr, child.Job, &w.pool
	command.Notice, command.Name = w.note, c.key
	command.WillRetry = c.tries+1 < w.MaxTries
	c.restore = w.queue.db.LastRestore()
	trying, endTry := context.WithCancelCause(ctx)
	run, err := w.Start(trying, c.lock.Cover(command))
	if err != nil {
		endTry(nil)
		if errors.Is(err, syscall.E2BIG) { // the job is to blame, not CMD
			return w.reject(ctx, c, err)
		}
		c.MayHaveStrays = true // The keeper may have started the program, and died before it could report that.
		w.giveUp(c)
		return err
	}
	w.running++
	go func() {
		defer endTry(nil)
		if w.JobTimeout > 0 {
			defer time.AfterFunc(w.JobTimeout, func() { endTry(errJobTimeout) }).Stop()
		}
		c.Result = run.Finish()
		c.Stopped = cmp.Or(ctx.Err(), c.Stopped)
		w.ended <- c
	}()
	return nil
}

// reject fails a job that cannot be run.
func (w *Worker) reject(ctx context.Context, c *claim, reason error) error {
	c.Failure = reason
	return w.commitNow(ctx, c)
}

// finish acts on the result of a try. An error stops the worker.
func (w *Worker) finish(ctx context.Context, c *claim) error {
	if c.Stopped == errJobTimeout {
		c.Stopped, c.Failure = nil, w.timeoutFailure()
		c.timedOutAt, c.timedOutRev = time.Now(), c.entry.Rev
	}
	stop := cmp.Or(c.Stopped, c.Err)
	if c.Failure != nil && slices.ContainsFunc(w.Outputs, hasNoReader) { // as in work | head, where every job would fail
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
	case c.Failure == nil:
		return w.commit(ctx, c)
	case w.isFinishing && exit.Status(c.Failure) == 128+int(finishSignal): // it was sent to the whole process group
		w.note(quote.Word(c.key) + " stays in the queue, because it got SIGUSR1 too; send it to the process ID of the worker")
		w.giveUp(c)
		return nil
	}
	c.tries++
	if c.tries >= w.MaxTries {
		return w.commit(ctx, c)
	}
	delay := min(firstRetryDelay<<min(c.tries-1, 10), maxRetryDelay)
	w.note(fmt.Sprintf("%s: %v on attempt %d of %d; next in %v", quote.Word(c.key), c.Failure, c.tries, w.MaxTries, delay))
	// The job keeps its lock, so that other workers add no tries of their own. It keeps its slot, so that an outage does not
	// make the whole queue fail at full speed.
	w.running++
	go func() {
		_ = proc.Pause(w.accepting, delay)
		w.rested <- c
	}()
	return nil
}

// retry starts the next try of a job after its delay.
func (w *Worker) retry(ctx context.Context, c *claim) error {
	mustLockAgain := c.lock.Lost() != nil || c.MayHaveStrays // strays keep the lock file until they have ended
	if mustLockAgain || w.accepting.Err() != nil {
		w.giveUp(c)
		return nil
	}
	return w.start(ctx, c)
}

// hasNoReader reports whether w is a pipe whose other end is closed.
func hasNoReader(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	fds := []unix.PollFd{{Fd: int32(f.Fd()), Events: unix.POLLOUT}}
	_, err := unix.Poll(fds, 0)
	return err == nil && fds[0].Revents&(unix.POLLERR|unix.POLLHUP) != 0
}

// outcome describes the result of a job, for the user and for the message of its commit.
func (c *claim) outcome() string {
	switch {
	case c.Failure == nil:
		return "done"
	case c.tries > 1:
		return fmt.Sprintf("failed: %v after %d attempts", c.Failure, c.tries)
	}
	return "failed: " + c.Failure.Error()
}

// commit deletes a job that has succeeded or moves one that has failed, and releases the claim. On a server, the other slots do
// not wait for that.
func (w *Worker) commit(ctx context.Context, c *claim) error {
	update := w.queue.db.ConcurrentUpdate()
	if update == nil || w.Slots == 1 {
		return w.commitNow(ctx, c)
	}
	w.commitInBackground(ctx, update, c)
	return nil
}

// commitNow is like commit, but always waits for the result.
func (w *Worker) commitNow(ctx context.Context, c *claim) error {
	defer w.release(c)
	recording, stopRecording := w.recordingContext(ctx, c)
	defer stopRecording()
	var restore manifest.Restore
	isPatient := func() bool { return w.Follow } // even after finishSignal, or the job would run again
	record := func(step moveStep) error {
		return w.persistWhile(ctx, isPatient, func() error {
			return w.queue.db.Update(recording, func(tx engine.Tx) (err error) {
				restore = w.queue.db.LastRestore() // the write lock keeps another restore from coming before the commit
				c.note, err = c.settle(tx, step)
				return err
			})
		})
	}
	err := record(wholeMove)
	if c.Failure != nil && errors.Is(err, engine.ErrTooLarge) {
		err = c.moveInSteps(record)
	}
	if err != nil {
		w.putBack(c)
		return c.recordError(err)
	}
	w.warnIfDiscarded(c, restore)
	w.count(c)
	return nil
}

// A moveStep says how much of the move of a failed job one commit does.
type moveStep int

const (
	wholeMove moveStep = iota
	copyOnly
	deleteOnly
)

// moveInSteps moves a failed job that is too large for one commit, as on etcd. The copy comes first, so a crash in between loses
// nothing. If even the copy is too large, the job stays in the queue, and the worker goes on with the other jobs.
func (c *claim) moveInSteps(record func(moveStep) error) error {
	err := record(copyOnly)
	if errors.Is(err, engine.ErrTooLarge) {
		c.note, c.replacesFailure = "; the key was kept, because it is too large for the server to move", false
		return nil
	}
	if err != nil || c.note != "" {
		return err
	}
	replacesFailure := c.replacesFailure
	err = record(deleteOnly)
	c.replacesFailure = replacesFailure
	return err
}

// recordingContext returns the context for the commit of a result. The work is done, so Ctrl-C does not keep it from being recorded.
func (w *Worker) recordingContext(ctx context.Context, c *claim) (context.Context, context.CancelFunc) {
	recording, cancel := context.WithCancel(engine.WithMessage(context.WithoutCancel(ctx), traces.JobResultPrefix+c.outcome()))
	if !dbpath.IsURL(w.queue.db.Path()) {
		return recording, cancel
	}
	detach := context.AfterFunc(ctx, func() {
		w.awaitGrace(recording)
		cancel()
	})
	return recording, func() {
		detach()
		cancel()
	}
}

func (c *claim) recordError(err error) error {
	return fmt.Errorf("record the result of %s: %w", quote.Word(c.key), err)
}

// count adds a job whose result is recorded to the totals, and reports a failure.
func (w *Worker) count(c *claim) {
	w.noteRequeue(c)
	if c.Failure == nil {
		w.done++
		return
	}
	w.failed++
	w.firstFailure = cmp.Or(w.firstFailure, failure{key: c.key, outcome: c.outcome()})
	w.Tell(notice.AlertIf(w.Follow, quote.Word(c.key)+" "+c.outcome()+c.note)) // any other worker ends with an error that counts the failures
	if c.replacesFailure {
		key := FailedPrefix + c.key
		w.Tell(notice.Warning(quote.Word(key)+" replaces an earlier failed job with another value; to see both", notice.Run("history", key)))
	}
}

// warnIfDiscarded warns if a job was deleted from a restored database that lacks commits made while the job ran. The job does
// not run again by itself, because its effects outside the database would happen twice.
func (w *Worker) warnIfDiscarded(c *claim, restore manifest.Restore) {
	hadNoCommits := restore.Rev == c.readRev+1 // a restore takes the revision after the last one of the old database
	if c.deletedAt == 0 || !restore.IsNewSince(c.restore) || hadNoCommits {
		return
	}
	text := quote.Word(c.key) + " is done, but a restore while it ran may have discarded its result; if that is missing, queue it again"
	w.Tell(notice.Warning(text, notice.Run("undo", "--rev", fmt.Sprint(c.deletedAt))))
}

// noteRequeue says once that a job which was rewritten while it ran is still in the queue.
func (w *Worker) noteRequeue(c *claim) {
	if w.hasRequeued || c.rewritten == nil || !w.queue.selectsValue(c.key, c.rewritten.Value) {
		return
	}
	w.hasRequeued = true
	w.note(quote.Word(c.key) + " will run again, because it was rewritten while it ran; " +
		"if jobs update their own keys, select only the unfinished ones, as in -w 'status!=done'")
}

// settle writes the result of a job to tx. If a failed job is not moved, the note may say why.
func (c *claim) settle(tx engine.Tx, step moveStep) (note string, err error) {
	c.rewritten, c.replacesFailure = nil, false // the transaction may be retried
	e, err := tx.Get(c.key)
	switch {
	case errors.Is(err, engine.ErrNotFound):
		return "; the key expired or was deleted in the meantime", nil
	case err != nil:
		return "", err
	case e.Rev != c.entry.Rev || !e.Same(&c.entry): // a restore can reuse a revision
		c.rewritten = &e
		return "; the key was kept, because it was rewritten in the meantime", nil
	case c.Failure == nil:
		tx.OnCommit(func(rev engine.Rev) { c.deletedAt = rev })
		return "", tx.Delete(c.key)
	case strings.HasPrefix(c.key, FailedPrefix):
		return "", nil
	case engine.CheckKey(FailedPrefix+c.key) != nil:
		return "; the key was kept, because it is too long to add a prefix to", nil
	case step == deleteOnly:
		return "", tx.Delete(c.key)
	}
	moved := engine.Write{Key: FailedPrefix + c.key, Value: e.Value, Expires: e.Expires}
	isCopied := false
	if earlier, err := tx.Get(moved.Key); err == nil { // an unreadable value must not keep the job in the queue
		c.replacesFailure = !bytes.Equal(earlier.Value, moved.Value)
		isCopied = earlier.Same(&e)
	}
	switch {
	case step == wholeMove:
		return "", errors.Join(moved.Apply(tx), tx.Delete(c.key))
	case isCopied: // A second copy may not fit, because the commit also holds the value that it replaces.
		return "", nil
	}
	return "", moved.Apply(tx)
}

// putBack returns a job to the queue, ahead of those that have not been looked at.
func (w *Worker) putBack(c *claim) { w.queue.due = append(w.queue.due, c.job) }

// giveUp leaves a claimed job in the queue, for this worker or another.
func (w *Worker) giveUp(c *claim) {
	w.putBack(c)
	w.release(c)
}

// release frees the lock of a job and removes its file. A daemon that has inherited the lock keeps only the removed file, and so
// blocks nobody. But a stray may be a part of the job, so it keeps the job locked, as under flock(1).
func (w *Worker) release(c *claim) {
	if c.lock == nil {
		return
	}
	if c.lock.File != nil && !c.MayHaveStrays {
		_ = os.Remove(c.lock.File.Name()) // or RemoveFreeLocks does
	}
	c.lock.Release()
	if c.lock.File != nil && c.MayHaveStrays {
		lockfile.RemoveIfFree(w.queue.db.Path(), w.queue.lockName(c.key))
		w.hasNotedWait = false // a stray is a new reason to wait
	}
}
