package proc

import (
	"context"
	"os"
	"os/signal"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// This file lets a command stop cleanly. The first of the endingSignals cancels the context of the
// process, and a second one ends the process at once, by DieOf.
//
// A signal takes a moment to have that effect, because it passes through two queues:
//
//	sender --> kernel and Go runtime --> channel w.signals --> handler goroutine --> Cancel
//
// Drain waits until the channel is empty and the handler is idle. CatchUp first waits for the
// kernel and the runtime too. For that it sends BarrierSignal to the process, which arrives after
// all signals that were pending; see FlushSignals.

// endingSignals are the signals that end the process.
var endingSignals = []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT}

// These counters tell the watcher about running child processes that a signal may be meant for.
var (
	// ForegroundChildren is the number of running pagers. Ctrl-C reaches them too, and they may
	// handle it and go on. So a second Ctrl-C does not end kvsh while one of them runs.
	ForegroundChildren atomic.Int32

	// SupervisedChildren is the number of programs that package child is running. That package
	// handles a second signal, so the signal does not end kvsh.
	SupervisedChildren atomic.Int32

	// QuitReceivers is the number of supervised programs that may handle SIGQUIT and go on. While
	// one of them runs, package child decides whether that signal ends kvsh.
	QuitReceivers atomic.Int32
)

// A SignalWatcher cancels the context of the process when a signal arrives. It is active from Watch
// to End. Before that, a signal ends the process at once, as it ends any program. Its methods may
// be called concurrently.
type SignalWatcher struct {
	// Cancel cancels the context of the process.
	Cancel context.CancelCauseFunc

	// inShell is set by KeepInterrupts.
	inShell atomic.Bool

	// mu serializes the methods that use the channels below. The handler goroutine never takes it,
	// so a method may wait for the handler while it holds mu.
	mu sync.Mutex

	// signals queues the endingSignals for the handler. Watch creates it, and End closes it.
	signals chan os.Signal

	// handlerIdle is unbuffered, and the handler offers to send on it whenever it is not handling a
	// signal. It is closed when the handler returns, so a receiver never blocks for good.
	handlerIdle chan struct{}

	// handlerDone is closed when the handler returns.
	handlerDone chan struct{}

	// barrier receives BarrierSignal. The first call of CatchUp creates it.
	barrier chan os.Signal
}

// Watch makes the next signal cancel the context of the process. A second call does nothing.
func (w *SignalWatcher) Watch() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.hasStarted() {
		return
	}

	w.signals = make(chan os.Signal, len(endingSignals))
	w.handlerDone = make(chan struct{})
	w.handlerIdle = make(chan struct{})
	notifyOfEndingSignals(w.signals)

	// A library may write to stdout directly, instead of to the copy that WithoutSIGPIPE makes. If
	// the pipe is closed, that must not end the process either.
	signal.Notify(signalSink(), syscall.SIGPIPE)

	go w.runHandler(w.signals)
}

// hasStarted reports whether Watch has run. The caller holds mu.
func (w *SignalWatcher) hasStarted() bool { return w.signals != nil }

// WatchLate calls Watch in the background, because Watch starts threads, which would slow down a
// command that writes one key. Until Watch has run, a signal simply ends the process. So the
// command must call Hold before it commits.
func (w *SignalWatcher) WatchLate() { go w.Watch() }

// Hold keeps the first signal from ending the process, so that a commit can finish. It returns once
// the watcher is active, whether or not the goroutine of WatchLate has run yet.
func (w *SignalWatcher) Hold() { w.Watch() }

// KeepInterrupts is called when the interactive shell begins. From then on, the watcher leaves
// Ctrl-C to the shell, which cancels only the command that is running.
func (w *SignalWatcher) KeepInterrupts() { w.inShell.Store(true) }

// Raise has the effect of a first signal, at once. It is for a signal that a child process has seen
// before kvsh has. In the shell, it does nothing for Ctrl-C and Ctrl-\, which are meant for that
// process.
func (w *SignalWatcher) Raise(sig syscall.Signal) {
	isFromKeyboard := sig == syscall.SIGINT || sig == syscall.SIGQUIT
	if isFromKeyboard && w.inShell.Load() {
		return
	}
	w.Cancel(CauseOf(sig))
}

// CatchUp waits until the signals that were sent to the process before the call have taken effect.
func (w *SignalWatcher) CatchUp() {
	w.Watch()
	w.mu.Lock()
	defer w.mu.Unlock()

	if w.barrier == nil {
		w.barrier = make(chan os.Signal, 1)
		signal.Notify(w.barrier, BarrierSignal)
	}
	FlushSignals(w.passBarrier)
	w.awaitIdleHandler()
}

// passBarrier sends BarrierSignal to the process, and waits until it arrives.
func (w *SignalWatcher) passBarrier() {
	if err := unix.Kill(os.Getpid(), BarrierSignal); err == nil {
		<-w.barrier
	}
}

// Drain waits until the watcher has handled the signals that have reached it. Unlike CatchUp, it
// does not wait for signals that are still on their way.
func (w *SignalWatcher) Drain() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.hasStarted() {
		w.awaitIdleHandler()
	}
}

// awaitIdleHandler waits until the handler has dealt with all queued signals. The caller holds mu.
func (w *SignalWatcher) awaitIdleHandler() {
	for len(w.signals) > 0 {
		<-w.handlerIdle
	}
	// The handler may still be busy with the last signal that it has taken from the queue.
	<-w.handlerIdle
}

// exitGrace is how long signals have no effect after End. It is limited because the process may be
// blocked in a write to stderr, and a signal must then be able to end it.
const exitGrace = time.Second

// End is called once, when the command has finished. If a signal has arrived, the context is
// canceled by the time End returns. Later signals are discarded for exitGrace, because the process
// is about to exit, and its exit status must say what the command did.
func (w *SignalWatcher) End() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.hasStarted() {
		return
	}

	// The sink must be in place before Stop, or a signal in between would end the process.
	notifyOfEndingSignals(signalSink())
	time.AfterFunc(exitGrace, func() { signal.Reset() })

	// After Stop, the runtime no longer sends on the channel, so it is safe to close. The handler
	// deals with the signals that are still queued, and returns.
	signal.Stop(w.signals)
	close(w.signals)
	<-w.handlerDone
}

// runHandler is the handler goroutine. It runs until signals is closed.
func (w *SignalWatcher) runHandler(signals <-chan os.Signal) {
	defer close(w.handlerDone)
	defer close(w.handlerIdle)

	hasCanceled := false
	for {
		select {
		case w.handlerIdle <- struct{}{}:
			// A caller of awaitIdleHandler has learned that no signal is being handled.

		case received, isOpen := <-signals:
			if !isOpen {
				return
			}
			sig := received.(syscall.Signal)
			if w.isHandledElsewhere(sig) {
				continue
			}
			if !hasCanceled {
				w.Cancel(CauseOf(sig))
				hasCanceled = true
			} else if !isRepeatLeftToChild(sig) {
				DieOf(sig)
			}
		}
	}
}

// isHandledElsewhere reports whether the shell or package child decides what a signal does. Such a
// signal counts as neither the first nor the second.
func (w *SignalWatcher) isHandledElsewhere(sig syscall.Signal) bool {
	switch sig {
	case syscall.SIGINT:
		return w.inShell.Load()
	case syscall.SIGQUIT:
		return QuitReceivers.Load() > 0
	}
	return false
}

// isRepeatLeftToChild reports whether a running child keeps a second signal from ending kvsh.
func isRepeatLeftToChild(sig syscall.Signal) bool {
	isForPager := sig == syscall.SIGINT && ForegroundChildren.Load() > 0
	return isForPager || SupervisedChildren.Load() > 0
}

// notifyOfEndingSignals relays the endingSignals to c. It leaves out SIGHUP and SIGINT if the
// process was started to ignore them, as by nohup or by & in a script. A script's & ignores SIGQUIT
// too, but the Go runtime keeps an inherited setting only for SIGHUP and SIGINT, so SIGQUIT is
// still relayed.
func notifyOfEndingSignals(c chan<- os.Signal) {
	for _, sig := range endingSignals {
		if !signal.Ignored(sig) {
			signal.Notify(c, sig)
		}
	}
}

// signalSink returns a channel that nobody reads. A signal that is relayed to it does not end the
// process. Unlike signal.Ignore, this does not make child processes ignore the signal too.
func signalSink() chan os.Signal { return make(chan os.Signal, 1) }
