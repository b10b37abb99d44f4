package proc

import (
	"context"
	"io"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// HasNoReader reports whether w is a pipe whose other end is closed.
func HasNoReader(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	fds := []unix.PollFd{{Fd: int32(f.Fd()), Events: unix.POLLOUT}}
	_, err := unix.Poll(fds, 0)
	return err == nil && fds[0].Revents&(unix.POLLERR|unix.POLLHUP) != 0
}

// UntilPipeCloses runs follow, which writes to w only now and then. If w loses its reader, it
// cancels follow within a second, and returns EPIPE. As with tail -f, the pipeline then ends
// without waiting for the next write.
func UntilPipeCloses(ctx context.Context, w io.Writer, follow func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		for Pause(ctx, time.Second) == nil {
			if HasNoReader(w) {
				cancel(syscall.EPIPE)
			}
		}
	}()

	err := follow(ctx)
	if err != nil && context.Cause(ctx) == syscall.EPIPE {
		return syscall.EPIPE
	}
	return err
}
