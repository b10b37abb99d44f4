package session

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"

	"kvsh/cmd/internal/proc"
)

// A pager is between a command and a program that reads its output: one that the line names, or the pager of the user.
// A named program starts with the first output. The pager of the user starts only if the output may not fit the screen.
type pager struct {
	Streams
	ctx      context.Context // of the command
	command  string          // the program, for sh
	isPipe   bool            // the line names the program
	prepare  func(*exec.Cmd) // called before the program starts
	terminal io.Writer       // for output without the program

	dest     io.Writer     // the program, or the terminal; nil: not decided yet
	program  *exec.Cmd     // nil: not started
	ended    chan struct{} // closed when the program has ended and its input is closed
	buffered []byte        // output while to is nil
	notes    bytes.Buffer  // written when the program has ended
}

// end waits until the person or program has read enough. It returns the error of the command, or nil if the program
// did not want to read more.
func (p *pager) end(err error) error {
	if p.program == nil {
		return err
	}
	_ = p.dest.(io.Closer).Close()
	<-p.ended
	if ExitCode(childResult(p.ctx, p.program.ProcessState, nil)) == ExitInterrupted {
		fmt.Fprintln(p.Err) // the terminal has shown ^C
	}
	_, _ = p.Err.Write(p.notes.Bytes())
	if errors.Is(err, syscall.EPIPE) {
		return nil
	}
	return err
}

func (p *pager) start() error {
	c := exec.CommandContext(p.ctx, "/bin/sh", "-c", p.command)
	c.Cancel = func() error {
		if sig := proc.SignalError(0); errors.As(context.Cause(p.ctx), &sig) {
			return c.Process.Signal(syscall.Signal(sig))
		}
		return nil // Ctrl-C has reached the program too, and less, for example, goes on
	}
	c.Stdout, c.Stderr = p.Out, p.Err
	p.prepare(c)
	if p.Getenv("LESS") == "" { // this person may never have seen less
		c.Env = append(c.Env, "LESSSECURE=1", `LESS=FRXKPsSpace\: more, q\: back$`)
	}
	out, in, err := os.Pipe()
	if err != nil {
		return err
	}
	c.Stdin = out
	if err := c.Start(); err != nil {
		return errors.Join(err, out.Close(), in.Close())
	}
	proc.ForegroundChildren.Add(1)
	p.program, p.dest, p.ended = c, in, make(chan struct{})
	go func() {
		defer close(p.ended)
		_ = c.Wait() // its exit status says nothing about the command
		proc.ForegroundChildren.Add(-1)
		if code := c.ProcessState.ExitCode(); !p.isPipe && (code == exitNoProgram || code == exitCannotRun) {
			_, _ = io.Copy(p.terminal, out) // it has read nothing
		}
		_ = out.Close()
	}()
	return nil
}

// Write takes output of the command. For the user's pager, it holds the output back while it fits the screen.
func (p *pager) Write(b []byte) (int, error) {
	if p.dest != nil {
		return p.dest.Write(b)
	}
	p.buffered = append(p.buffered, b...)
	if !p.isPipe && p.fitsScreen() {
		return len(b), nil
	}
	if err := p.start(); err != nil {
		return 0, err
	}
	_, err := p.dest.Write(p.buffered)
	return len(b), err
}

func (p *pager) fitsScreen() bool {
	mostRows := bytes.Count(p.buffered, []byte{'\n'}) + len(p.buffered)/max(p.Width(), 1)
	return mostRows < p.Height()
}

// release writes the output to the terminal from now on, unless it belongs to a program.
func (p *pager) release() error {
	if p.dest != nil || p.isPipe {
		return nil
	}
	p.dest = p.terminal
	_, err := p.dest.Write(p.buffered)
	return err
}
