package repl

import (
	"time"

	"github.com/chzyer/readline"
	"golang.org/x/sys/unix"
)

// A rawMode switches a terminal between its original mode and raw mode, in which each key arrives at once and
// unchanged.
type rawMode struct {
	fd       int
	original *readline.State // nil unless raw mode is on
}

// enter switches to raw mode. If raw mode is on already, enter sets it again, because another program may have changed
// it. exit still restores the original mode.
func (r *rawMode) enter() error {
	state, err := readline.MakeRaw(r.fd)
	if err == nil && r.original == nil {
		r.original = state
	}
	return err
}

func (r *rawMode) exit() error {
	if r.original == nil {
		return nil
	}
	state := r.original
	r.original = nil
	return readline.Restore(r.fd, state)
}

// withTerminalReleased lends the terminal to fn. It leaves the line on the screen and restores the
// terminal's original mode. After fn, it returns to raw mode and starts a new row, where the next
// draw shows the line again.
func (e *lineEditor) withTerminalReleased(fn func()) {
	cursor := e.buffer.cursor
	e.buffer.cursor = len(e.buffer.text)
	e.draw(false)
	_ = e.screen.endLine("")
	e.buffer.cursor = cursor

	_ = e.term.ExitRawMode()
	fn()
	_ = e.term.EnterRawMode()

	_ = e.startNewRow()
}

// suspendTimeout is how long the process may take to stop itself.
const suspendTimeout = 200 * time.Millisecond

// suspend handles Ctrl-Z: it stops the process group with SIGTSTP, and returns when the group is
// continued. In raw mode, the terminal does not send that signal itself.
func (e *lineEditor) suspend() {
	e.withTerminalReleased(func() {
		select {
		case <-e.continued: // left over from an earlier suspension
		default:
		}

		e.suspended.Store(true)
		defer e.suspended.Store(false)
		if err := unix.Kill(0, unix.SIGTSTP); err != nil {
			return
		}

		// Wait for SIGCONT, because the stop may take effect only a moment after Kill has returned.
		// The wait needs a timeout, because the kernel ignores SIGTSTP in an orphaned process
		// group. But the clock keeps running while the process is stopped, so the timeout is
		// divided into steps: the stop uses up only one of them, and SIGCONT arrives in the next.
		for range 10 {
			select {
			case <-e.continued:
				return
			case <-time.After(suspendTimeout / 10):
			}
		}
	})
}

// editExternally opens the line in an external editor. The result is not run until Enter is pressed.
func (e *lineEditor) editExternally() {
	if e.Edit == nil || e.asking {
		return
	}
	var text string
	var err error
	e.withTerminalReleased(func() { text, err = e.Edit(e.buffer.text) })
	if err != nil {
		e.message = err.Error()
		return
	}
	e.buffer.setText(text)
}

// terminalSize returns the size of the terminal in columns and rows, or 80 and 24 if the terminal does not know it.
func (e *lineEditor) terminalSize() (width, height int) {
	width, height, err := readline.GetSize(int(e.In.Fd()))
	if err != nil || width <= 0 || height <= 0 {
		return 80, 24
	}
	return width, height
}

// watchSignals runs in its own goroutine until Close, and passes SIGWINCH and SIGCONT on to the
// goroutine that is reading a line.
func (e *lineEditor) watchSignals() {
	for s := range e.signals {
		switch {
		case s == unix.SIGWINCH: // waking the editor is enough: it redraws at the new size
		case e.suspended.Load(): // the SIGCONT that suspend is waiting for
			select {
			case e.continued <- struct{}{}:
			default:
			}
			continue
		default: // a SIGCONT after another program has stopped the process
			e.resumed.Store(true)
		}
		e.input.wake()
	}
}
