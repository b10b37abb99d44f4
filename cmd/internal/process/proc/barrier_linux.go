package proc

import "syscall"

// awaitHandlers waits for the signal handlers that other threads have entered, and reports whether
// it could. In a build with cgo it cannot, because AllThreadsSyscall is not supported there.
//
// AllThreadsSyscall makes each other thread run a system call inside a signal handler. Go's
// handlers do not interrupt each other, so a thread must finish its current handler first. Any
// system call would do.
func awaitHandlers() bool {
	_, _, errno := syscall.AllThreadsSyscall(syscall.SYS_GETPID, 0, 0, 0)
	return errno == 0
}
