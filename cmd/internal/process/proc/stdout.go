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

// Stdout returns os.Stdout. But if it can tell that the process was started with its stdout closed,
// as by >&-, it returns a file to which every write fails, so that the output is not lost silently.
//
// That case is hard to recognize, because the Go runtime replaces a closed stdout with /dev/null,
// open for reading and writing. Python and Node open /dev/null in the same way for a program whose
// output is not wanted. isClosedByParent tries to tell the two apart.
func Stdout() *os.File {
	how, _ := unix.FcntlInt(1, unix.F_GETFL, 0)
	if how&unix.O_ACCMODE != unix.O_RDWR || !isNull(os.Stdout) || !isClosedByParent() {
		return os.Stdout
	}

	// A write to a read-only descriptor fails with EBADF, just like a write to a closed one.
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

// Shells are the names of the common shells. For >&- they close the stdout of a program. For
// >/dev/null they open that file only for writing.
var Shells = []string{"sh", "ash", "bash", "busybox", "csh", "dash", "fish", "ksh", "ksh93", "mksh", "tcsh", "yash", "zsh"}

// isClosedByParent is called if stdout is /dev/null, open for reading and writing. It reports
// whether the parent process has closed stdout, rather than passed that file on purpose:
//
//	the parent                                      result
//	has no stdout itself                            true
//	is a shell, and its stdout is not /dev/null     true: >&- is the likely cause
//	is a shell, and its stdout is /dev/null         false: the file may be inherited
//	is another program, or is not visible in /proc  false
func isClosedByParent() bool {
	parent := fmt.Sprintf("/proc/%d/", os.Getppid())
	name, err := os.ReadFile(parent + "comm")
	if err != nil {
		return false
	}
	its, err := os.Readlink(parent + "fd/1")
	return errors.Is(err, fs.ErrNotExist) || (err == nil && its != os.DevNull && slices.Contains(Shells, strings.TrimSpace(string(name))))
}

// WithoutSIGPIPE returns a duplicate of stdout or stderr whose descriptor is 3 or higher, or f
// itself if that fails. A write to a closed pipe through the duplicate returns EPIPE. On descriptor
// 1 or 2, Go would end the process instead, unless the process watches SIGPIPE, and setting that up
// takes too long for a short command.
func WithoutSIGPIPE(f *os.File) *os.File {
	fd, err := unix.FcntlInt(f.Fd(), unix.F_DUPFD_CLOEXEC, 3)
	if err != nil {
		return f
	}
	return os.NewFile(uintptr(fd), f.Name())
}
