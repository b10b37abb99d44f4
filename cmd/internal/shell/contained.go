package shell

import (
	"io"
	"os"
	"sync"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"kvsh/cmd/internal/cmdline"
	"kvsh/cmd/internal/session"
	"kvsh/repl/words"
)

// After a conflict, --atomic runs its scripts again only if they are self-contained: their text can
// be read a second time, and each line depends only on its words, the database and regular files,
// and has no effect besides its writes and its output. cmdline.IsSelfContained decides that for one
// line. This file checks whole scripts before they run, including the files that they .read.

// loadStdinFile reads a script on stdin into memory, so that it can run more than once, and
// replaces its element of scripts. It does nothing if more text may still arrive; see isComplete.
func loadStdinFile(s *session.Session, scripts []session.Script) error {
	for i, sc := range scripts {
		if !sc.File || sc.Name != "-" || s.StdinFile == nil {
			continue
		}
		if !isComplete(s.StdinFile) {
			continue
		}
		text, err := io.ReadAll(s.In)
		if err != nil {
			return err
		}
		scripts[i] = session.Script{Name: "stdin", Text: string(text)}
	}
	return nil
}

// isComplete reports whether f is a regular file, or a pipe whose writers have all closed it, which is how bash passes a short
// here-document. Either way, the text cannot depend on the output of the script.
func isComplete(f *os.File) bool {
	info, err := f.Stat()
	if err != nil || info.Mode()&os.ModeNamedPipe == 0 {
		return err == nil && info.Mode().IsRegular()
	}

	pipe := []unix.PollFd{{Fd: int32(f.Fd()), Events: unix.POLLIN}}
	_, err = unix.Poll(pipe, 0) // A timeout of 0 does not wait.
	return err == nil && pipe[0].Revents&unix.POLLHUP != 0
}

// mayRunAgain reports whether the scripts are self-contained, and can meet a conflict because they write.
func (r *Runner) mayRunAgain(s *session.Session, scripts []session.Script) bool {
	check := containmentCheck{s: s, allCommands: sync.OnceValue(func() *cobra.Command { return r.Tree(s, nil) })}
	for _, sc := range scripts {
		if !check.script(sc, 0) {
			return false
		}
	}
	return check.writes
}

// A containmentCheck reads scripts without running them.
type containmentCheck struct {
	s           *session.Session
	allCommands func() *cobra.Command
	writes      bool // one of the lines so far can write
}

// script reports whether all lines of a script are self-contained. depth is the nesting of .read.
// It returns false for a script that cannot be read or has a syntax error.
func (c *containmentCheck) script(sc session.Script, depth int) bool {
	if depth > maxReadDepth || (sc.File && !cmdline.CanReadAgain(sc.Name)) {
		return false
	}
	name, in, err := openScript(c.s.Running, c.s, sc)
	if err != nil {
		return false
	}
	defer in.Close()

	var line []string
	for text := words.NewScript(name, in); ; {
		command, err := text.Next()
		if err != nil {
			return err == io.EOF
		}
		line = command.Texts(line[:0])
		if !c.line(line, depth) {
			return false
		}
	}
}

// line reports whether one command is self-contained, and updates c.writes.
func (c *containmentCheck) line(line []string, depth int) bool {
	if IsDotCommand(line) {
		d := findDotCommand(line[0])
		if d != nil && d.run == nil && len(line) == 2 { // The line is .read FILE.
			return c.script(session.Script{Name: line[1], File: true}, depth+1)
		}
		return d != nil && d.selfContained
	}
	contained, writes := cmdline.IsSelfContained(line, c.allCommands)
	c.writes = c.writes || writes
	return contained
}
