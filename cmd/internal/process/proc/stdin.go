package proc

import (
	"context"
	"io"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// A program before a pipe may need a while for its first output. But a caller may also leave stdin
// open and never write to it, as sshd and Node.js do, so the wait for that output must end.
const (
	inputPoll       = 100 * time.Millisecond
	maxWaitForInput = 10 * time.Second
)

// HasOwnInput reports whether stdin is a pipe or a file with data that is meant for this process, as
// in "date | kvsh". Data that the process shares with its parent does not count, because it may
// belong to a loop such as "while read". The result is also false if the parent's stdin cannot be
// examined, as on any system but Linux. HasOwnInput reads nothing.
//
// It waits for data for inputPoll. If isPatient is set and the writer of the pipe is not the parent
// itself, it waits for up to maxWaitForInput, and then assumes that the writer is only slow.
func HasOwnInput(ctx context.Context, stdin *os.File, isPatient bool) bool {
	own, err := stdin.Stat()
	if err != nil || (!own.Mode().IsRegular() && own.Mode()&fs.ModeNamedPipe == 0) {
		return false
	}
	parentFiles := "/proc/" + strconv.Itoa(os.Getppid()) + "/fd/"
	inherited, err := os.Stat(parentFiles + "0")
	if err != nil || os.SameFile(own, inherited) {
		return false
	}

	if own.Mode().IsRegular() {
		offset, err := stdin.Seek(0, io.SeekCurrent)
		return err == nil && offset < own.Size()
	}

	for deadline := time.Now().Add(maxWaitForInput); time.Now().Before(deadline); {
		pipe := []unix.PollFd{{Fd: int32(stdin.Fd()), Events: unix.POLLIN}}
		ready, err := unix.Poll(pipe, int(inputPoll.Milliseconds()))
		if err == unix.EINTR {
			continue
		}
		// An empty pipe without a writer is ready too, but has only POLLHUP.
		if err != nil || ready > 0 || !isPatient || ctx.Err() != nil || hasOpen(parentFiles, own) {
			return pipe[0].Revents&unix.POLLIN != 0
		}
	}
	return true
}

// hasOpen reports whether a process has a file open. dir is its fd directory in /proc, with a final
// slash.
func hasOpen(dir string, file fs.FileInfo) bool {
	descriptors, _ := os.ReadDir(dir)
	return slices.ContainsFunc(descriptors, func(d fs.DirEntry) bool {
		info, err := os.Stat(dir + d.Name())
		return err == nil && os.SameFile(info, file)
	})
}
