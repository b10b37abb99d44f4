package shell

import (
	"errors"
	"io"
	"os"
	"sync"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"kvsh/cmd/internal/cmdline"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/cmd/internal/session"
	"kvsh/format/words"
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
		scripts[i] = session.Script{Name: "stdin", Text: string(text), IsFromStdin: true}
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

// A containment says how far the scripts of --atomic are independent of the world around them.
type containment uint8

const (
	// notContained scripts may wait for a reaction to their output, or rely on its being printed
	// before the commit. Scripts that only read count as such too, because they have nothing to
	// roll back.
	notContained containment = iota

	// containedButForPrograms is like selfContained, except that a write runs a program, as edit
	// does. The output can be held, but the program must not run twice.
	containedButForPrograms

	selfContained
)

// containmentOf reads the scripts to find their containment.
func (r *Runner) containmentOf(s *session.Session, scripts []session.Script) containment {
	check := containmentCheck{s: s, allCommands: sync.OnceValue(func() *cobra.Command { return r.Tree(s, nil) })}
	for _, sc := range scripts {
		if !check.script(sc, 0) {
			return notContained
		}
	}

	switch {
	case check.runsPrograms:
		return containedButForPrograms
	case check.writes:
		return selfContained
	}
	return notContained
}

// A containmentCheck reads scripts without running them. A line that can only fail, because of its
// syntax or an unknown command, has no effect, and so counts as self-contained.
type containmentCheck struct {
	s            *session.Session
	allCommands  func() *cobra.Command
	writes       bool // one of the lines so far can write
	runsPrograms bool // one of them writes with the help of a program
}

// script reports whether all lines of a script are self-contained, apart from programs. depth is
// the nesting of .read. It returns false for a script that cannot be read.
func (c *containmentCheck) script(sc session.Script, depth int) bool {
	if depth > maxReadDepth || (sc.File && !terminal.CanReadAgain(sc.Name)) {
		return false
	}
	name, in, err := openScript(c.s.Running, c.s, sc)
	if err != nil {
		return false
	}
	defer in.Close()

	var line []string
	for text := parseScript(c.s, sc, name, in); ; {
		command, err := text.Next()
		if _, isSyntaxError := errors.AsType[*words.SyntaxError](err); isSyntaxError {
			continue
		}
		if err != nil {
			return err == io.EOF
		}
		line = command.Texts(line[:0])
		if !c.line(line, depth) {
			return false
		}
	}
}

// line reports whether one command is self-contained, apart from programs, and updates the fields
// of c.
func (c *containmentCheck) line(line []string, depth int) bool {
	if IsDotCommand(line) {
		d := findDotCommand(line[0])
		if d != nil && d.run == nil && len(line) == 2 { // The line is .read FILE.
			return c.script(session.Script{Name: line[1], File: true}, depth+1)
		}
		return d == nil || d.selfContained
	}

	spec := cmdline.Lookup(commandWord(line))
	switch {
	case spec == nil:
		return true
	case spec.Writes && spec.Program != cmdline.NoProgram:
		c.runsPrograms = true
		return true
	}
	contained, writes := cmdline.IsSelfContained(line, c.allCommands)
	c.writes = c.writes || writes
	return contained
}
