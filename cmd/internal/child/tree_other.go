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

// adoptsOrphans is false because orphans become children of init here. The keeper knows only those that it has seen while
// their parents were alive.
const adoptsOrphans = false

const seesPipes = false

func becomeKeeper() {}

func programAttributes() *syscall.SysProcAttr { return nil }

// ownFile is the running executable, or nil. It is opened at the start, because an upgrade may remove or replace it.
var ownFile = func() *os.File {
	path, _ := os.Executable()
	f, _ := os.Open(path)
	return f
}()

// executable returns a path to the running executable. After an upgrade, that is a temporary copy, which the caller removes.
func executable() (path string, isCopy bool, err error) {
	path, err = os.Executable()
	running, statErr := ownFile.Stat()
	installed, _ := os.Stat(path)
	if statErr != nil || os.SameFile(running, installed) {
		return path, false, err
	}
	syscall.ForkLock.RLock() // a file cannot be executed while another child has it open for writing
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

// guessPlumbing assumes that loggers and filters read the messages of all other programs, because ps does not show pipes.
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
		if err == nil { // otherwise it has exited, as ps itself has
			table = append(table, p)
		}
	}
	return table
}
