//go:build unix

// Package screentest is a terminal for tests: a pseudo-terminal and what a person would see on it.
//
// A test types keys and then waits for the screen that it expects, so it needs no sleeps:
//
//	term := screentest.Start(t, 80, 24, cmd)
//	term.Type("get k")
//	term.WaitLine("db> get k|") // the bar marks the cursor
//	term.Finish("\r")
//	term.WaitText("value")
//
// A line editor turns bracketed paste on when it begins a line, and off when the line ends. The
// Terminal watches for those codes to tell one line from the next.
//
// Other programs should not use this package.
package screentest

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/clipperhouse/displaywidth"
	"github.com/creack/pty"
	"golang.org/x/sys/unix"
)

// Patience is how long a wait may take before the test fails. It is generous, to allow for busy
// machines. A test that passes does not wait that long.
const Patience = 3 * time.Minute

// A Terminal is a pseudo-terminal at which a test plays the user. It records the program's output,
// and replays it through an emulator to compute the screen. Its methods fail the test on an error
// or a timeout, so call them from the test's goroutine.
type Terminal struct {
	TTY *os.File // the program's side; Start closes it once the process has it

	t       *testing.T
	person  *os.File   // the user's side (the master)
	mu      sync.Mutex // guards all below
	changed *sync.Cond // signalled after each read, and when a wait times out
	out     []byte     // all output of the program
	sizes   []size     // the initial size, and one entry for each Resize
	closed  bool       // reading has failed, so no more output will arrive

	// finished is the length of out at the latest call of Finish, or -1 before the first call. That
	// line has ended once pastesOff appears after this offset.
	finished int
}

// A size is the size of the terminal for the output from the offset from on.
type size struct {
	from, columns, rows int
}

// New opens a terminal of the given size, and closes it when the test ends. It skips the test if
// the system cannot open a pseudo-terminal.
func New(t *testing.T, columns, rows int) *Terminal {
	t.Helper()
	blocking, tty, err := pty.Open()
	if err != nil {
		t.Skipf("no pseudo-terminal: %v", err)
	}
	person, err := unblocked(blocking)
	if err != nil {
		t.Fatal(err)
	}

	term := &Terminal{TTY: tty, t: t, person: person, sizes: []size{{0, columns, rows}}, finished: -1}
	term.changed = sync.NewCond(&term.mu)
	term.setSize(columns, rows)
	go term.read()
	t.Cleanup(func() {
		person.Close()
		tty.Close()
	})
	return term
}

// Start starts p on a new terminal, and kills it when the test ends.
func Start(t *testing.T, columns, rows int, p *exec.Cmd) *Terminal {
	t.Helper()
	term := New(t, columns, rows)
	p.Stdin, p.Stdout, p.Stderr = term.TTY, term.TTY, term.TTY
	// Make it the controlling terminal of a new session, so that keys such as Ctrl-C send signals.
	p.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = p.Process.Kill()
		_ = p.Wait()
	})
	term.TTY.Close()
	return term
}

// unblocked closes f and returns a non-blocking duplicate. Unlike f, the duplicate can be closed
// while a goroutine is reading it.
func unblocked(f *os.File) (*os.File, error) {
	fd, err := unix.FcntlInt(f.Fd(), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	if err := unix.SetNonblock(fd, true); err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), f.Name()), f.Close()
}

func (term *Terminal) setSize(columns, rows int) {
	term.t.Helper()
	term.control(func(fd int) error {
		return unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Col: uint16(columns), Row: uint16(rows)})
	})
}

// control calls do with the descriptor of the user's side, and fails the test if do fails.
func (term *Terminal) control(do func(fd int) error) {
	term.t.Helper()
	conn, err := term.person.SyscallConn()
	if err != nil {
		term.t.Fatal(err)
	}
	var doErr error
	err = conn.Control(func(fd uintptr) { doErr = do(int(fd)) })
	if err := errors.Join(err, doErr); err != nil {
		term.t.Fatal(err)
	}
}

// read collects the program's output until the terminal is closed. It runs in its own goroutine.
func (term *Terminal) read() {
	buffer := make([]byte, 4096)
	for {
		n, err := term.person.Read(buffer)
		term.mu.Lock()
		term.out = append(term.out, buffer[:n]...)
		term.closed = err != nil
		term.changed.Broadcast()
		term.mu.Unlock()
		if err != nil {
			return
		}
	}
}

// Type types keys into a line editor. It first waits until the terminal is in raw mode and, after
// Finish, until the next line has begun. Any earlier, the terminal itself might act on keys such as
// Ctrl-C, as it does while a command runs. To type at such a time, use TypeNow.
func (term *Terminal) Type(keys string) {
	term.t.Helper()
	term.await("a program that edits a line", func() bool { return term.lineBegun() && term.isRaw() })
	term.TypeNow(keys)
}

// Finish is Type for keys of which the last ends the line, such as Enter or Ctrl-C. Later calls of
// Wait ignore the screen until the line has ended, so that they do not match an earlier state. The
// program must use bracketed paste while it edits a line.
func (term *Terminal) Finish(keys string) {
	term.t.Helper()
	term.await("a program that edits a line", func() bool { return term.lineBegun() && term.isRaw() })
	term.mu.Lock()
	term.finished = len(term.out)
	term.mu.Unlock()
	term.TypeNow(keys)
}

// TypeNow types keys at once, whatever the mode of the terminal. Use it for a running command that
// does not edit a line, or to type ahead of the next prompt.
func (term *Terminal) TypeNow(keys string) {
	term.t.Helper()
	if _, err := term.person.WriteString(keys); err != nil {
		term.t.Fatal(err)
	}
}

// The codes that turn bracketed paste on and off.
const (
	pastesOn  = "\x1b[?2004h"
	pastesOff = "\x1b[?2004l"
)

// lineEnded reports whether the line of the latest Finish, if any, has ended. term.mu must be held.
func (term *Terminal) lineEnded() bool {
	return term.finished < 0 || bytes.Contains(term.out[term.finished:], []byte(pastesOff))
}

// lineBegun reports whether a new line has begun since the latest Finish, or Finish has not been
// called. term.mu must be held.
func (term *Terminal) lineBegun() bool {
	if term.finished < 0 {
		return true
	}
	_, after, ended := bytes.Cut(term.out[term.finished:], []byte(pastesOff))
	return ended && bytes.Contains(after, []byte(pastesOn))
}

// isRaw reports whether the terminal passes on each key at once, rather than whole lines.
func (term *Terminal) isRaw() bool {
	raw := false
	term.control(func(fd int) error {
		mode, err := unix.IoctlGetTermios(fd, getMode)
		raw = err == nil && mode.Lflag&unix.ICANON == 0
		return err
	})
	return raw
}

// Hangup closes the terminal, as if the user had closed its window.
func (term *Terminal) Hangup() { term.person.Close() }

// Resize changes the size of the terminal, which sends SIGWINCH to a program begun by Start.
func (term *Terminal) Resize(columns, rows int) {
	term.t.Helper()
	term.mu.Lock()
	term.sizes = append(term.sizes, size{len(term.out), columns, rows})
	term.mu.Unlock()
	term.setSize(columns, rows)
}

// Output returns all output so far, including its escape sequences.
func (term *Terminal) Output() string {
	term.mu.Lock()
	defer term.mu.Unlock()
	return string(term.out)
}

// Provoke types keys, waits for a new occurrence of answer in the output, and returns all output so
// far. For example, a test can type an unbound key and wait for the bell, to be sure that the
// program has handled the keys before it.
func (term *Terminal) Provoke(keys, answer string) string {
	term.t.Helper()
	had := strings.Count(term.Output(), answer)
	term.Type(keys)
	var out string
	term.await("output "+answer, func() bool {
		out = string(term.out)
		return strings.Count(out, answer) > had
	})
	return out
}

// Screen returns what the terminal shows now.
func (term *Terminal) Screen() Screen {
	term.mu.Lock()
	defer term.mu.Unlock()
	return term.screen()
}

// screen replays all output and resizes through a new emulator. term.mu must be held.
func (term *Terminal) screen() Screen {
	e := newEmulator(term.sizes[0].columns, term.sizes[0].rows)
	out := string(term.out[:whole(string(term.out))])
	from := 0
	for _, s := range term.sizes[1:] {
		// If the resize fell inside an escape sequence or a character, apply it just before that.
		to := max(whole(out[:min(s.from, len(out))]), from)
		e.write(out[from:to])
		e.resize(s.columns, s.rows)
		from = to
	}
	e.write(out[from:])
	return e.screen()
}

// Wait waits until ok accepts the screen, and returns that screen. what describes the expectation
// for the failure message. Wait also fails the test if the program has sent an escape sequence that
// the emulator does not know. ok runs under the lock, so it must not call methods of term.
func (term *Terminal) Wait(what string, ok func(Screen) bool) Screen {
	term.t.Helper()
	var s Screen
	term.await(what, func() bool {
		if !term.lineEnded() {
			return false
		}
		s = term.screen()
		if s.Unknown != "" {
			term.t.Fatalf("the program sent %q, which is no code for every terminal", s.Unknown)
		}
		return ok(s)
	})
	return s
}

// await waits until so returns true. It calls so with term.mu held, at once and after each piece of
// output. It fails the test if the output ends or Patience runs out first.
func (term *Terminal) await(what string, so func() bool) {
	term.t.Helper()
	late := false
	timer := time.AfterFunc(Patience, func() {
		term.mu.Lock()
		defer term.mu.Unlock()
		late = true
		term.changed.Broadcast()
	})
	defer timer.Stop()

	term.mu.Lock()
	defer term.mu.Unlock()
	for !so() {
		if term.closed || late {
			term.t.Fatalf("the terminal should show %s, it shows\n%s\noutput ends %q", what, term.screen(), term.out[max(len(term.out)-300, 0):])
		}
		term.changed.Wait()
	}
}

// WaitLine waits until the cursor's row shows marked. The first | in marked is not part of the
// text, but gives the position of the cursor. Without one, the cursor must be at the end.
func (term *Terminal) WaitLine(marked string) Screen {
	term.t.Helper()
	before, after, _ := strings.Cut(marked, "|")
	want, column := strings.TrimRight(before+after, " "), Width(before)
	return term.Wait("the line "+marked, func(s Screen) bool { return s.Line() == want && s.Column == column })
}

// WaitScreen waits until the screen shows exactly this text, apart from empty rows at the bottom.
func (term *Terminal) WaitScreen(text string) Screen {
	term.t.Helper()
	return term.Wait(text, func(s Screen) bool { return strings.TrimRight(strings.Join(s.Rows, "\n"), "\n") == text })
}

// WaitText waits until text appears anywhere on the screen.
func (term *Terminal) WaitText(text string) Screen {
	term.t.Helper()
	return term.Wait(text, func(s Screen) bool { return strings.Contains(strings.Join(s.Rows, "\n"), text) })
}

// WaitOutput waits until the raw output contains text, whether or not it is visible.
func (term *Terminal) WaitOutput(text string) {
	term.t.Helper()
	term.Wait("output "+text, func(Screen) bool { return bytes.Contains(term.out, []byte(text)) })
}

// Width returns the number of columns that text takes on a terminal.
func Width(text string) int { return displaywidth.String(text) }
