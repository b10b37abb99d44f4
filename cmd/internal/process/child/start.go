package child

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/process/proc"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/engine/ospath"
)

// Start does not fork the program itself. It takes a keeper, a second kvsh process that supervises
// one program at a time (see keeper.go), and sends it the arguments, the environment and the open
// files. The keeper forks the program, and reports back over a socket:
//
//	kvsh (Run) <--socket--> keeper --> program --> descendants of the program
//
// The program and its descendants are called a run. When all of them have ended, the keeper exits,
// or waits in a Pool for the next program.

// A Command describes a program to run.
type Command struct {
	Words []string  // the program and its arguments
	Env   []string  // added to the environment of kvsh
	DB    string    // the value of KVSH_DB; if empty, a session fills in its own database
	Stdin io.Reader // a file, or a reader that never blocks; nil: /dev/null

	// Stdout and Stderr default to the streams of the terminal. A writer that is not a file is fed
	// through a pipe. Unless the writer comes from SharedOutput, Wait then also waits until all
	// processes have closed that pipe, or the context ends.
	Stdout, Stderr io.Writer

	// IsImplied says that kvsh has chosen the program, as it chooses ssh. Such a program is not run
	// from a relative entry of PATH. A program that the user names is run from there, as by env.
	IsImplied bool

	Policy    Policy
	WillRetry bool          // if the program fails, it is run again, so its descendants have to end
	IsWrapper bool          // the program is a sh -c that kvsh has put around the user's command, and passes no signal on
	Lock      *Lock         // may be nil
	Pool      *Pool         // nil: the program gets a new keeper
	Started   func(pid int) // called once the program has started; may be nil

	// Notice tells the user if the run has been stopped or has failed, but is slow to end. It may
	// be nil. Name is what the notice calls the run, and defaults to Words[0].
	Notice func(text string)
	Name   string
}

// A Lock is a lock that must be held for as long as a run lasts. If the program is stopped, the run
// lasts until the processes that it has left behind have ended too. If the program fails, those
// processes get the grace period to end by themselves.
type Lock struct {
	File      *os.File        // the keeper holds it, so it stays locked if kvsh is killed; may be nil
	Inherited bool            // the program gets File too
	Lease     context.Context // for a lock on a server: ends if the lock is lost; may be nil

	// ProgramOnly ends the run when the program exits. The processes that it leaves behind live on
	// without the lock, with the exceptions in Run.mustEndUnlockedLeftovers, such as a timeout.
	ProgramOnly bool

	// Outlived is called if the run stops waiting for processes that have outlived the program. It
	// may be nil. If it is set, the run waits for up to settleTime even after a success, so that a
	// script's logger, which is about to exit, is not reported.
	Outlived func()
}

// Lost returns why the lock was lost, or nil.
func (l *Lock) Lost() error {
	if l.Lease == nil {
		return nil
	}
	return context.Cause(l.Lease)
}

// errNoKeeper means that a keeper has exited although kvsh still needed it.
var errNoKeeper = errors.New("the process that supervises the program was killed")

// IsProgram reports whether a word that the user has typed names a program that kvsh would run.
func IsProgram(word string) bool {
	_, err := ospath.LookPath(word)
	return err == nil || errors.Is(err, exec.ErrDot)
}

// resolve returns the path of the program and its whole environment.
func (c *Command) resolve() (path string, env []string, err error) {
	path = c.Words[0]
	if !strings.Contains(path, "/") {
		path, err = ospath.LookPath(path)
	}
	if errors.Is(err, exec.ErrDot) && !c.IsImplied {
		err = nil
	}

	hasNUL := func(text string) bool { return strings.Contains(text, "\x00") }
	if slices.ContainsFunc(c.Words, hasNUL) || slices.ContainsFunc(c.Env, hasNUL) {
		err = syscall.EINVAL
	}
	if err != nil {
		return "", nil, exit.CannotRun(c.Words[0], err)
	}

	// exec.Cmd is used only for Environ, which keeps the last value of a duplicate variable.
	program := exec.Cmd{Env: slices.Concat(os.Environ(), c.Env, []string{"KVSH_DB=" + c.DB})}
	return path, program.Environ(), nil
}

// Replace replaces kvsh with the program, which gets the standard streams of the process. It returns only if that fails.
func Replace(c Command) error {
	path, env, err := c.resolve()
	if err != nil {
		return err
	}
	return exit.CannotRun(c.Words[0], syscall.Exec(path, c.Words, env))
}

// Start starts a program with the streams of t. The caller must call Wait or Finish. When ctx ends,
// the run is stopped.
func Start(ctx context.Context, t *terminal.Terminal, c Command) (*Run, error) {
	if err := t.FlushOutput(); err != nil {
		return nil, err
	}
	path, env, err := c.resolve()
	if err != nil {
		return nil, err
	}

	if c.Stdout == nil && t.Redirected {
		c.Stdout = t.Data
	}
	c.Stdout, c.Stderr = cmp.Or(c.Stdout, t.Out), cmp.Or(c.Stderr, t.Err)
	c.Lock = cmp.Or(c.Lock, &Lock{ProgramOnly: true})

	// Take over the signals before the program starts, so that none is missed.
	r := &Run{command: c, terminal: t, ctx: ctx, signals: make(chan os.Signal, 16), received: map[syscall.Signal]time.Time{}}
	notify(r.signals, c.Policy.signals()...)
	r.countAsSupervised(1)

	err = cmp.Or(ctx.Err(), r.streams.open(&c))
	pid := 0
	if err == nil {
		pid, err = r.start(&launch{path: path, args: c.Words, env: env})
	}
	r.streams.closeEnds()
	if err != nil {
		r.releaseSignals()
		// There is no output, and so no write error to report.
		_ = r.streams.finish(ctx)
		return nil, cmp.Or(ctx.Err(), err)
	}

	if c.Started != nil {
		c.Started(pid)
	}
	return r, nil
}

// releaseSignals hands signal handling back to the signal watcher of the process. The watcher gets
// its own copy of each signal, and must handle these while the program still counts as supervised.
// Otherwise a second signal would end kvsh.
func (r *Run) releaseSignals() {
	// When Stop returns, a signal that has reached the run has reached the watcher too.
	signal.Stop(r.signals)
	if r.terminal.Signals != nil {
		r.terminal.Signals.Drain()
	}
	r.countAsSupervised(-1)
}

// countAsSupervised adds delta to the counters that make the signal watcher leave signals to a run.
func (r *Run) countAsSupervised(delta int32) {
	proc.SupervisedChildren.Add(delta)
	if r.command.Policy.reactionTo(syscall.SIGQUIT) != stop {
		proc.QuitReceivers.Add(delta)
	}
}

// start completes l with the files and the settings of the run, and has a keeper launch it. It
// returns the process ID of the program.
func (r *Run) start(l *launch) (pid int, err error) {
	c := &r.command
	for _, f := range r.streams.files {
		l.files = append(l.files, int(f.Fd()))
	}
	if c.Lock.File != nil {
		l.files, l.inheritsLock = append(l.files, int(c.Lock.File.Fd())), c.Lock.Inherited
	}
	l.programOnly, l.killDelay = c.Lock.ProgramOnly, c.Policy.grace()
	if c.Lock.Lease != nil {
		// Only kvsh renews the lease. If kvsh dies, the run must end before the lease expires.
		l.killDelay = leaseGrace
	}

	r.keeper, err = c.Pool.take()
	if err != nil {
		return 0, fmt.Errorf("start a process to supervise the program: %w", err)
	}
	if err := r.keeper.sendLaunch(l); err != nil {
		r.keeper.close()
		// Do not wrap err: callers would take an EPIPE to mean that stdout was closed.
		return 0, fmt.Errorf("pass the program to the process that supervises it: %v", err)
	}

	m, keeperLives := <-r.keeper.messages
	switch {
	case !keeperLives:
		r.keeper.close()
		return 0, errNoKeeper
	case m.kind == reportNotStarted:
		c.Pool.put(r.keeper)
		return 0, exit.CannotRun(c.Words[0], syscall.Errno(m.value))
	}
	return m.value, nil
}

// A Pool reuses the keepers of runs that have ended, because starting a keeper costs more than a
// short job does. The zero value is ready to use, and runs may share it concurrently.
type Pool struct {
	mu   sync.Mutex
	idle []*keeperProcess
}

// Close ends the idle keepers. Call it after the last run.
func (p *Pool) Close() {
	for _, k := range p.idle {
		k.close()
	}
	p.idle = nil
}

// put keeps an idle keeper for the next run. If p is nil, it ends the keeper.
func (p *Pool) put(k *keeperProcess) {
	if p == nil {
		k.close()
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idle = append(p.idle, k)
}

// take returns an idle keeper, or starts a new one. p may be nil.
func (p *Pool) take() (*keeperProcess, error) {
	if p == nil {
		return startKeeper()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.idle) > 0 {
		k := p.idle[len(p.idle)-1]
		p.idle = p.idle[:len(p.idle)-1]
		select {
		case <-k.messages:
			// An idle keeper sends nothing, so the channel is closed: the keeper was killed.
			k.close()
		default:
			return k, nil
		}
	}
	return startKeeper()
}

// A keeperProcess is a keeper, as kvsh sees it.
type keeperProcess struct {
	*link
	process *exec.Cmd
}

// startKeeper runs the executable of kvsh again, as a keeper, and connects to it.
func startKeeper() (*keeperProcess, error) {
	self, isCopy, err := executable()
	if isCopy {
		defer os.Remove(self)
	}
	if err != nil {
		// The executable cannot be located, as in a chroot without /proc. Look it up by its name.
		self, err = exec.LookPath(os.Args[0])
	}
	if err != nil {
		return nil, err
	}

	ours, theirs, err := socketPair()
	if err != nil {
		return nil, err
	}
	defer ours.Close()
	defer theirs.Close()
	l, err := newLink(ours)
	if err != nil {
		return nil, err
	}

	// The socket is the keeper's stdin. Descriptors from 3 on may have been opened by the user, and
	// the program has to inherit them.
	process := &exec.Cmd{Path: self, Args: []string{"keeper", keeperFlag}, Env: append(os.Environ(), "GOMAXPROCS=1"), Stdin: theirs}
	if err := process.Start(); err != nil {
		l.socket.Close()
		return nil, err
	}
	return &keeperProcess{l, process}, nil
}

// socketPair returns two connected Unix sockets that are closed on exec.
func socketPair() (a, b *os.File, err error) {
	// macOS has no SOCK_CLOEXEC, so no fork may happen until CloseOnExec has been called.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err != nil {
		return nil, nil, err
	}
	syscall.CloseOnExec(fds[0])
	syscall.CloseOnExec(fds[1])
	return os.NewFile(uintptr(fds[0]), "socket"), os.NewFile(uintptr(fds[1]), "socket"), nil
}

// leave makes a keeper exit although its program has left processes behind.
func (k *keeperProcess) leave() {
	k.send(orderLeave, 0)
	k.close()
}

// close makes a keeper exit, and waits for that. The keeper must be idle or dead, or have been ordered to leave.
func (k *keeperProcess) close() {
	k.socket.Close()
	// Discard pending reports, so that the goroutine that receives them can return.
	for range k.messages {
	}
	_ = k.process.Wait()
}
