package jobs

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/traces"
	"kvsh/engine"
	"kvsh/format"
)

// totals counts the jobs that have had their turn in a worker. Several workers can share a queue,
// so a job that this worker has queued may be run by another.
type totals struct {
	// This worker has run these jobs.
	done, failed int64

	// These jobs had left the queue when their turn came. failedElsewhere counts the jobs that are
	// known to have failed in another worker. gone counts the rest, which have succeeded elsewhere,
	// expired or been deleted.
	failedElsewhere, gone int64

	firstFailure failure
}

// A failure is a job whose last try has failed. If it ran in this worker, outcome describes the
// failure. Otherwise outcome is empty, and the description is in the message of the commit rev.
type failure struct {
	key     string
	outcome string
	rev     engine.Rev
}

// countGone adds a job that had left the queue to the totals. With Follow, a worker counts only its
// own jobs.
func (w *Worker) countGone(c *claim) {
	if w.Follow {
		return
	}
	if !c.seen.hasFailedElsewhere() {
		w.totals.gone++
		return
	}
	w.totals.failedElsewhere++
	w.totals.firstFailure = cmp.Or(w.totals.firstFailure, failure{key: c.key, rev: c.seen.failedAt})
}

// Finished returns the number of jobs that are done, have failed, or had left the queue when their
// turn came. With Follow, it counts only the jobs of this worker.
func (w *Worker) Finished() int64 {
	return w.totals.done + w.totals.failed + w.totals.failedElsewhere + w.totals.gone
}

// Failed returns the number of jobs whose last try has failed, in this worker or, without Follow,
// in another.
func (w *Worker) Failed() int64 { return w.totals.failed + w.totals.failedElsewhere }

// FirstFailure returns a text like `"job:a" failed: exit status 1` for the first job that Failed
// counts. If that job ran in another worker, the reason comes from the log of the store.
func (w *Worker) FirstFailure(ctx context.Context, log CommitReader) string {
	f := w.totals.firstFailure
	if f.outcome == "" {
		c, err := log.Commit(ctx, f.rev)
		if err == nil && traces.IsJobResult(c) {
			f.outcome = format.Safe(strings.TrimPrefix(c.Message, traces.JobResultPrefix))
		}
	}
	return quote.Word(f.key) + " " + cmp.Or(f.outcome, "failed")
}

// A CommitReader is a store that can look up a commit.
type CommitReader interface {
	Commit(context.Context, engine.Rev) (engine.Commit, error)
}

// Totals returns a text like "412 of 1,000 done, 4 running, 2 failed".
func (w *Worker) Totals() string {
	total := w.Finished() + int64(w.running+w.queue.Len())
	text := fmt.Sprintf("%s of %s done", format.HumanCount(w.totals.done), format.HumanCount(total))

	hasOnlyLockedJobs := w.queue.ready() == 0 && len(w.queue.locked) > 0
	if w.running > 0 {
		text += fmt.Sprintf(", %d running", w.running)
	} else if w.err == nil && hasOnlyLockedJobs {
		text += fmt.Sprintf(", %d running elsewhere", len(w.queue.locked))
	}

	if w.totals.failed > 0 {
		text += ", " + format.HumanCount(w.totals.failed) + " failed"
	}
	if w.totals.failedElsewhere > 0 {
		text += ", " + format.HumanCount(w.totals.failedElsewhere) + " failed elsewhere"
	}
	if w.totals.gone > 0 {
		text += ", " + format.HumanCount(w.totals.gone) + " run elsewhere or removed"
	}
	return text
}

// showProgress updates the status line with the totals and, if possible, the time that is left.
func (w *Worker) showProgress(began time.Time) {
	if w.Line == nil {
		return
	}
	left := int64(w.running + w.queue.Len())
	if left == 0 {
		w.Line.Say("")
		return
	}

	text := w.Totals()
	finished := w.Finished()
	knowsTotal := !w.Watches() && w.Limit == 0
	if finished > 0 && knowsTotal {
		estimate := time.Duration(float64(time.Since(began)) / float64(finished) * float64(left))
		text += ", " + format.HumanDuration(max(estimate.Round(time.Second), time.Second)) + " left"
	}
	// The space separates the text from a prompt that a job may print on the same line.
	w.Line.Say(text + " ")
}
