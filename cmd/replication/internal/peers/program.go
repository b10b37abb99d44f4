package peers

import (
	"context"
	"errors"
	"io"
	"os"
	"sync"
	"time"

	"kvsh/cmd/internal/process/child"
	"kvsh/cmd/internal/process/terminal"
)

// A Runner runs programs on behalf of the user.
type Runner interface {
	StartProgram(ctx context.Context, c child.Command) (*child.Run, error)
	RunProgram(ctx context.Context, c child.Command) error

	// NoteIfSilent wraps r, the output of a program. If the first output is slow to arrive, it
	// tells the user that the program is expected to run the given kvsh command.
	NoteIfSilent(program, command string, r io.Reader) io.Reader
}

// A Dialer reaches another database through a child program, such as ssh. The program runs kvsh on
// that database, and its stdin and stdout are the connection.
type Dialer struct {
	Runner   Runner
	Terminal *terminal.Terminal // decides how long a login may take
}

// errGivenUp is the cause with which kvsh cancels the context of a program that it no longer waits
// for. As after any deadline, the program then gets SIGTERM, and SIGKILL if it does not exit.
var errGivenUp = context.DeadlineExceeded

// closeGrace is how long kvsh normally waits for a program to exit by itself before it terminates
// the program; see dial and closeAndWait. Tests raise it.
var closeGrace = 5 * time.Second

// silenceLimit is how long a connection may be silent before it is considered dead.
const silenceLimit = 45 * time.Second

// loginTime returns how long a program may take to give its first answer. At a terminal, ssh may be asking for a password.
func (d Dialer) loginTime() time.Duration {
	if d.Terminal.InTerminal || d.Terminal.ErrTerminal {
		return 2 * time.Minute
	}
	return silenceLimit
}

// A programConn is a connection to the stdin and stdout of a program.
type programConn struct {
	io.Reader
	io.Writer
	close func() error
}

func (p *programConn) Close() error { return p.close() }

// dial starts the program whose command line is words, and returns a connection to it. Close closes
// the program's stdin. If the program then exits in time, Close passes its error, which may be nil,
// to explain and returns the result. Otherwise Close terminates the program and returns nil.
func (d Dialer) dial(ctx context.Context, words []string, explain func(error) error) (*programConn, error) {
	// The program gets the pipe ends stdin and stdout. This process writes to calls and reads from
	// answers.
	stdin, calls, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer stdin.Close()
	answers, stdout, err := os.Pipe()
	if err != nil {
		return nil, errors.Join(err, calls.Close())
	}
	defer stdout.Close()

	// The program is not tied to ctx: a Ctrl-C that it ignores must not keep Close from ending it.
	running, giveUp := context.WithCancelCause(context.WithoutCancel(ctx))
	program, err := d.Runner.StartProgram(running, child.Command{Words: words, IsImplied: isImpliedSSH(words), Stdin: stdin, Stdout: stdout})
	if err != nil {
		giveUp(nil)
		calls.Close()
		answers.Close()
		return nil, err
	}
	exited := make(chan error, 1)
	go func() { exited <- program.Wait() }()

	return &programConn{answers, calls, sync.OnceValue(func() error {
		calls.Close()
		defer answers.Close()
		defer giveUp(nil)

		grace := closeGrace
		if ctx.Err() != nil {
			grace = time.Second
		}
		select {
		case err := <-exited:
			return explain(err)
		case <-time.After(grace): // the connection may be dead
			giveUp(errGivenUp)
			<-exited
			return nil
		}
	})}, nil
}

// loginScriptHint is the advice for a connection that yields other text in place of the protocol.
const loginScriptHint = "if a login script on the other side, such as .bashrc, prints this text, make it print only in interactive shells"
