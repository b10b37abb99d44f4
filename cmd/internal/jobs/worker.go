package jobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"kvsh/cmd/internal/child"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/notice"
	"kvsh/cmd/internal/proc"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/format"
)

// A worker runs the jobs of a queue. One goroutine takes the locks, starts the programs and commits the results, because a
// session is not safe for concurrent use. Other goroutines only wait for programs and for commits.
type worker struct {
	s          *session.Session
	template   commandTemplate
	slots      int           // jobs that may run at once
	maxTries   int           // of each job
	jobTimeout time.Duration // of each try; 0: none
	limit      int           // jobs to run; 0: all
	follow     bool          // wait for new jobs
	drain      bool          // run new jobs too, until there are none

	queue          *jobQueue
	arrivals       <-chan arrival // nil unless the worker watches
	ended          chan *claim    // receives each running job when its try has ended
	rested         chan *claim    // receives a job that has failed when its next try is due
	pool           child.Pool
	stdout, stderr io.Writer // of the programs
	line           *proc.StatusLine

	accepting   context.Context // ends when no more programs are to be started
	stop        error           // why the worker has failed
	isFinishing bool            // finishSignal has arrived

	running         int   // including the jobs that wait for their next try
	done, failed    int64 // by this worker
	failedElsewhere int64
	gone            int64 // had left the queue when their turn came
}

// finishSignal tells a worker to finish its running jobs and start no more.
const finishSignal = syscall.SIGUSR1

// watches reports whether the worker runs the jobs that are written after its start.
func (w *worker) watches() bool { return w.follow || w.drain }

// run returns when the queue is empty or the worker has to stop, and no program is running any more.
func (w *worker) run(ctx context.Context) error {
	q, began := w.queue, time.Now()
	w.ended, w.rested = make(chan *claim, w.slots), make(chan *claim, w.slots)
	defer w.pool.Close()
	finish := make(chan os.Signal, 1)
	signal.Notify(finish, finishSignal)
	defer signal.Stop(finish)
	var stopAccepting context.CancelFunc
	w.accepting, stopAccepting = context.WithCancel(ctx)
	defer stopAccepting()
	if w.watches() {
		w.arrivals = q.watch(w.accepting)
	}
	if w.follow {
		w.s.Tell(notice.Tip("waiting for jobs until Ctrl-C"))
	}
	var poll <-chan time.Time
	for {
		w.stop = cmp.Or(w.stop, ctx.Err())
		if w.stop != nil || w.isFinishing {
			stopAccepting()
		}
		taken := int(w.done+w.failed) + w.running
		hasRoom := w.accepting.Err() == nil && w.running < w.slots && (w.limit == 0 || taken < w.limit)
		if w.drain && hasRoom && w.running == 0 && q.len() == 0 {
			w.stop = w.persist(ctx, func() error { return q.catchUp(ctx) })
		}
		if w.running == 0 && (!hasRoom || q.len() == 0 && !w.follow) {
			return cmp.Or(w.stop, ctx.Err())
		}
		w.showProgress(began)
		if poll == nil {
			poll = q.pollTimer()
		}
		// A nil channel disables its case.
		var next, canceled <-chan struct{}
		var arrivals <-chan arrival
		switch {
		case hasRoom && q.ready() > 0 && len(finish) == 0:
			next = closedChannel()
		case hasRoom && q.ready() == 0:
			arrivals, canceled = w.arrivals, ctx.Done()
		}
		select {
		case <-next:
			w.stop = w.take(ctx, q.pop())
		case c := <-w.ended:
			w.running--
			w.stop = cmp.Or(w.stop, w.finish(ctx, c))
		case c := <-w.rested:
			w.running--
			w.stop = cmp.Or(w.stop, w.retry(ctx, c))
		case <-poll:
			poll = nil
			q.retryLocked()
		case a := <-arrivals:
			q.add(a)
			if a.err != nil {
				w.stop = w.watchAgain(w.accepting, a.err)
			}
		case <-finish:
			w.isFinishing = true
			w.s.Note("finishing " + format.Plural(int64(w.running), "running job") + ", and starting no more")
		case <-canceled:
		}
	}
}

func closedChannel() <-chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}

// watchAgain recovers from the error of a watch, if a new scan finds the jobs that the watch has missed.
func (w *worker) watchAgain(ctx context.Context, err error) error {
	if !errors.Is(err, engine.ErrHistoryGone) && !errors.Is(err, engine.ErrUnavailable) && !errors.Is(err, engine.ErrClosed) {
		return err
	}
	if err := pause(ctx, databasePoll); err != nil { // the next watch may fail in the same way
		return err
	}
	w.s.Refresh()
	if err := w.persist(ctx, func() error { return w.queue.load(ctx) }); err != nil {
		return err
	}
	w.arrivals = w.queue.watch(ctx)
	return nil
}

// persist calls f again while the server is down or the database is busy: for as long as --wait says, or with --follow for
// ever. Calling f twice must be harmless.
func (w *worker) persist(ctx context.Context, f func() error) error {
	began := time.Now()
	for first := true; ; first = false {
		err := f()
		isAway := dbpath.IsURL(w.s.Path()) && !errors.Is(err, engine.ErrReplaced) &&
			(errors.Is(err, engine.ErrUnavailable) || errors.Is(err, engine.ErrUnknownOutcome))
		if !isAway && !errors.Is(err, engine.ErrBusy) || !w.follow && time.Since(began) >= w.s.Settings.Wait {
			return err
		}
		if first {
			w.s.Note("waiting: " + exit.Message(err))
		}
		if err := pause(ctx, time.Second); err != nil {
			return err
		}
	}
}

func (w *worker) showProgress(began time.Time) {
	if w.line == nil {
		return
	}
	left, finished := int64(w.running+w.queue.len()), w.finished()
	if left == 0 {
		w.line.Say("")
		return
	}
	text := w.totals()
	if finished > 0 && !w.watches() && w.limit == 0 {
		estimate := time.Duration(float64(time.Since(began)) / float64(finished) * float64(left))
		text += ", " + format.HumanDuration(max(estimate.Round(time.Second), time.Second)) + " left"
	}
	w.line.Say(text + " ") // the prompt of a job may follow
}

// finished returns the number of jobs that have left the queue, by whatever means.
func (w *worker) finished() int64 { return w.done + w.failed + w.failedElsewhere + w.gone }

// totals returns a text like "412 of 1,000 done, 4 running, 2 failed".
func (w *worker) totals() string {
	total := w.finished() + int64(w.running+w.queue.len())
	text := fmt.Sprintf("%s of %s done", format.HumanCount(w.done), format.HumanCount(total))
	if w.running > 0 {
		text += fmt.Sprintf(", %d running", w.running)
	} else if w.stop == nil && w.queue.ready() == 0 && len(w.queue.locked) > 0 {
		text += fmt.Sprintf(", %d running elsewhere", len(w.queue.locked))
	}
	if w.failed > 0 {
		text += ", " + format.HumanCount(w.failed) + " failed"
	}
	if w.failedElsewhere > 0 {
		text += ", " + format.HumanCount(w.failedElsewhere) + " failed elsewhere"
	}
	if w.gone > 0 {
		text += ", " + format.HumanCount(w.gone) + " run elsewhere or removed"
	}
	return text
}
