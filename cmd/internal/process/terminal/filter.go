package terminal

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"kvsh/cmd/internal/message/exit"
)

// The results of a command can go to another program in two ways: the user pipes them with |, or
// they overflow the screen and go to the user's pager. Both are a Filter, and the type pager in
// pager.go feeds either kind. They differ in these respects:
//
//	                  piped program                   user's pager
//	starts            on the first output             when the output outgrows the screen
//	without output    runs if the command completes   does not run
//
// This file has Through, which runs a command with a Filter, and the methods with which that
// command can ask about its pager or influence it.

// A Filter is a shell command that receives the results of a command.
type Filter struct {
	Command   string
	IsPipe    bool            // it follows a | on the command line; otherwise it is the user's pager
	IsDefault bool            // it is the pager for users who have not chosen one
	Env       func() []string // returns its environment when it starts
}

// Through calls run with its results sent to a filter, and waits until the filter's program has
// exited. It is not an error if that program stops reading early.
func (t *Terminal) Through(ctx context.Context, f Filter, run func() error) error {
	p := t.newPager(ctx, f)
	t.pager = p
	t.sendDataTo(p)

	err := run()
	// The notes that were held back while the pager ran may describe only a part of the result.
	if p.wasLeft(err) && p.notes.Len() > 0 {
		fmt.Fprintln(&p.notes, "the output was stopped early, so this may not cover all rows")
	}
	err = exit.Outcome(err, t.flushData())

	// Empty output is a result too, so a program such as "wc -l" must still run.
	isUnusedPipe := f.IsPipe && p.route != toProgram
	if isUnusedPipe && completed(err) {
		err = exit.Outcome(err, p.start(forRows))
	}

	t.sendDataTo(t.dataOut())
	t.pager = nil
	return p.end(err)
}

func (t *Terminal) newPager(ctx context.Context, f Filter) *pager {
	return &pager{
		Streams:  t.Streams,
		ctx:      ctx,
		filter:   f,
		terminal: t.dataOut(),
		// The status line would overwrite the program's output.
		beforeStart: func() { t.Progress.End() },
		onLeave:     func() { t.PagerLeft = true },
	}
}

// completed reports whether the output of a command that returned err is complete, even if it is
// empty. That is so after a success, and after exit.ErrNo, as from a grep without a match.
func completed(err error) bool { return err == nil || errors.Is(err, exit.ErrNo) }

// isPaging reports whether the results are meant for the user's pager, which may not have started.
func (t *Terminal) isPaging() bool { return t.pager != nil && !t.pager.filter.IsPipe }

// isBuffering reports whether the results are held back for a filter that has not started.
func (t *Terminal) isBuffering() bool { return t.pager != nil && t.pager.route == toBuffer }

// isFilterStarted reports whether the results go to the user's pager or to a piped program.
func (t *Terminal) isFilterStarted() bool { return t.pager != nil && t.pager.route == toProgram }

// AllowScrolling lets the table of the current command scroll sideways, if the pager is less.
func (t *Terminal) AllowScrolling() {
	if !t.isPaging() || !t.isBuffering() {
		return
	}
	program, _, _ := strings.Cut(t.pager.filter.Command, " ")
	if filepath.Base(program) == "less" {
		_, err := exec.LookPath(program)
		t.pager.mayScroll = err == nil
	}
}

// ScrollSideways is called before output that is wider than the screen. If AllowScrolling has
// permitted it, it starts the pager, and reports whether the user will be able to scroll the
// output.
func (t *Terminal) ScrollSideways() bool {
	if t.pager == nil || !t.pager.mayScroll {
		return false
	}
	if t.isBuffering() {
		t.pager.startEarly(forWidth)
	}
	return t.isFilterStarted()
}

// MayFeedPager reports whether another program is reading the results, and so may be showing them
// on the terminal. A pager cannot be told from other readers of a pipe.
func (t *Terminal) MayFeedPager() bool {
	if t.isFilterStarted() {
		return true
	}
	out, ok := t.Out.(*os.File)
	if !ok {
		return false
	}

	// ksh builds its pipelines from sockets.
	info, err := out.Stat()
	return err == nil && info.Mode()&(os.ModeNamedPipe|os.ModeSocket) != 0
}

// OutlastPager lets the running command continue if the user leaves the pager. The rest of the
// current line's output is discarded. A pipe that is closed still ends the command.
func (t *Terminal) OutlastPager() {
	if t.isPaging() {
		t.pager.mayBeLeft = true
	}
}

// HasShown reports whether output that ended with err has reached the user: either all of it, or as
// much as they read before they left the pager. Warnings about the result are due in both cases, as
// they are after --limit.
func (t *Terminal) HasShown(err error) bool {
	return err == nil || (t.pager != nil && t.pager.wasLeft(err))
}

// RestartPaging is called between the lines of a script, so that under .read at the prompt each
// line gets its own pager, as in psql. It waits until the user has left the current pager.
// Otherwise a later line could lose its output in that pager, or hold a lock while the user reads.
func (t *Terminal) RestartPaging() {
	if t.isPaging() {
		t.StopPaging()
		t.pager.resumeBuffering()
		t.pager.mayScroll = false
	}
}
