//go:build !linux

package proc

// awaitHandlers reports that it cannot wait for the signal handlers of other threads. Only Linux has syscall.AllThreadsSyscall.
func awaitHandlers() bool { return false }
