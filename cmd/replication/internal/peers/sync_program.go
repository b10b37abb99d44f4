package peers

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/engine"
	"kvsh/engine/local"
	"kvsh/engine/syncer"
)

// A database on another machine is synced through a child program, usually ssh, that runs "kvsh DB
// sync --stdio" there. syncer.SyncPipe speaks the protocol over the program's stdin and stdout. A
// continuous sync starts the program again after an outage; markOutage decides which exits count as
// one. The rest of this file turns failures into advice for the user.

// WithProgram syncs with a database on another machine. The program runs "kvsh DB sync --stdio"
// there.
func (s *Sync) WithProgram(ctx context.Context, program []string) error {
	partner := strings.TrimSuffix(strings.Join(program, " "), " sync --stdio")
	p := &programSync{Sync: s, program: program, partner: partner, isUserProgram: true}
	err := s.explainTooLarge(p.run(ctx))
	return p.explain(ctx, err)
}

// WithSSH syncs with the database that HOST:PATH names.
func (s *Sync) WithSSH(ctx context.Context, remote SSHTarget) error {
	p := &programSync{Sync: s, program: remote.Command("sync", "--stdio"), partner: remote.operand}
	err := s.explainTooLarge(p.run(ctx))
	if ctx.Err() != nil {
		return err
	}

	remote.isKnown = hasSyncedWith(ctx, s.Store, p.partner)
	if sshErr := remote.Explain(s.Line, err, "sync", "--stdio"); sshErr != nil {
		return sshErr
	}
	return p.explain(ctx, err)
}

// A programSync is a sync over the stdin and stdout of a program.
type programSync struct {
	*Sync
	program       []string
	partner       string // the name under which the other database is recorded
	isUserProgram bool   // the user has typed the program, so it may be the wrong one

	// wasInSync is set once the databases have been in sync. It is atomic because a watchdog may
	// close the connection from another goroutine.
	wasInSync atomic.Bool
}

// run syncs, and creates the other database if p.Create is set.
func (p *programSync) run(ctx context.Context) error {
	o := p.options()
	dial := func() (io.ReadWriteCloser, error) { return p.dial(ctx) }
	syncOnce := func(create bool) error { return syncer.SyncPipe(ctx, p.Store, dial, create, o) }
	if !p.Create {
		return syncOnce(false)
	}

	// A known partner should exist already, so warn before creating it again.
	if hasSyncedWith(ctx, p.Store, p.partner) {
		err := syncOnce(false)
		if !errors.Is(err, engine.ErrNoDatabase) {
			return err
		}
		p.warnOfMissingPartner(p.partner)
	}

	err := syncOnce(true)
	if p.isDryRun() && errors.Is(err, engine.ErrNoDatabase) {
		// A dry run creates nothing, so an empty database in memory stands in for the new one.
		return syncer.Sync(ctx, p.Store, local.Memory(local.Options{}), o)
	}
	return err
}

// options returns the options for syncer.SyncPipe. They set p.wasInSync, and reopen only the local
// store, because the other database is reached by starting the program again.
func (p *programSync) options() syncer.Options {
	o := p.optionsFor(p.partner)
	o.LoginTime = p.Dialer.loginTime()
	o.InSync = func(a, b syncer.Arrived) {
		p.wasInSync.Store(true)
		if p.Options.InSync != nil {
			p.Options.InSync(a, b)
		}
	}
	o.Reopen = func() (syncer.Store, syncer.Store, error) {
		here, err := p.Reopen()
		return here, nil, err
	}
	return o
}

func (p *programSync) dial(ctx context.Context) (io.ReadWriteCloser, error) {
	conn, err := p.Dialer.dial(ctx, p.program, p.markOutage)
	if err != nil {
		return nil, err
	}
	if p.isUserProgram && !p.wasInSync.Load() {
		conn.Reader = p.Dialer.Runner.NoteIfSilent(p.program[0], "kvsh DB sync --stdio", conn.Reader)
	}
	return conn, nil
}

// markOutage marks the error with which the program has exited as engine.ErrUnavailable, if a retry
// may help: either the program has worked before, or ssh itself has failed.
func (p *programSync) markOutage(err error) error {
	if err == nil {
		return nil
	}
	exited, ok := errors.AsType[*exit.Error](err)
	hasSSHFailed := ok && exited.Code == sshFailed
	if p.wasInSync.Load() || hasSSHFailed {
		return engine.Errorf(errors.Join(err, engine.ErrUnavailable), "the connection has ended with %v", err)
	}
	return err
}

// explain adds a hint to the error of a sync, unless the sync was interrupted.
func (p *programSync) explain(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return err
	}

	noAnswer, isUnanswered := errors.AsType[*syncer.NoAnswerError](err)
	switch {
	case isUnanswered:
		return p.explainNoAnswer(err, noAnswer)
	case errors.Is(err, engine.ErrNoDatabase) && !p.Create:
		return p.withCreateHint(err, slices.Clone(p.Line))
	case isPartnerError(err):
		return &exit.Error{Err: err, Hint: notice.Hint(hintThere(err))}
	}
	return err
}

// hintThere returns the hint for an error of the database on the other machine, or "" if there is
// none. The usual hints would suggest a command for this machine, where it would not help.
func hintThere(err error) string {
	switch {
	case errors.Is(err, engine.ErrReplica):
		return `"kvsh DB config replica off" on the other side makes it independent`
	case errors.Is(err, engine.ErrDamaged):
		return `"kvsh DB check" on the other side shows what is affected`
	case errors.Is(err, engine.ErrBusy):
		return `"kvsh DB --wait 5m sync --stdio" on the other side waits longer`
	}
	return ""
}

// explainNoAnswer returns the error for a program that has not answered in the sync protocol. It
// keeps the program's exit status, if err has one.
func (p *programSync) explainNoAnswer(err error, noAnswer *syncer.NoAnswerError) error {
	explained := &exit.Error{Code: exit.IO, Msg: noAnswer.Error()}
	failure := exit.FindError(err, func(e *exit.Error) bool { return e.Code != 0 })
	if failure != nil {
		if !exit.IsReported(failure) {
			return failure // The program could not be started.
		}
		explained.Code = failure.Code
	}

	explained.Hint = p.noAnswerHint(noAnswer.Got)
	return explained
}

// noAnswerHint returns the hint for a program that has not answered. output is the text that it
// printed instead, and may be empty.
func (p *programSync) noAnswerHint(output string) notice.Notice {
	const advice = `the program must run "kvsh DB sync --stdio", using this version of kvsh`
	self, selfErr := os.Executable()
	kvshIndex := slices.Index(p.program, "kvsh")
	runsKvshOverSSH := p.program[0] == "ssh" && kvshIndex > 1
	switch {
	case output != "":
		return notice.Hint(advice + "; " + loginScriptHint)
	case !runsKvshOverSSH || selfErr != nil:
		return notice.Hint(advice)
	}

	// The user's line ends with "ssh ... HOST kvsh ...". Suggest running a copy of this binary
	// there.
	host := p.program[kvshIndex-1]
	line := slices.Clone(p.Line)
	programStart := len(line) - len(p.program)
	line[programStart+kvshIndex] = "./kvsh"
	text := fmt.Sprintf("kvsh may be missing or out of date on that host. "+
		`Copy this binary with "scp %s %s:kvsh", and then`, self, host)
	return notice.Note(text, notice.Fix(len(line), line...))
}
