package proc

import (
	"context"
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

// HasOwnInput reports whether stdin has data that is meant for this process, as in "date | kvsh".
// Data that the process shares with its parent does not count, because it may belong to a loop such
// as "while read". The result is also false if the parent's stdin cannot be examined. HasOwnInput
// reads nothing.
//
// It waits for data for inputPoll. If isPatient is set and the writer of the pipe is not the parent
// itself, it waits for up to maxWaitForInput, and then assumes that the writer is only slow.
func HasOwnInput(ctx context.Context, stdin *os.File, isPatient bool) bool {
	own, err := stdin.Stat()
	if err != nil || own.Mode()&fs.ModeDevice != 0 { // Terminals and /dev/null are devices.
		return false
	}
	parentFiles := "/proc/" + strconv.Itoa(os.Getppid()) + "/fd/"
	inherited, err := os.Stat(parentFiles + "0")
	if err != nil || os.SameFile(own, inherited) {
		return false
	}

	fd := int(stdin.Fd())
	mayWait := isPatient && own.Mode()&fs.ModeNamedPipe != 0
	for deadline := time.Now().Add(maxWaitForInput); ctx.Err() == nil; {
		ready, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, int(inputPoll.Milliseconds()))
		if err == unix.EINTR {
			continue
		}
		if err != nil || ready > 0 || !mayWait || hasOpen(parentFiles, own) {
			break
		}
		if time.Now().After(deadline) {
			return true
		}
	}

	// The end of the input also counts as ready, so ask how many bytes there are.
	size, err := unix.IoctlGetUint32(fd, unix.TIOCINQ)
	return err == nil && size > 0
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
