package proc

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// Stdout returns stdout, or if that was closed, a file to which no write succeeds.
func Stdout() *os.File {
	how, _ := unix.FcntlInt(1, unix.F_GETFL, 0)
	if how&unix.O_ACCMODE != unix.O_RDWR || !isNull(os.Stdout) || !isClosedByParent() {
		return os.Stdout
	}
	fd, err := unix.Open(os.DevNull, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return os.Stdout
	}
	return os.NewFile(uintptr(fd), "stdout")
}

func isNull(f *os.File) bool {
	info, err := f.Stat()
	null, nullErr := os.Stat(os.DevNull)
	return err == nil && nullErr == nil && os.SameFile(info, null)
}

// Shells are the names of the common shells. For >&- they close the stdout of a program, and for > /dev/null they open it
// only for writing.
var Shells = []string{"sh", "ash", "bash", "busybox", "csh", "dash", "fish", "ksh", "ksh93", "mksh", "tcsh", "yash", "zsh"}

// isClosedByParent reports whether stdout was closed if it is /dev/null, open for reading and writing. That is what Go opens in
// place of a closed one. Python and Node open it for a program whose output nobody wants. What the parent has as its own
// stdout tells them apart. If that cannot be seen, stdout counts as what it is.
func isClosedByParent() bool {
	parent := fmt.Sprintf("/proc/%d/", os.Getppid())
	name, err := os.ReadFile(parent + "comm")
	if err != nil {
		return false
	}
	its, err := os.Readlink(parent + "fd/1")
	return errors.Is(err, fs.ErrNotExist) || (err == nil && its != os.DevNull && slices.Contains(Shells, strings.TrimSpace(string(name))))
}

// WithoutSIGPIPE returns a copy of stdout or stderr with another file descriptor. Go ends the process if a write to descriptor
// 1 or 2 fails because the pipe is closed, unless the process watches SIGPIPE. That would take a short command too long.
func WithoutSIGPIPE(f *os.File) *os.File {
	fd, err := unix.FcntlInt(f.Fd(), unix.F_DUPFD_CLOEXEC, 3)
	if err != nil {
		return f
	}
	return os.NewFile(uintptr(fd), f.Name())
}
