package jobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"kvsh/cmd/internal/child"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/notice"
	"kvsh/cmd/internal/proc"
	"kvsh/cmd/internal/quote"
	"kvsh/cmd/internal/traces"
	"kvsh/engine"
	"kvsh/format"
)

// A Worker runs the jobs of a queue. One goroutine takes the locks, starts the programs and commits the results, because a
// Database is not safe for concurrent use. Other goroutines only wait for programs and for commits, except on a server.
//
// A job is a key. It is locked while its program runs, and only then deleted or marked as failed, so it runs at least once.
type Worker struct {
	Template   Template
	Slots      int           // jobs that may run at once
	MaxTries   int           // of each job
	JobTimeout time.Duration // of each try; 0: none
	Limit      int           // jobs to run; 0: all
	Follow     bool          // wait for new jobs
	Drain      bool          // run new jobs too, until there are none
	Wait       time.Duration // for a database that is busy or unavailable; with Follow, there is no limit

	// Command returns the program that is given a job. It fails if the key contains a NUL.
	Command func(words []string, rev engine.Rev, job *engine.Write) (child.Command, error)
	Start   func(context.Context, child.Command) (*child.Run, error)
	Tell    func(...notice.Notice) // may be called from any goroutine

	// WarnOfValues is called between events if Follow is set, because such a worker cannot leave its warnings for the end. May be nil.
	WarnOfValues func()

	Stdout, Stderr io.Writer        // of the programs
	Outputs        []io.Writer      // where Stdout and Stderr lead; if a job fails and one of them has no reader, the worker stops
	Line           *proc.StatusLine // may be nil

	queue     *Queue
	arrivals  <-chan arrival   // nil unless the worker watches
	ended     chan *claim      // receives each running job when its try has ended
	rested    chan *claim      // receives a job that has failed when its next try is due
	recorded  chan recording   // receives each job that commitInBackground was given
	recorders chan struct{}    // a semaphore for maxRecorders
	poll      <-chan time.Time // fires when the jobs that others have locked are due for another look; may be nil
	pool      child.Pool
	signals   chan os.Signal // receives finishSignal

	lastRecorded atomic.Pointer[time.Time] // when commitInBackground last succeeded

	accepting    context.Context // ends when no more programs are to be started
	stop         error           // why the worker has failed
	isFinishing  bool            // finishSignal has arrived
	hasNotedWait bool            // for a job that another process has locked
	hasRequeued  bool            // a job was rewritten while it ran, and is still selected
	hasRivals    bool            // the server has passed over a job, so it needs more jobs to choose from
	hasReloaded  bool            // the queue was read again after a restore

	running         int   // including the jobs that wait for their next try, or for the commit of their result
	done, failed    int64 // by this worker
	failedElsewhere int64
	gone            int64 // had left the queue when their turn came
	firstFailure    failure
}

// A failure is a job whose last try has failed.
type failure struct {
	key     string
	outcome string     // if it failed in this worker
	rev     engine.Rev // of the commit that has the outcome, if it failed in another worker
}

// finishSignal tells a worker to finish its running jobs and start no more.
const finishSignal = syscall.SIGUSR1

// rescanDelay is how long a worker waits after its watch has failed.
const rescanDelay = 200 * time.Millisecond

// Watches reports whether the worker runs the jobs that are written after its start.
func (w *Worker) Watches() bool { return w.Follow || w.Drain }

// Run runs the jobs of a queue that has been loaded. It returns when the queue is empty or the worker has to stop, and no
// program is running any more.
func (w *Worker) Run(ctx context.Context, q *Queue) error {
	w.queue = q
	began := time.Now()
	w.ended, w.rested = make(chan *claim, w.Slots), make(chan *claim, w.Slots)
	w.recorded, w.recorders = make(chan recording, w.Slots), make(chan struct{}, maxRecorders)
	defer w.pool.Close()
	w.signals = make(chan os.Signal, 1)
	signal.Notify(w.signals, finishSignal)
	defer signal.Stop(w.signals)
	var stopAccepting context.CancelFunc
	w.accepting, stopAccepting = context.WithCancel(ctx)
	defer stopAccepting()
	if w.Watches() {
		w.arrivals = q.watch(w.accepting)
	}
	if w.Follow {
		w.Tell(notice.Tip("waiting for jobs until Ctrl-C"))
	}
	for {
		// A worker that has to stop stays in the loop until its running jobs have ended.
		w.stop = cmp.Or(w.stop, ctx.Err())
		if w.stop != nil || w.isFinishing {
			stopAccepting()
		}
		hasRoom, isIdle := w.room() > 0, w.running == 0
		seemsDrained := w.Drain && isIdle && q.Len() == 0
		if seemsDrained && hasRoom {
			// The watch may not have delivered the newest jobs yet.
			w.stop = w.persist(ctx, func() error { return w.refill(ctx) })
		}
		expectsJob := hasRoom && (q.Len() > 0 || w.Follow)
		if isIdle && !expectsJob {
			return cmp.Or(w.stop, ctx.Err())
		}
		if w.Follow && w.WarnOfValues != nil {
			w.WarnOfValues()
		}
		q.advance()
		w.showProgress(began)
		w.handleNextEvent(ctx, hasRoom)
	}
}

// room returns how many more jobs the worker may start now.
func (w *Worker) room() int {
	switch {
	case w.accepting.Err() != nil:
		return 0
	case w.Limit == 0:
		return w.Slots - w.running
	}
	return min(w.Slots, w.Limit-int(w.done+w.failed)) - w.running
}

// handleNextEvent waits until a job can start, a job ends, or something else needs attention, and handles that one event.
// It records a failure in w.stop.
func (w *Worker) handleNextEvent(ctx context.Context, hasRoom bool) {
	q := w.queue
	if w.poll == nil {
		w.poll = q.pollTimer()
	}
	// A nil channel disables its case.
	var next, canceled <-chan struct{}
	var arrivals <-chan arrival
	var dueTime <-chan time.Time
	hasSignal := len(w.signals) > 0 // select chooses at random, and no job may start after finishSignal
	isOnServer := q.server() != nil
	switch {
	case !hasRoom:
	case isOnServer && w.hasEventsToBatch():
		arrivals = w.arrivals
	case q.ready() > 0 && !hasSignal:
		next = closedChannel()
	case q.ready() == 0:
		arrivals, dueTime, canceled = w.arrivals, q.dueTimer(), ctx.Done()
	}
	select {
	case <-next:
		if isOnServer {
			w.stop = w.takeOldest(ctx)
		} else {
			w.stop = w.take(ctx, q.pop())
		}
	case r := <-w.recorded:
		w.running--
		w.stop = cmp.Or(w.stop, w.finishRecording(ctx, r))
	case c := <-w.ended:
		w.running--
		w.stop = cmp.Or(w.stop, w.finish(ctx, c))
	case c := <-w.rested:
		w.running--
		w.stop = cmp.Or(w.stop, w.retry(ctx, c))
	case <-w.poll:
		w.poll = nil
		q.retryLocked()
	case <-dueTime:
		w.stop = w.persist(ctx, func() error { return q.passHorizon(ctx) })
	case a := <-arrivals:
		q.add(a)
		if a.err != nil {
			w.stop = w.watchAgain(w.accepting, a.err)
		}
	case <-w.signals:
		w.isFinishing = true
		w.note("finishing " + format.Plural(int64(w.running), "running job") + ", and starting no more")
	case <-canceled:
	}
}

func (w *Worker) note(text string) { w.Tell(notice.Note(text)) }

func closedChannel() <-chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}

// refill looks for more jobs before a draining worker ends. It warns of restored jobs that the worker leaves in the queue.
func (w *Worker) refill(ctx context.Context) error {
	q := w.queue
	if err := q.catchUp(ctx); err != nil || q.Len() > 0 || !q.wasRestored() {
		return err
	}
	if !w.hasReloaded {
		return w.reload(ctx)
	}
	left, _, err := q.scan(ctx, 0)
	if err == nil && len(left) > 0 {
		w.Tell(notice.Warning("the database was restored again; " + format.HumanPlural(int64(len(left)), "job") + " left for the next run"))
	}
	return err
}

// reload reads the whole queue again. A draining worker takes the jobs of only one restore, because two jobs that restore
// each other would otherwise run for ever.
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

// watchAgain recovers from the error of a watch, if a new scan finds the jobs that the watch has missed.
func (w *Worker) watchAgain(ctx context.Context, err error) error {
	if !errors.Is(err, engine.ErrHistoryGone) && !errors.Is(err, engine.ErrUnavailable) && !errors.Is(err, engine.ErrClosed) {
		return err
	}
	if err := proc.Pause(ctx, rescanDelay); err != nil { // the next watch may fail in the same way
		return err
	}
	w.queue.db.Refresh()
	if err := w.persist(ctx, func() error { return w.reload(ctx) }); err != nil {
		return err
	}
	w.arrivals = w.queue.watch(ctx)
	return nil
}

// persist calls f again while the server is down or the database is busy: for as long as Wait says, or with Follow until
// the worker is told to finish. Calling f twice must be harmless.
func (w *Worker) persist(ctx context.Context, f func() error) error {
	isPatient := func() bool { return w.Follow && !w.isFinishing && len(w.signals) == 0 }
	return w.persistWhile(ctx, isPatient, f)
}

// persistWhile is like persist, but waits beyond Wait for as long as isPatient returns true.
func (w *Worker) persistWhile(ctx context.Context, isPatient func() bool, f func() error) error {
	began := time.Now()
	for first := true; ; first = false {
		err := f()
		if !w.isTemporary(err) || (!isPatient() && time.Since(began) >= w.Wait) {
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
	case errors.Is(err, engine.ErrNoDatabase): // the server is back without any data
		return w.Follow
	}
	return errors.Is(err, engine.ErrUnavailable) || errors.Is(err, engine.ErrUnknownOutcome)
}

func (w *Worker) showProgress(began time.Time) {
	if w.Line == nil {
		return
	}
	left, finished := int64(w.running+w.queue.Len()), w.Finished()
	if left == 0 {
		w.Line.Say("")
		return
	}
	text := w.Totals()
	if finished > 0 && !w.Watches() && w.Limit == 0 {
		estimate := time.Duration(float64(time.Since(began)) / float64(finished) * float64(left))
		text += ", " + format.HumanDuration(max(estimate.Round(time.Second), time.Second)) + " left"
	}
	w.Line.Say(text + " ") // the prompt of a job may follow
}

// Finished returns the number of jobs that have left the queue, by whatever means.
func (w *Worker) Finished() int64 { return w.done + w.failed + w.failedElsewhere + w.gone }

// Failed returns the number of jobs whose last try has failed, in this worker or another.
func (w *Worker) Failed() int64 { return w.failed + w.failedElsewhere }

// FirstFailure returns a text like `"job:a" failed: exit status 1` for the first job that Failed counts. If that job ran in another
// worker, the reason comes from the log of the store.
func (w *Worker) FirstFailure(ctx context.Context, log CommitReader) string {
	f := w.firstFailure
	if f.outcome == "" {
		if c, err := log.Commit(ctx, f.rev); err == nil && traces.IsJobResult(c) {
			f.outcome = format.Safe(strings.TrimPrefix(c.Message, traces.JobResultPrefix))
		}
	}
	return quote.Word(f.key) + " " + cmp.Or(f.outcome, "failed")
}

// A CommitReader is a store that can look up a commit.
type CommitReader interface {
	Commit(context.Context, engine.Rev) (engine.Commit, error)
}

// IsFinishing reports whether SIGUSR1 has told the worker to start no more jobs.
func (w *Worker) IsFinishing() bool { return w.isFinishing }

// HasRequeued reports whether a job will run again because it was rewritten while it ran, perhaps by its own program.
func (w *Worker) HasRequeued() bool { return w.hasRequeued }

// Totals returns a text like "412 of 1,000 done, 4 running, 2 failed".
func (w *Worker) Totals() string {
	total := w.Finished() + int64(w.running+w.queue.Len())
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
