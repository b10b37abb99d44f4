package proc

import (
	"io"
	"io/fs"
	"os"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// inputWait is how long HasOwnInput waits for the program before a pipe. A caller may also leave
// stdin open and never write to it, as sshd and Node.js do, so the wait must be short.
const inputWait = 100 * time.Millisecond

// HasOwnInput reports whether stdin is a pipe or a file with data that is meant for this process, as
// in "date | kvsh". Data that the process shares with its parent does not count, because it may
// belong to a loop such as "while read". The result is also false if the parent's stdin cannot be
// examined, as on any system but Linux. HasOwnInput reads nothing.
func HasOwnInput(stdin *os.File) bool {
	own, err := stdin.Stat()
	if err != nil || (!own.Mode().IsRegular() && own.Mode()&fs.ModeNamedPipe == 0) {
		return false
	}
	inherited, err := os.Stat("/proc/" + strconv.Itoa(os.Getppid()) + "/fd/0")
	if err != nil || os.SameFile(own, inherited) {
		return false
	}

	if own.Mode().IsRegular() {
		offset, err := stdin.Seek(0, io.SeekCurrent)
		return err == nil && offset < own.Size()
	}

	for {
		pipe := []unix.PollFd{{Fd: int32(stdin.Fd()), Events: unix.POLLIN}}
		if _, err := unix.Poll(pipe, int(inputWait.Milliseconds())); err != unix.EINTR {
			// An empty pipe without a writer is ready too, but has only POLLHUP.
			return pipe[0].Revents&unix.POLLIN != 0
		}
	}
}
