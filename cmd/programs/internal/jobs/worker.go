package jobs

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/process/child"
	"kvsh/cmd/internal/process/proc"
	"kvsh/engine"
	"kvsh/format"
)

// A Worker runs the jobs of a queue. One goroutine takes the locks, starts the programs and commits
// the results, because a Database is not safe for concurrent use. Other goroutines only wait for
// programs and for commits, except on a server.
//
// A job is a key. It is locked while its program runs, and only then deleted or marked as failed,
// so it runs at least once.
type Worker struct {
	Template Template

	// Up to Slots jobs run at once, and each is tried up to MaxTries times.
	Slots    int
	MaxTries int

	// JobTimeout limits the time of each try, and Limit the number of jobs. Zero means no limit.
	JobTimeout time.Duration
	Limit      int

	// With Drain, the worker runs new jobs too, until there are none. With Follow, it waits for
	// more.
	Drain  bool
	Follow bool

	// Wait is how long to wait for a database that is busy or unavailable. With Follow, there is no
	// limit.
	Wait time.Duration

	// Command builds the program for a job from the words of the Template, and from the job's key,
	// value and revision. It fails if the key contains a NUL. Start starts that program.
	Command func(words []string, rev engine.Rev, job *engine.Write) (child.Command, error)
	Start   func(context.Context, child.Command) (*child.Run, error)

	// Tell shows notices to the user. It may be called from any goroutine.
	Tell func(...notice.Notice)

	// WarnOfValues is called between events if Follow is set, because such a worker cannot leave
	// its warnings for the end. It may be nil.
	WarnOfValues func()

	// The programs write to Stdout and Stderr, which lead to Outputs. If a job fails and one of the
	// Outputs has no reader, the worker stops.
	Stdout, Stderr io.Writer
	Outputs        []io.Writer

	// Line shows the progress. It may be nil.
	Line *proc.StatusLine

	queue  *Queue
	pool   child.Pool
	events events
	totals totals
	serverState

	// running counts the slots in use. A job keeps its slot while it waits for its next try, or for
	// the commit of its result.
	running int

	// accepting ends when no more programs are to be started: the context of Run has ended, the
	// worker has failed with err, or finishSignal has arrived, which sets isFinishing.
	accepting   context.Context
	err         error
	isFinishing bool

	// These flags keep a notice or a reload from being repeated.
	hasNotedWait bool // The user knows that the worker waits for a locked job.
	hasRequeued  bool // A job was rewritten while it ran, and is still selected.
	hasReloaded  bool // The queue was read again after a restore.
}

// events holds the channels that wake the loop of a worker.
type events struct {
	// A job that holds a slot returns to the loop on one of these channels.
	ended    chan *claim    // Its try has ended.
	retryDue chan *claim    // The delay before its next try is over.
	recorded chan recording // commitInBackground is done with it.

	// arrivals delivers new jobs. It is nil unless the worker watches the database.
	arrivals <-chan arrival

	// poll fires when the jobs that others have locked are due for another look. It may be nil.
	poll <-chan time.Time

	// signals receives finishSignal.
	signals chan os.Signal
}

// finishSignal tells a worker to finish its running jobs and start no more.
const finishSignal = syscall.SIGUSR1

// rescanDelay is how long a worker waits after its watch has failed.
const rescanDelay = 200 * time.Millisecond

// Watches reports whether the worker runs the jobs that are written after its start.
func (w *Worker) Watches() bool { return w.Follow || w.Drain }

// Run runs the jobs of a queue that has been loaded. It returns when the worker has to stop or,
// without Follow, when the queue is empty. No program is running any more by then.
func (w *Worker) Run(ctx context.Context, q *Queue) error {
	w.queue = q
	began := time.Now()
	w.events = events{
		ended:    make(chan *claim, w.Slots),
		retryDue: make(chan *claim, w.Slots),
		recorded: make(chan recording, w.Slots),
		signals:  make(chan os.Signal, 1),
	}
	w.recorders = make(chan struct{}, maxRecorders)
	defer w.pool.Close()

	signal.Notify(w.events.signals, finishSignal)
	defer signal.Stop(w.events.signals)
	var stopAccepting context.CancelFunc
	w.accepting, stopAccepting = context.WithCancel(ctx)
	defer stopAccepting()

	if w.Watches() {
		w.events.arrivals = q.watch(w.accepting)
	}
	if w.Follow {
		w.Tell(notice.Tip("waiting for jobs until Ctrl-C"))
	}

	for {
		// A worker that has to stop stays in the loop until its running jobs have ended.
		w.keepFirstError(ctx.Err())
		if w.err != nil || w.isFinishing {
			stopAccepting()
		}

		hasRoom := w.room() > 0
		isIdle := w.running == 0
		seemsDrained := w.Drain && isIdle && q.Len() == 0
		if seemsDrained && hasRoom {
			// The watch may not have delivered the newest jobs yet.
			err := w.persist(ctx, func() error { return w.refill(ctx) })
			w.keepFirstError(err)
		}
		expectsJob := hasRoom && (q.Len() > 0 || w.Follow)
		if isIdle && !expectsJob {
			return cmp.Or(w.err, ctx.Err())
		}

		if w.Follow && w.WarnOfValues != nil {
			w.WarnOfValues()
		}
		q.advance()
		w.showProgress(began)

		err := w.handleNextEvent(ctx, hasRoom)
		w.keepFirstError(err)
	}
}

// keepFirstError records err as the reason to stop, unless it is nil or there is a reason already.
func (w *Worker) keepFirstError(err error) { w.err = cmp.Or(w.err, err) }

// room returns how many more jobs the worker may start now.
func (w *Worker) room() int {
	switch {
	case w.accepting.Err() != nil:
		return 0
	case w.Limit == 0:
		return w.Slots - w.running
	}
	return min(w.Slots, w.Limit-int(w.totals.done+w.totals.failed)) - w.running
}

// handleNextEvent waits until a job can start, a job ends, or something else needs attention, and
// handles that one event. An error stops the worker.
func (w *Worker) handleNextEvent(ctx context.Context, hasRoom bool) error {
	q := w.queue
	if w.events.poll == nil {
		w.events.poll = q.pollTimer()
	}
	in := w.nextIntake(ctx, hasRoom)

	select {
	case <-in.jobReady:
		return w.takeNext(ctx)
	case a := <-in.arrivals:
		q.add(a)
		if a.err != nil {
			return w.watchAgain(w.accepting, a.err)
		}
		return nil
	case <-in.jobDue:
		return w.persist(ctx, func() error { return q.passHorizon(ctx) })
	case <-in.canceled:
		return nil

	case c := <-w.events.ended:
		w.running--
		return w.finish(ctx, c)
	case c := <-w.events.retryDue:
		w.running--
		return w.retry(ctx, c)
	case r := <-w.events.recorded:
		w.running--
		return w.finishRecording(ctx, r)

	case <-w.events.poll:
		w.events.poll = nil
		q.retryLocked()
		return nil
	case <-w.events.signals:
		w.isFinishing = true
		w.note("finishing " + format.Plural(int64(w.running), "running job") + ", and starting no more")
		return nil
	}
}

// An intake holds the channels on which a worker looks for more work. A nil channel never fires, so
// the zero intake takes in nothing.
type intake struct {
	jobReady <-chan struct{}  // A queued job can be taken now.
	arrivals <-chan arrival   // New jobs were written.
	jobDue   <-chan time.Time // A scheduled job may have fallen due.
	canceled <-chan struct{}  // The wait for jobs was interrupted.
}

// nextIntake chooses where the worker looks for more work until its next event.
func (w *Worker) nextIntake(ctx context.Context, hasRoom bool) intake {
	q := w.queue
	switch {
	case !hasRoom:
		return intake{}
	case q.server() != nil && w.hasEventsToBatch():
		// Pending events go first, so that one round trip can then lock more jobs.
		return intake{arrivals: w.events.arrivals}
	case q.ready() == 0:
		return intake{arrivals: w.events.arrivals, jobDue: q.dueTimer(), canceled: ctx.Done()}
	case w.hasPendingSignal():
		// No job may start after finishSignal. A select chooses among ready channels at random, so
		// offer no job until the signal has been handled.
		return intake{}
	}
	return intake{jobReady: closedChannel()}
}

// takeNext takes the oldest job of the queue, or several at once on a server.
func (w *Worker) takeNext(ctx context.Context) error {
	if w.queue.server() != nil {
		return w.takeOldest(ctx)
	}
	return w.take(ctx, w.queue.pop())
}

// hasPendingSignal reports whether finishSignal has arrived, but has not been handled yet.
func (w *Worker) hasPendingSignal() bool { return len(w.events.signals) > 0 }

func (w *Worker) note(text string) { w.Tell(notice.Note(text)) }

func closedChannel() <-chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}

// refill looks for more jobs before a draining worker ends. It warns of restored jobs that the
// worker leaves in the queue.
func (w *Worker) refill(ctx context.Context) error {
	q := w.queue
	if err := q.catchUp(ctx); err != nil {
		return err
	}
	if q.Len() > 0 || !q.wasRestored() {
		return nil
	}
	if !w.hasReloaded {
		return w.reload(ctx)
	}

	left, _, err := q.scan(ctx, 0)
	if err != nil {
		return err
	}
	if len(left) > 0 {
		jobs := format.HumanPlural(int64(len(left)), "job")
		w.Tell(notice.Warning("the database was restored again; " + jobs + " left for the next run"))
	}
	return nil
}

// reload reads the whole queue again. A draining worker picks up the restored jobs of only one
// restore. Otherwise, two jobs that each restore a backup which contains the other would run for
// ever.
func (w *Worker) reload(ctx context.Context) error {
	if !w.Drain || !w.queue.wasRestored() {
		return w.queue.Load(ctx)
	}
	if w.hasReloaded {
		return w.queue.catchUp(ctx)
	}
	err := w.queue.Load(ctx)
	w.hasReloaded = err == nil
	return err
}

// watchAgain handles err, which has ended the watch. If the error is recoverable, it reloads the
// queue to find the jobs that the watch has missed, and starts a new watch. Otherwise it returns
// err.
func (w *Worker) watchAgain(ctx context.Context, err error) error {
	isRecoverable := errors.Is(err, engine.ErrHistoryGone) ||
		errors.Is(err, engine.ErrUnavailable) ||
		errors.Is(err, engine.ErrClosed)
	if !isRecoverable {
		return err
	}

	// The next watch may fail in the same way, and the pause keeps that from becoming a busy loop.
	if err := proc.Pause(ctx, rescanDelay); err != nil {
		return err
	}
	w.queue.db.Refresh()
	if err := w.persist(ctx, func() error { return w.reload(ctx) }); err != nil {
		return err
	}
	w.events.arrivals = w.queue.watch(ctx)
	return nil
}

// persist calls f again while the server is down or the database is busy: for as long as Wait says,
// or with Follow until the worker is told to finish. Calling f twice must be harmless.
func (w *Worker) persist(ctx context.Context, f func() error) error {
	isPatient := func() bool { return w.Follow && !w.isFinishing && !w.hasPendingSignal() }
	return w.persistWhile(ctx, isPatient, f)
}

// persistWhile is like persist, but waits beyond Wait for as long as isPatient returns true.
func (w *Worker) persistWhile(ctx context.Context, isPatient func() bool, f func() error) error {
	began := time.Now()
	for first := true; ; first = false {
		err := f()
		if !w.isTemporary(err) {
			return err
		}
		if !isPatient() && time.Since(began) >= w.Wait {
			return err
		}

		if first {
			w.note("waiting: " + exit.Message(err))
		}
		if err := proc.Pause(ctx, time.Second); err != nil {
			return err
		}
	}
}

// isTemporary reports whether an error of the database may go away by itself.
func (w *Worker) isTemporary(err error) bool {
	switch {
	case errors.Is(err, engine.ErrBusy):
		return true
	case !dbpath.IsURL(w.queue.db.Path()):
		return false
	case errors.Is(err, engine.ErrNoDatabase):
		// The server is back without any data.
		return w.Follow
	}
	return errors.Is(err, engine.ErrUnavailable) || errors.Is(err, engine.ErrUnknownOutcome)
}

// IsFinishing reports whether SIGUSR1 has told the worker to start no more jobs.
func (w *Worker) IsFinishing() bool { return w.isFinishing }

// HasRequeued reports whether a job will run again because it was rewritten while it ran, perhaps
// by its own program.
func (w *Worker) HasRequeued() bool { return w.hasRequeued }
