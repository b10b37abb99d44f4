package proc

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"

	"kvsh/cmd/internal/message/exit"

	"golang.org/x/sys/unix"
)

// A signal ends kvsh in two steps. It first cancels the context of the process, with CauseOf as the
// cause. Once the command has cleaned up, DieOf ends the process by the same signal.

// CauseOf returns the cause with which sig ends a context.
func CauseOf(sig syscall.Signal) error {
	if sig == syscall.SIGINT {
		return context.Canceled
	}
	return exit.SignalError(sig)
}

// DieOf ends the process by a signal. The shell that runs it then knows that a signal has ended the
// command, and after Ctrl-C ends its script too. DieOf returns if the signal cannot end the
// process.
func DieOf(sig syscall.Signal) {
	// The kernel drops a signal to process 1 unless it has a handler, and kvsh may be process 1 in
	// a container.
	if os.Getpid() == 1 {
		return
	}

	// After SIGQUIT, Go would print its stacks and exit with 2. Exit with the status that a shell
	// reports for the signal instead.
	if sig == syscall.SIGQUIT {
		syscall.Exit(128 + int(sig))
	}

	signal.Reset(sig)
	if sig == syscall.SIGPIPE {
		dieOfBrokenPipe()
		return
	}
	err := unix.Kill(os.Getpid(), sig)
	if err == nil && !signal.Ignored(sig) {
		// Another thread may take the signal, so give it time.
		time.Sleep(time.Second)
	}
}

// dieOfBrokenPipe replaces stdout with a pipe that has no reader, and writes to it. Go ignores a
// SIGPIPE that has any other cause.
func dieOfBrokenPipe() {
	reader, writer, err := os.Pipe()
	if err != nil || reader.Close() != nil {
		return
	}
	if unix.Dup2(int(writer.Fd()), syscall.Stdout) == nil {
		_, _ = os.Stdout.Write([]byte{0})
	}
}
