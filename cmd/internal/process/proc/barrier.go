package proc

import "syscall"

// A signal reaches its Go channel some time after it was sent, so an empty channel does not prove
// that no signal was sent. To find out, a process sends itself one more signal, the barrier, and
// waits for it. Earlier signals with lower numbers normally arrive ahead of the barrier, and
// FlushSignals deals with the exception.

// BarrierSignal is a signal that nobody else sends. The kernel and Go both deliver pending signals
// in the order of their numbers, and BarrierSignal has a higher number than the signals that end
// the process.
const BarrierSignal = syscall.SIGVTALRM

// FlushSignals waits until the signals that were sent to the process before the call have reached
// their channels. passBarrier must send BarrierSignal to the process and wait for it.
//
// When the first barrier arrives, threads have taken all earlier signals from the kernel. But a
// thread may have been preempted before its handler passed the signal on, so FlushSignals waits for
// the handlers and then passes a second barrier. It returns false if this build cannot wait for
// them, in which case a signal can still be late.
func FlushSignals(passBarrier func()) (isComplete bool) {
	passBarrier()
	if !awaitHandlers() {
		return false
	}
	passBarrier()
	return true
}
