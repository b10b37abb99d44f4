package jobs

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/traces"
	"kvsh/engine"
	"kvsh/engine/disk/manifest"
)

// When the last try of a job has ended, the worker records the result in the database, while it
// still holds the job's lock (see claim). settle reads the key again in the same transaction:
//
//	the key      the program  effect
//	unchanged    succeeded    the key is deleted
//	unchanged    failed       the key is normally renamed to failed:KEY; see moveToFailed
//	rewritten    either       the key stays, because its new value has not been run
//	gone         either       none
//
// If the result cannot be recorded, the job stays in the queue and may run again.

// recordGrace is how long a worker that was told to stop still waits for a server, to record the
// result of a job.
const recordGrace = 5 * time.Second

// A fate says what became of the key of a job when its result was recorded.
type fate int

const (
	keyDeleted   fate = iota + 1 // The job has succeeded.
	keyMoved                     // The job has failed, and is now under FailedPrefix.
	keyVanished                  // The key expired or was deleted while the program ran.
	keyRewritten                 // The key was written while the program ran, so it stays.
	keyTooLong                   // The job has failed, but its key has no room for FailedPrefix.
	keyTooLarge                  // The job has failed, but the server refuses a copy of it.
)

// whyNotMoved returns the end of the message about a failed job, or "" if the job was moved.
func (f fate) whyNotMoved() string {
	switch f {
	case keyVanished:
		return "; the key expired or was deleted in the meantime"
	case keyRewritten:
		return "; the key was kept, because it was rewritten in the meantime"
	case keyTooLong:
		return "; the key was kept, because it is too long to add a prefix to"
	case keyTooLarge:
		return "; the key was kept, because it is too large for the server to move"
	}
	return ""
}

// A settlement is the fate of a key, with the details that the user is told about.
type settlement struct {
	fate fate

	// newValue is the value of the key if its fate is keyRewritten.
	newValue []byte

	// replacesFailure says that the move has overwritten an earlier failed job with another value.
	replacesFailure bool
}

// A receipt describes the transaction that has recorded the result of a job.
type receipt struct {
	settlement

	// restore is the newest restore of the database before the commit.
	restore manifest.Restore

	// deletedAt is the revision that deleted the job after its success, or 0 if there is none.
	deletedAt engine.Rev
}

// A moveStep says how much of the move of a failed job one commit does.
type moveStep int

const (
	wholeMove  moveStep = iota // Write the new key and delete the old one.
	copyOnly                   // Write the new key.
	deleteOnly                 // Delete the old key.
)

// commit deletes a job that has succeeded or moves one that has failed, and releases the claim. On
// a server, a worker with several slots does that in the background, so that its other jobs need
// not wait.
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
	recordCtx, stopRecording := w.recordingContext(ctx, c)
	defer stopRecording()

	record := func(step moveStep) (receipt, error) { return w.record(ctx, recordCtx, c, step) }
	rec, err := record(wholeMove)
	if c.result.Failure != nil && errors.Is(err, engine.ErrTooLarge) {
		rec, err = moveInSteps(record)
	}
	if err != nil {
		w.putBack(c)
		return c.recordError(err)
	}

	w.warnIfDiscarded(c, rec)
	w.count(c, rec.settlement)
	return nil
}

// moveInSteps moves a failed job that is too large for one commit, as on etcd. The copy comes
// first, so a crash in between loses nothing. If even the copy is too large, the job stays in the
// queue, and the worker goes on with the other jobs.
func moveInSteps(record func(moveStep) (receipt, error)) (receipt, error) {
	copied, err := record(copyOnly)
	if errors.Is(err, engine.ErrTooLarge) {
		return receipt{fate: keyTooLarge}, nil
	}
	if err != nil || copied.fate != keyMoved {
		return copied, err
	}

	deleted, err := record(deleteOnly)
	deleted.replacesFailure = copied.replacesFailure
	return deleted, err
}

// record commits one step of a result under recordCtx. After a temporary error it repeats the
// transaction for as long as Worker.Wait allows, unless ctx has ended.
func (w *Worker) record(ctx, recordCtx context.Context, c *claim, step moveStep) (receipt, error) {
	var rec receipt
	write := func(tx engine.Tx) (err error) {
		// The transaction holds the write lock, so no restore can come between this and the commit.
		rec.restore = w.queue.db.LastRestore()
		rec.settlement, err = c.settle(tx, step)
		if rec.fate == keyDeleted {
			tx.OnCommit(func(rev engine.Rev) { rec.deletedAt = rev })
		}
		return err
	}

	// With Follow, the worker keeps trying even after finishSignal, or the job would run again.
	isPatient := func() bool { return w.Follow }
	err := w.persistWhile(ctx, isPatient, func() error { return w.queue.db.Update(recordCtx, write) })
	return rec, err
}

// recordingContext returns the context for the commit of a result. The work is done, so Ctrl-C does
// not keep it from being recorded.
func (w *Worker) recordingContext(ctx context.Context, c *claim) (context.Context, context.CancelFunc) {
	message := traces.JobResultPrefix + c.outcome()
	recordCtx, cancel := context.WithCancel(engine.WithMessage(context.WithoutCancel(ctx), message))
	if !dbpath.IsURL(w.queue.db.Path()) {
		return recordCtx, cancel
	}

	// A server may never answer, so a stopped worker waits only for a grace period.
	detach := context.AfterFunc(ctx, func() {
		w.awaitGrace(recordCtx)
		cancel()
	})
	return recordCtx, func() {
		detach()
		cancel()
	}
}

// settle writes the result of a job to tx, unless its key has changed since the program started.
func (c *claim) settle(tx engine.Tx, step moveStep) (settlement, error) {
	current, err := tx.Get(c.key)
	if errors.Is(err, engine.ErrNotFound) {
		return settlement{fate: keyVanished}, nil
	}
	if err != nil {
		return settlement{}, err
	}

	// A restore can reuse a revision, so the entries are compared too.
	if current.Rev != c.seen.entry.Rev || !current.Same(&c.seen.entry) {
		return settlement{fate: keyRewritten, newValue: current.Value}, nil
	}
	if c.result.Failure == nil {
		return settlement{fate: keyDeleted}, tx.Delete(c.key)
	}
	return moveToFailed(tx, c.key, &current, step)
}

// moveToFailed does one step of renaming key, which holds entry, to FailedPrefix+key.
func moveToFailed(tx engine.Tx, key string, entry *engine.Entry, step moveStep) (settlement, error) {
	settled := settlement{fate: keyMoved}
	switch {
	case strings.HasPrefix(key, FailedPrefix):
		// A failed job that has failed again stays where it is.
		return settled, nil
	case engine.CheckKey(FailedPrefix+key) != nil:
		return settlement{fate: keyTooLong}, nil
	case step == deleteOnly:
		return settled, tx.Delete(key)
	}

	// An unreadable value under the new key must not keep the job in the queue, so it counts as
	// absent.
	moved := engine.Write{Key: FailedPrefix + key, Value: entry.Value, Expires: entry.Expires}
	earlier, err := tx.Get(moved.Key)
	hasEarlier := err == nil
	settled.replacesFailure = hasEarlier && !bytes.Equal(earlier.Value, moved.Value)

	switch {
	case step == wholeMove:
		return settled, errors.Join(moved.Apply(tx), tx.Delete(key))
	case hasEarlier && earlier.Same(entry):
		// The copy exists already. Writing it again may be too large for the server, because the
		// commit also holds the value that it replaces.
		return settled, nil
	}
	return settled, moved.Apply(tx)
}

// outcome describes the result of a job, for the user and for the message of its commit.
func (c *claim) outcome() string {
	switch {
	case c.result.Failure == nil:
		return "done"
	case c.tries > 1:
		return fmt.Sprintf("failed: %v after %d attempts", c.result.Failure, c.tries)
	}
	return "failed: " + c.result.Failure.Error()
}

func (c *claim) recordError(err error) error {
	return fmt.Errorf("record the result of %s: %w", quote.Word(c.key), err)
}

// count adds a job whose result is recorded to the totals, and reports a failure.
func (w *Worker) count(c *claim, settled settlement) {
	if settled.fate == keyRewritten {
		w.noteRequeue(c.key, settled.newValue)
	}
	if c.result.Failure == nil {
		w.totals.done++
		return
	}

	w.totals.failed++
	w.totals.firstFailure = cmp.Or(w.totals.firstFailure, failure{key: c.key, outcome: c.outcome()})

	// Without Follow, no alert is needed: the worker ends with an error that counts the failures.
	w.Tell(notice.AlertIf(w.Follow, quote.Word(c.key)+" "+c.outcome()+settled.fate.whyNotMoved()))
	if settled.replacesFailure {
		key := FailedPrefix + c.key
		text := quote.Word(key) + " replaces an earlier failed job with another value; to see both"
		w.Tell(notice.Warning(text, notice.Run("history", key)))
	}
}

// warnIfDiscarded warns if a restore has discarded commits that were made while a successful job
// ran. The job's own writes may be among them, and yet the job has been deleted as done. It does
// not run again by itself, because its effects outside the database would happen twice.
func (w *Worker) warnIfDiscarded(c *claim, rec receipt) {
	if rec.deletedAt == 0 || !rec.restore.IsNewSince(c.restoreAtStart) {
		return
	}

	// A restore takes the revision after the last one of the old database. If that directly follows
	// the read of the job, the job has committed nothing that could be lost.
	hadNoCommits := rec.restore.Rev == c.seen.readRev+1
	if hadNoCommits {
		return
	}

	text := quote.Word(c.key) + " is done, but a restore while it ran may have discarded its result; " +
		"if that is missing, queue it again"
	w.Tell(notice.Warning(text, notice.Run("undo", "--rev", fmt.Sprint(rec.deletedAt))))
}

// noteRequeue says once that a job which was rewritten while it ran is still in the queue.
func (w *Worker) noteRequeue(key string, newValue []byte) {
	if w.hasRequeued || w.queue.sel.HasAge() || !w.queue.selectsValue(key, newValue) {
		return
	}
	w.hasRequeued = true
	w.note(quote.Word(key) + " will run again, because it was rewritten while it ran; " +
		"if jobs update their own keys, select only the unfinished ones, as in -w 'status!=done'")
}
