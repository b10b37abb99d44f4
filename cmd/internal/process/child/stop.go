package child

import (
	"cmp"
	"context"
	"errors"
	"syscall"
	"time"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/process/proc"
)

// This file stops a run, which is a program and its descendants. The methods are called from the
// event loop in Run.supervise. They send no signal to the run themselves, but give orders to the
// keeper, the process that supervises the program. There are two ways to stop:
//
//	interrupt  passes on a signal that kvsh has received, after groupDelay
//	terminate  orders SIGTERM at once, for any other reason, such as a deadline or a lost lease
//
// Policy says when SIGKILL follows. The Ctrl-C that stops a run can be seen three times, in any
// order: it ends the context (onCancel), it arrives on r.signals (onSignal), and the keeper, which
// is in the same process group, reports it (onKeeperSignal). Only onCancel calls interrupt for it.

// onCancel stops the run because its context has ended.
func (r *Run) onCancel(cause error) {
	sig, isSignal := errors.AsType[exit.SignalError](cause)
	switch {
	case isSignal:
		r.interrupt(cause, syscall.Signal(sig))
	case errors.Is(cause, context.Canceled):
		// This is the cause after Ctrl-C; see proc.CauseOf.
		r.interrupt(cause, syscall.SIGINT)
	case errors.Is(cause, context.DeadlineExceeded):
		r.hasTimedOut = true
		r.terminate(cause, orderTimeOut, grace)
	default:
		r.terminate(cause, orderStop, grace)
	}
}

// onOverdue is called one grace period after the deadline. If a signal has ended the context before
// the deadline could, onOverdue times the run out.
func (r *Run) onOverdue() {
	if !r.hasTimedOut {
		r.isOverdue = true
		r.onCancel(context.DeadlineExceeded)
	}
}

// onSignal handles a signal that kvsh has received.
func (r *Run) onSignal(sig syscall.Signal) {
	switch r.command.Policy.reactionTo(sig) {
	case forward:
		// The signal is not meant for a sh or ssh that kvsh has added, and would only kill it.
		if !r.command.IsWrapper && !r.command.IsImplied {
			r.keeper.send(orderForward, int(sig))
		}
	case mayStop:
		r.interrupt(cmp.Or(r.stopCause, proc.CauseOf(sig)), sig)
	case stop:
		r.onStopSignal(sig)
	}
}

// onStopSignal handles a signal that stops the run. Repeated signals escalate as Policy describes.
func (r *Run) onStopSignal(sig syscall.Signal) {
	isFirst := len(r.received) == 0
	previous, isRepeated := r.received[sig]
	if isRepeated && time.Since(previous) < repeatDelay {
		// This is the same signal again, sent to both kvsh and its process group.
		return
	}
	r.received[sig] = time.Now()
	if isFirst {
		// The first signal also ends the context, so onCancel acts on it.
		return
	}

	escalates := isRepeated && r.killsIfRepeated(sig)
	switch {
	case !escalates:
		r.interrupt(proc.CauseOf(sig), sig)
	case !r.isKilled:
		r.isKilled = true
		r.keeper.send(orderKill, 0)
	default:
		// Some process cannot be killed, for example because sudo has started it.
		proc.DieOf(sig)
	}
}

// killsIfRepeated reports whether a second sig orders SIGKILL, which it does if sig can only mean
// stop. A server may take SIGHUP as a request to reload, and an interactive program has its own use
// for Ctrl-C.
func (r *Run) killsIfRepeated(sig syscall.Signal) bool {
	if sig == syscall.SIGINT {
		return r.command.Policy == Job || r.hasExited
	}
	return sig == syscall.SIGTERM
}

// onKeeperSignal handles a signal that the keeper has received. Usually kvsh has received it too,
// with the whole process group. But only the keeper can tell whether it came before the program
// exited.
func (r *Run) onKeeperSignal(sig syscall.Signal) {
	switch r.command.Policy.reactionTo(sig) {
	case mayStop:
		r.stopCause = cmp.Or(r.stopCause, proc.CauseOf(sig))
		r.timers.survived = time.After(grace)
	case stop:
		r.stopCause = cmp.Or(r.stopCause, proc.CauseOf(sig))
		r.raise(sig)
	}
}

// raise lets sig stop kvsh itself, as if kvsh had received it; see proc.SignalWatcher.Raise.
func (r *Run) raise(sig syscall.Signal) {
	if r.terminal.Signals != nil {
		r.terminal.Signals.Raise(sig)
	}
}

// interrupt stops the run because kvsh has received sig.
func (r *Run) interrupt(cause error, sig syscall.Signal) {
	if r.sparesLeftovers {
		r.cutWaitShort()
		return
	}

	r.markStopped(cause)
	r.heldBack = append(r.heldBack, sig)
	r.timers.passOn = time.After(groupDelay)

	policy := r.command.Policy
	switch {
	case sig == syscall.SIGHUP && policy == Patient, policy.reactionTo(sig) == mayStop:
		// The program may reload or print its threads, and go on.
		r.timers.survived = time.After(grace)
	case sig != syscall.SIGINT || policy == Job:
		r.expectEnd(policy.grace())
	case !r.terminal.InTerminal:
		// Without a terminal, the program is expected to exit after SIGINT, but is not killed. On a
		// terminal, it may have its own use for Ctrl-C.
		r.expectEnd(neverKill)
	}
}

// passOnSignals sends the program the signals that interrupt has held back.
func (r *Run) passOnSignals() {
	for _, sig := range r.heldBack {
		r.keeper.send(orderStop, int(sig))
	}
	r.heldBack = nil
}

// onSurvived is called if the run is still going one grace period after a SIGHUP or SIGQUIT that
// the policy allows the program to survive. The run then no longer counts as stopped, unless it is
// expected to end for another reason.
func (r *Run) onSurvived() {
	isSurvivable := r.isStoppedBy(syscall.SIGHUP) || r.isStoppedBy(syscall.SIGQUIT)
	if isSurvivable && !r.isEnding {
		r.stopCause = nil
	}
}

func (r *Run) isStoppedBy(sig syscall.Signal) bool { return r.stopCause == proc.CauseOf(sig) }

// terminate stops the run for a reason other than a signal. The order says which processes get
// SIGTERM.
func (r *Run) terminate(cause error, order kind, killDelay time.Duration) {
	if r.sparesLeftovers {
		r.cutWaitShort()
		return
	}

	r.markStopped(cause)
	r.keeper.send(order, int(syscall.SIGTERM))
	r.expectEnd(killDelay)
}

// markStopped records why the run is stopped. If the program has exited already, the stop applies
// to its leftovers.
func (r *Run) markStopped(cause error) {
	r.stopCause = cause
	if r.hasExited {
		r.terminateLeftovers(orderCleanUp, settleTime)
	}
}

// cutWaitShort takes the place of a stop if the program has ended by itself, and its leftovers (the
// processes that outlive it) may live on. The run stops waiting for them. Under the policy Job it
// keeps waiting, because the job may be run again.
func (r *Run) cutWaitShort() {
	if r.command.Policy != Job {
		r.timers.leave = time.After(0)
	}
}
