//go:build darwin || dragonfly || freebsd || netbsd || openbsd

package screentest

import "golang.org/x/sys/unix"

// getMode and setMode are the ioctl requests that read and set a terminal's attributes (termios).
const getMode, setMode = unix.TIOCGETA, unix.TIOCSETA
