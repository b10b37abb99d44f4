//go:build !linux

package child

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// Outside Linux, a keeper (the process that supervises a program) learns about the program's
// descendants from ps(1), which does not show their pipes. tree_linux.go has the Linux versions of
// these declarations.

// adoptsOrphans is false because a process whose parent exits becomes a child of init here. The
// keeper knows only the orphans that it has seen while their parents were alive.
const adoptsOrphans = false

// seesPipes is false because the pipes of a process are only guessed; see guessPlumbing.
const seesPipes = false

func becomeKeeper() {}

func programAttributes() *syscall.SysProcAttr { return nil }

// ownFile is the running executable, or nil if it cannot be opened. It is opened when the process
// starts, because an upgrade may remove or replace the file later.
var ownFile = func() *os.File {
	path, _ := os.Executable()
	f, _ := os.Open(path)
	return f
}()

// executable returns a path to the running executable, from which a keeper can be started. If an
// upgrade has replaced or removed the file, the path names a temporary copy of ownFile. isCopy is
// then true, and the caller must remove the copy.
func executable() (path string, isCopy bool, err error) {
	path, err = os.Executable()
	running, statErr := ownFile.Stat()
	installed, _ := os.Stat(path)
	if statErr != nil || os.SameFile(running, installed) {
		return path, false, err
	}

	// A child that is forked meanwhile would inherit the copy while it is open for writing, and a
	// file cannot be executed in that state.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	f, err := os.CreateTemp("", "keeper-")
	if err != nil {
		return "", false, err
	}
	_, err = io.Copy(f, io.NewSectionReader(ownFile, 0, running.Size()))
	if err := errors.Join(err, f.Chmod(0o700), f.Close()); err != nil {
		return "", false, errors.Join(err, os.Remove(f.Name()))
	}
	return f.Name(), true, nil
}

// loggers are programs through which scripts commonly send their messages.
var loggers = []string{"tee", "logger", "ts"}

// guessPlumbing returns imaginary pipes for the program with the given name. It assumes a single
// pipe to which all other programs write their messages, and from which the loggers and the
// filters, such as sed, read.
func guessPlumbing(name string) plumbing {
	const pipe = "log"
	if slices.Contains(loggers, name) || slices.Contains(filters, name) {
		return plumbing{stdin: pipe, reads: []string{pipe}}
	}
	return plumbing{stderr: pipe, writes: []string{pipe}}
}

// listProcesses returns the process table, without zombies.
func listProcesses() []process {
	var table []process
	for line := range strings.Lines(ps("-A", "-o", "pid=", "-o", "ppid=", "-o", "pgid=", "-o", "state=", "-o", "ucomm=")) {
		p, state := process{}, ""
		if _, err := fmt.Sscan(line, &p.pid, &p.parent, &p.group, &state, &p.name); err != nil || state[0] == 'Z' {
			continue
		}
		p.plumbing = guessPlumbing(p.name)
		var err error
		p.session, err = unix.Getsid(p.pid)
		// Getsid fails if the process has exited meanwhile, as ps itself has.
		if err == nil {
			table = append(table, p)
		}
	}
	return table
}
