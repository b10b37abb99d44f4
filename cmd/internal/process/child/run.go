package child

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/process/proc"
	"kvsh/cmd/internal/process/terminal"
)

// A Run is a program that has been started, together with the processes that it starts. Processes
// that outlive the program are its leftovers.
//
// The parent of the program is a keeper, a second kvsh process that reports events and sends
// signals when it is ordered to. The Run makes the decisions, in two phases:
//
//  1. While the program runs, a signal, a deadline or a lost lease can stop it; see stop.go.
//  2. Once it has exited, handleLeftovers decides whether to leave, await or terminate the rest.
type Run struct {
	command  Command
	terminal *terminal.Terminal
	ctx      context.Context
	keeper   *keeperProcess
	streams  streams

	// hasExited says that the program has exited with status. Its leftovers may still be running.
	hasExited bool
	status    syscall.WaitStatus

	// sparesLeftovers says that the program has ended by itself, and that its leftovers are not
	// signaled. The run only waits for them, until timers.leave fires.
	sparesLeftovers bool

	// stopCause says why the run was told to stop, or is nil. hasTimedOut says that a deadline has
	// stopped it. isOverdue says that it has first survived a signal, and then timed out.
	stopCause   error
	hasTimedOut bool
	isOverdue   bool

	// isEnding says that the processes are expected to exit. They get SIGKILL at killAt, unless
	// that is zero. isKilled says that a second signal has ordered SIGKILL at once.
	isEnding bool
	killAt   time.Time
	isKilled bool

	// signals delivers the signals to kvsh, and received records when each last arrived. The
	// signals in heldBack have yet to be passed on to the program.
	signals  chan os.Signal
	received map[syscall.Signal]time.Time
	heldBack []syscall.Signal

	timers timers
}

// timers holds the delayed steps of a run. A channel is nil until its step is scheduled.
type timers struct {
	passOn   <-chan time.Time // Pass on the signals that were held back.
	survived <-chan time.Time // Conclude that SIGHUP or SIGQUIT has not stopped the program.
	notice   <-chan time.Time // Tell the user that the run is slow to end.
	leave    <-chan time.Time // Stop waiting for the spared leftovers.
	kill     <-chan time.Time // Send SIGKILL to all processes.
}

// A Result says how a run has ended.
type Result struct {
	// Failure is an *exit.Error with the exit status of the program, or nil if that was 0.
	Failure error

	// Stopped says why the run was told to stop, or is nil. The exit status of a stopped run says
	// nothing about its work.
	Stopped error

	// Err is set if the output could not be written, or the keeper was killed.
	Err error

	// MayHaveStrays is set if a part of the program's work may still be going on, in a daemon or in
	// a process that the keeper has lost track of. Such processes hold the lock only if they have
	// inherited the lock file.
	MayHaveStrays bool
}

// Finish waits until the program has exited, and for its other processes as Lock describes. It must
// be called once, but any goroutine may do so.
func (r *Run) Finish() Result {
	err := r.supervise()
	r.releaseSignals()

	// While the program ran, the signal watcher may have left SIGQUIT to this run. The signal has
	// turned out to stop the program, so hand it back to the watcher.
	if r.isStoppedBy(syscall.SIGQUIT) {
		r.raise(syscall.SIGQUIT)
	}

	result := Result{Failure: exit.OfProgram(r.status), Stopped: r.stopCause}
	wasStopped := r.stopCause != nil || r.ctx.Err() != nil
	// This includes death by a signal, whose status of 128+n is higher than exit.Timeout.
	wasCutShort := exit.Status(result.Failure) >= exit.Timeout
	mayHaveUnseenOrphans := wasCutShort && !adoptsOrphans
	result.MayHaveStrays = err != nil || wasStopped || mayHaveUnseenOrphans

	result.Err = cmp.Or(err, r.streams.finish(r.ctx))
	return result
}

// Wait is like Finish, but reduces the result to one error, for a command that exits with the
// status of its program.
func (r *Run) Wait() error {
	result := r.Finish()
	switch {
	case r.command.Lock.Lost() != nil:
		return r.command.Lock.Lost()
	case errors.Is(result.Stopped, context.DeadlineExceeded):
		// A timeout is a failure even if a trap has exited with 0.
		return context.DeadlineExceeded
	case r.isStoppedBy(syscall.SIGQUIT) && r.command.Policy == Ordinary:
		// Fail even if the program has exited with 0, so that the caller does not store a partial
		// result. In the interactive shell, SIGQUIT has not ended the caller's context.
		return cmp.Or(result.Failure, result.Stopped)
	}
	return cmp.Or(result.Failure, result.Err)
}

// HandledSignal reports whether the program has handled a signal that ended the context: it has
// then exited by itself, or has run on until the timeout. The SIGTERM of a timeout counts as such a
// signal too. Call it after Wait.
func (r *Run) HandledSignal() bool {
	exitedByItself := r.hasExited && r.status.Exited()
	return r.ctx.Err() != nil && (exitedByItself || r.isOverdue)
}

// supervise handles the events of the run until it is over. It fails only if the keeper dies.
func (r *Run) supervise() error {
	// These two channels stay closed, so each is set to nil once it has been handled.
	canceled := r.ctx.Done()
	var leaseLost <-chan struct{}
	if r.command.Lock.Lease != nil {
		leaseLost = r.command.Lock.Lease.Done()
	}

	// A signal ends the context, but the deadline still holds, so it needs a timer of its own.
	var overdue <-chan time.Time
	if deadline, ok := r.ctx.Deadline(); ok {
		overdue = time.After(time.Until(deadline.Add(grace)))
	}

	for {
		select {
		case m, keeperLives := <-r.keeper.messages:
			if !keeperLives {
				r.keeper.close()
				return errNoKeeper
			}
			isOver := r.onReport(m)
			if isOver {
				return nil
			}

		case <-canceled:
			canceled = nil
			r.onCancel(context.Cause(r.ctx))
		case <-overdue:
			r.onOverdue()
		case <-leaseLost:
			leaseLost = nil
			r.terminate(r.command.Lock.Lost(), orderStop, leaseGrace)
		case sig := <-r.signals:
			r.onSignal(sig.(syscall.Signal))

		case <-r.timers.passOn:
			r.passOnSignals()
		case <-r.timers.survived:
			r.onSurvived()
		case <-r.timers.notice:
			r.command.Notice(r.waitingText())
		case <-r.timers.kill:
			r.keeper.send(orderKill, 0)
		case <-r.timers.leave:
			if r.command.Lock.Outlived != nil {
				r.command.Lock.Outlived()
			}
			r.keeper.leave()
			return nil
		}
	}
}

// onReport handles a message from the keeper.
func (r *Run) onReport(m message) (isOver bool) {
	if m.kind == reportSignal {
		r.onKeeperSignal(syscall.Signal(m.value))
		return false
	}

	// Any other report says that the program has exited. After reportEnded, no process is left.
	r.hasExited = true
	r.status = syscall.WaitStatus(m.value)
	if m.kind == reportEnded {
		r.command.Pool.put(r.keeper)
		return true
	}
	return r.handleLeftovers()
}

// handleLeftovers decides about the processes that remain after the program has exited. The first
// rule that applies wins.
func (r *Run) handleLeftovers() (isOver bool) {
	lock := r.command.Lock
	wasStopped := r.stopCause != nil
	hasSucceeded := !wasStopped && r.status == 0

	switch {
	case lock.ProgramOnly && r.mustEndUnlockedLeftovers():
		// Processes under nohup are spared. The delay lets any signal in heldBack go first.
		r.terminateLeftovers(orderCleanUpAttached, 2*groupDelay)
		r.expectEnd(grace)

	case hasSucceeded && lock.Outlived != nil:
		// The caller wants to hear of leftovers, but not of a logger that is about to exit.
		r.spareLeftovers(settleTime)

	case hasSucceeded || lock.ProgramOnly:
		// The work is done or no lock covers the leftovers, so they live on.
		r.keeper.leave()
		return true

	case wasStopped:
		// The leftovers must not overlap with the next holder of the lock.
		r.terminateLeftovers(orderCleanUp, settleTime)
		r.expectEnd(r.command.Policy.grace())

	case r.command.WillRetry:
		// The leftovers must not overlap with the next try. They get one grace period before
		// SIGTERM, and another before SIGKILL.
		r.terminateLeftovers(orderCleanUp, grace)
		r.expectEnd(2 * grace)

	default:
		// The program has failed by itself, and is not run again.
		r.spareLeftovers(grace)
		r.expectEnd(neverKill)
	}
	return false
}

// mustEndUnlockedLeftovers reports whether the leftovers are stopped even if no lock covers them.
// After a timeout they are, as under timeout(1), because the caller may be waiting for the end of
// their output. They are also stopped if a signal other than SIGINT has ended a wrapper (see
// Command.IsWrapper), which passes no signal on to the user's command.
func (r *Run) mustEndUnlockedLeftovers() bool {
	_, isSignaled := errors.AsType[exit.SignalError](r.stopCause)
	return r.hasTimedOut || (r.command.IsWrapper && isSignaled)
}

// terminateLeftovers orders SIGTERM for the leftovers that outlive the program by delay.
func (r *Run) terminateLeftovers(order kind, delay time.Duration) {
	r.keeper.send(order, int(delay.Milliseconds()))
}

// spareLeftovers gives the leftovers up to maxWait to end by themselves. The run then ends without
// them.
func (r *Run) spareLeftovers(maxWait time.Duration) {
	r.keeper.send(orderWait, 0)
	r.sparesLeftovers = true
	r.timers.leave = time.After(maxWait)
}

// expectEnd notes that the processes should exit now, and schedules the notice and SIGKILL in case
// they do not. It never postpones a SIGKILL that is scheduled already.
func (r *Run) expectEnd(killDelay time.Duration) {
	killAt := time.Now().Add(killDelay)
	isEarliest := r.killAt.IsZero() || killAt.Before(r.killAt)
	if killDelay != neverKill && isEarliest {
		r.killAt = killAt
		r.timers.kill = time.After(killDelay)
	}

	if !r.isEnding && r.command.Notice != nil {
		r.timers.notice = time.After(proc.StatusDelay)
	}
	r.isEnding = true
}

// waitingText returns the notice about a run that is slow to end.
func (r *Run) waitingText() string {
	name := quote.Word(cmp.Or(r.command.Name, r.command.Words[0]))
	text := "waiting for the processes of " + name + " to end"
	if r.sparesLeftovers {
		text += fmt.Sprintf(", for at most %v", grace)
	} else if r.stopCause == nil {
		text += fmt.Sprintf("; they get SIGTERM after %v", grace)
	}
	return text
}
