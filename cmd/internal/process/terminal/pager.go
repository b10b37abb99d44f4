package terminal

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/process/proc"
	"kvsh/format"
)

// A pager feeds a command's output to the program of a Filter, which is either a program after | or
// the user's pager, such as less. A piped program starts on the first output. The user's pager
// starts only when the output no longer fits on the screen, so short output needs no child process.
// The paging itself is left to that program.
//
// The field route is the state, and begins as toBuffer:
//
//	from         to           when
//	toBuffer     toProgram    start runs the program, and it gets the buffered output
//	toBuffer     toTerminal   release prints the buffered output, which has fit on the screen
//	toProgram    toTerminal   Terminal.FlushOutput has waited for the user to leave the pager
//	toTerminal   toBuffer     resumeBuffering lets later output be paged
type pager struct {
	Streams
	ctx         context.Context // the command's context
	filter      Filter
	terminal    io.Writer // receives the output that is not paged
	beforeStart func()    // called before the program starts
	onLeave     func()    // called when a write fails because the user has left the pager

	// The running command sets these options.
	mayBeLeft bool // if the user leaves the pager, discard the output instead of failing
	mayScroll bool // the program is less, and does not wrap lines

	route    route
	buffered []byte

	// These fields are in use while the route is toProgram.
	program *exec.Cmd
	stdin   *os.File      // the write end of the pipe to the program
	ended   chan struct{} // closed when the program has ended and the read end is closed
	notes   bytes.Buffer  // printed after the program exits
}

// A route says where a pager sends its output.
type route int

const (
	toBuffer route = iota
	toProgram
	toTerminal
)

// A startReason says why the program is started.
type startReason int

const (
	forRows  startReason = iota // the output has too many rows, or the program is piped
	forNote                     // the output fits, but a note would push it off the screen
	forWidth                    // the output is wider than the screen
)

// Write accepts the command's output.
func (p *pager) Write(b []byte) (int, error) {
	if p.route != toBuffer {
		return p.forward(b)
	}

	p.buffered = append(p.buffered, b...)
	if !p.filter.IsPipe && p.fitsScreen(p.buffered) {
		return len(b), nil
	}

	if err := p.start(forRows); err != nil {
		return 0, err
	}
	_, err := p.forward(p.buffered)
	return len(b), err
}

// forward writes output once its route has been decided.
func (p *pager) forward(b []byte) (int, error) {
	dest := p.terminal
	if p.route == toProgram {
		dest = p.stdin
	}
	n, err := dest.Write(b)
	if !p.wasLeft(err) {
		return n, err
	}

	if p.mayBeLeft && p.ctx.Err() == nil {
		return len(b), nil
	}
	p.onLeave()
	return n, err
}

// wasLeft reports whether the error of a write means that the user has left the pager.
func (p *pager) wasLeft(err error) bool {
	return !p.filter.IsPipe && errors.Is(err, syscall.EPIPE)
}

// release sends buffered and future output to the terminal, unless it is already destined for a
// program.
func (p *pager) release() error {
	if p.route != toBuffer || p.filter.IsPipe {
		return nil
	}
	p.route = toTerminal
	_, err := p.terminal.Write(p.buffered)
	return err
}

// resumeBuffering buffers the output again, if it has been going to the terminal.
func (p *pager) resumeBuffering() {
	if p.route == toTerminal {
		p.route = toBuffer
		p.buffered = nil
	}
}

// makeRoomFor starts the pager if a note, such as the count below a table, would push the buffered
// output off the screen.
func (p *pager) makeRoomFor(note []byte) {
	hasBuffered := p.route == toBuffer && len(p.buffered) > 0
	if !hasBuffered || !p.ErrTerminal {
		return
	}
	if !p.fitsScreen(slices.Concat(p.buffered, note)) {
		p.startEarly(forNote)
	}
}

// startEarly shows the buffered output in the pager, although it still fits on the screen. If the
// pager cannot be started, the output stays in the buffer.
func (p *pager) startEarly(reason startReason) {
	if err := p.start(reason); err != nil {
		return
	}
	// This write fails only if the user has left the pager.
	_, _ = p.forward(p.buffered)
}

// start runs the program, and routes future output to it.
func (p *pager) start(reason startReason) error {
	p.beforeStart()
	c := p.newCommand(reason)
	readEnd, writeEnd, err := os.Pipe()
	if err != nil {
		return err
	}
	c.Stdin = readEnd

	// A user who has typed "| less" knows that it is running, and keeps all of its keys.
	cleanUp := func() {}
	if !p.filter.IsPipe {
		cleanUp = unbindSaveKey(c, p.Getenv)
	}
	if err := c.Start(); err != nil {
		cleanUp()
		return errors.Join(err, readEnd.Close(), writeEnd.Close())
	}
	proc.ForegroundChildren.Add(1)

	p.route = toProgram
	p.program = c
	p.stdin = writeEnd
	p.ended = make(chan struct{})
	go p.reap(readEnd, cleanUp)
	return nil
}

// newCommand returns the filter's command, to be run by sh. If a signal cancels the context with an
// exit.SignalError, that signal is passed on to the program.
func (p *pager) newCommand(reason startReason) *exec.Cmd {
	c := exec.CommandContext(p.ctx, "/bin/sh", "-c", p.filter.Command)
	c.Stdout, c.Stderr = p.Out, p.Err
	c.Env = append(p.filter.Env(), "LESS="+p.lessOptions(reason))
	c.Cancel = func() error {
		if sig, ok := errors.AsType[exit.SignalError](context.Cause(p.ctx)); ok {
			return c.Process.Signal(syscall.Signal(sig))
		}
		// Do not kill the program. After Ctrl-C, it has received the signal too, and some programs,
		// such as less, keep running.
		return nil
	}
	return c
}

// reap waits for the program to exit, and closes the read end of its pipe. If the shell could not
// run the user's pager, reap prints the output in its place.
func (p *pager) reap(readEnd *os.File, cleanUp func()) {
	defer close(p.ended)

	// The program's exit status says nothing about the success of the command.
	_ = p.program.Wait()
	cleanUp()
	proc.ForegroundChildren.Add(-1)

	code := p.program.ProcessState.ExitCode()
	didNotRun := code == exit.NoProgram || code == exit.NotExecutable
	if didNotRun && !p.filter.IsPipe {
		_, _ = io.Copy(p.terminal, readEnd)
	}
	_ = readEnd.Close()
}

// end closes the program's input, waits for it to exit, and prints the notes that were held back.
// It returns err, the command's error, unless err only means that the program stopped reading.
func (p *pager) end(err error) error {
	if p.route != toProgram {
		return err
	}
	_ = p.stdin.Close()
	<-p.ended

	waitStatus := p.program.ProcessState.Sys().(syscall.WaitStatus)
	if exit.Status(exit.OfProgram(waitStatus)) == exit.Interrupted {
		// End the line on which the terminal has shown ^C.
		fmt.Fprintln(p.Err)
	}
	_, _ = p.notes.WriteTo(p.Err)

	if errors.Is(err, syscall.EPIPE) {
		return nil
	}
	return err
}

const (
	tabWidth = 8

	// maxBytesPerCell allows for color codes and combining characters. Output with more bytes is not
	// worth measuring.
	maxBytesPerCell = 32
)

// fitsScreen reports whether output fits on the screen with a row left for the prompt. A line that
// wraps counts as several rows.
func (p *pager) fitsScreen(output []byte) bool {
	width, height := p.ScreenWidth(), cmp.Or(p.Height(), assumedHeight)
	if len(output) > maxBytesPerCell*width*height {
		return false
	}

	rows := 0
	for line := range strings.Lines(string(output)) {
		columns := 0
		for i, text := range strings.Split(visibleText(line), "\t") {
			if i > 0 {
				columns += tabWidth - columns%tabWidth
			}
			columns += format.Width(text)
		}
		rows += (max(columns, 1) + width - 1) / width
	}
	return rows < height
}
