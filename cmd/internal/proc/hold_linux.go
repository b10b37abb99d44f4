package proc

import (
	"os/signal"
	"reflect"
	"syscall"
	"unsafe"
)

// A signalAction is struct sigaction of the kernel, on amd64 and arm64.
type signalAction struct {
	handler, flags, restorer uintptr
	mask                     uint64
}

// resetHandler is SA_RESETHAND: the first signal sets the handler back to the default one, which is 0.
const resetHandler = 0x80000000

// noHandler returns at once. The kernel calls it on the stack that Go has for signals.
//
//go:nosplit
//go:noinline
//go:norace
func noHandler() {}

// noteSignals keeps the first of each of these signals from ending the process. noted returns one
// that has arrived, or 0. Package os/signal would start two threads for this, which takes a tenth of the time of a short
// command.
func noteSignals(signals []syscall.Signal) (noted func() syscall.Signal) {
	before := make([]signalAction, len(signals))
	for i, sig := range signals {
		if signal.Ignored(sig) {
			continue
		}
		changeAction(sig, nil, &before[i])
		action := before[i]
		action.handler, action.flags = reflect.ValueOf(noHandler).Pointer(), action.flags|resetHandler
		changeAction(sig, &action, nil)
	}
	return func() (came syscall.Signal) {
		for i, sig := range signals {
			if before[i].handler == 0 {
				continue
			}
			var now signalAction
			if changeAction(sig, nil, &now); now.handler == 0 {
				came = sig
			}
		}
		return came
	}
}

// unnote lets a signal end the process again.
func unnote(sig syscall.Signal) {
	if !signal.Ignored(sig) {
		changeAction(sig, new(signalAction), nil)
	}
}

// changeAction sets the action of a signal, unless action is nil, and stores the previous one in old, unless old is
// nil. It cannot fail for the signals in endingSignals.
func changeAction(sig syscall.Signal, action, old *signalAction) {
	_, _, _ = syscall.RawSyscall6(syscall.SYS_RT_SIGACTION, uintptr(sig), uintptr(unsafe.Pointer(action)), uintptr(unsafe.Pointer(old)),
		unsafe.Sizeof(old.mask), 0, 0)
}
