package session

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"syscall"
	"time"

	"kvsh/cmd/internal/proc"
)

// childGrace is how long a program may take to end after SIGTERM or --timeout. Then it is killed.
const childGrace = 10 * time.Second

// A Child is a program to run in place of a command.
type Child struct {
	Words   []string // the program and its arguments
	Env     []string // added to the environment of kvsh
	DB      string   // the database, as KVSH_DB; empty: that of the session
	Stdin   io.Reader
	Stdout  io.Writer     // nil: the session's stderr
	Stderr  *os.File      // nil: the session's stderr
	Started func(pid int) // called when the program runs; may be nil
}

// RunProgram runs a program with the streams of the session. If its exit status is not 0, the error is an *Error with
// that code.
func (s *Session) RunProgram(ctx context.Context, c Child) error {
	p, err := s.StartProgram(ctx, c)
	if err != nil {
		return err
	}
	err = p.Wait()
	s.SignalHandled = ctx.Err() != nil && p.cmd.ProcessState != nil && p.cmd.ProcessState.Exited()
	return err
}

// A Program is a child process that has been started.
type Program struct {
	ctx    context.Context
	cmd    *exec.Cmd
	copied func() error // waits until the output has been copied
}

// StartProgram is the first half of RunProgram. The caller must call Wait.
func (s *Session) StartProgram(ctx context.Context, c Child) (*Program, error) {
	if err := s.FlushOutput(); err != nil {
		return nil, err
	}
	p := exec.CommandContext(ctx, c.Words[0], c.Words[1:]...)
	p.Env = append(append(os.Environ(), c.Env...), "KVSH_DB="+cmp.Or(c.DB, s.absolutePath()))
	p.Stdin, p.Stdout, p.Stderr = c.Stdin, s.Out, s.Err
	if s.Redirected {
		p.Stdout = s.Data
	}
	if c.Stdout != nil {
		p.Stdout = c.Stdout
	}
	if c.Stderr != nil {
		p.Stderr = c.Stderr
	}
	p.Cancel = func() error { return s.stopChild(ctx, p.Process) }
	copied := func() error { return nil }
	if _, isFile := p.Stdout.(*os.File); !isFile {
		end, wait, err := pipeTo(ctx, p.Stdout)
		if err != nil {
			return nil, err
		}
		p.Stdout, copied = end, wait
	}
	proc.ForegroundChildren.Add(1)
	if err := p.Start(); err != nil {
		proc.ForegroundChildren.Add(-1)
		_ = copied() // closes the pipe, to which nothing was written
		return nil, cmp.Or(ctx.Err(), cannotRun(c.Words[0], err))
	}
	if c.Started != nil {
		c.Started(p.Process.Pid)
	}
	return &Program{ctx: ctx, cmd: p, copied: copied}, nil
}

// Wait waits for the program to end, and returns the error that RunProgram describes. It does not use the session, so any
// goroutine may call it.
func (p *Program) Wait() error {
	defer proc.ForegroundChildren.Add(-1)
	err := cmp.Or(p.cmd.Wait(), p.copied())
	if p.cmd.ProcessState == nil {
		return err
	}
	return childResult(p.ctx, p.cmd.ProcessState, err)
}

// drainTimeout is how long kvsh still reads the output of a program that has ended after Ctrl-C, SIGTERM or --timeout.
const drainTimeout = 50 * time.Millisecond

// pipeTo returns a pipe for the output of a program, which is copied to w. Call wait when the program has ended. It
// returns when no other process has the pipe open, or soon after ctx is done. (The pipes of package exec would wait in
// any case for processes that the program has started.)
func pipeTo(ctx context.Context, w io.Writer) (end *os.File, wait func() error, err error) {
	r, end, err := os.Pipe()
	if err != nil {
		return nil, nil, err
	}
	copied := make(chan error, 1)
	go func() {
		_, err := io.Copy(w, r)
		r.Close() // if w fails, the program is to notice it
		copied <- err
	}()
	return end, func() error {
		end.Close()
		defer context.AfterFunc(ctx, func() { _ = r.SetReadDeadline(time.Now().Add(drainTimeout)) })()
		if err := <-copied; !errors.Is(err, os.ErrDeadlineExceeded) {
			return err
		}
		return ctx.Err()
	}, nil
}

// stopChild tells a program that kvsh ends, and lets it end by itself. Ctrl-C at a terminal reaches the program without
// kvsh, and the program may handle it and go on, as an editor does.
func (s *Streams) stopChild(ctx context.Context, p *os.Process) error {
	cause, sig := context.Cause(ctx), proc.SignalError(syscall.SIGTERM)
	if errors.As(cause, &sig) || errors.Is(cause, context.DeadlineExceeded) {
		time.AfterFunc(childGrace, func() { _ = p.Kill() }) // which does nothing once it ended
		return p.Signal(syscall.Signal(sig))
	}
	if s.InTerminal && errors.Is(cause, context.Canceled) { // and not, say, a lost lock
		return nil
	}
	return p.Signal(os.Interrupt)
}

// silenceTimeout is the time without an answer after which kvsh says so. ssh may need a second.
const silenceTimeout = 2 * time.Second

// firstReadTimer stops a timer when the first one is read.
type firstReadTimer struct {
	io.Reader
	late *time.Timer
}

func (a firstReadTimer) Read(b []byte) (int, error) {
	defer a.late.Stop()
	return a.Reader.Read(b)
}

// NoteIfSilent returns the answers of a program that come from r. If there is none after a while, it says which command the
// program must run.
func (s *Session) NoteIfSilent(program, command string, r io.Reader) io.Reader {
	return firstReadTimer{r, time.AfterFunc(silenceTimeout, func() {
		s.Note("no answer from " + Quoted(program) + " yet: it must run \"" + command + "\"")
	})}
}
