package exit

import "syscall"

// A SignalError is the cause of a context that a signal has ended. After Ctrl-C, the cause is
// context.Canceled instead.
type SignalError syscall.Signal

func (e SignalError) Error() string {
	if syscall.Signal(e) == syscall.SIGHUP {
		return "the terminal was closed"
	}
	return "terminated"
}
