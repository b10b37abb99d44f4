package proc

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"iter"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"kvsh/engine"
	"kvsh/engine/progress"
	"kvsh/engine/remote/prefetch"
	"kvsh/format"

	"golang.org/x/term"
)

// A status line shows the progress of a slow command in one line of the terminal, which a goroutine
// redraws in place:
//
//	NAME: DOING PERCENT, DONE of TOTAL, RATE, TIME left
//
// A command works in steps, such as read or merge. The progress of the current step comes from the
// engine (see Context), or from a counter that is polled at each redraw (see Reading and Scanning).
// A command can also replace the whole text (see Say). Other output to the terminal must go through
// Write, which erases the line first.

const (
	StatusDelay = time.Second            // a command that ends sooner shows no status line
	every       = 100 * time.Millisecond // how often the line is rewritten
	width       = 79                     // in columns; a line that wraps could not be erased
)

// eraseLine puts the cursor at the start of the line and empties it.
const eraseLine = "\r\x1b[K"

// A StatusLine shows the progress of a command. Its exported methods may be called from any
// goroutine and, except for At, on a nil *StatusLine, which shows nothing.
type StatusLine struct {
	w     io.Writer
	name  string // the name of the command
	now   func() time.Time
	start time.Time // when the command began

	// The engine reports progress while it holds the write lock of a database. atMu is never held
	// during output, so that a blocked terminal cannot hold up the engine and other writers.
	atMu  sync.Mutex // guards at, read and since
	at    progress.Progress
	read  func() int64 // polls the value for at.Done; nil if the engine reports it
	since time.Time    // when the current step began

	mu    sync.Mutex // guards all below, and w
	words string     // the text from Say, shown in place of at if not empty
	shown bool       // the line is on the terminal
	drawn string     // the text of the line, if it is shown
	open  bool       // other output has left a line unfinished, which a redraw would erase
	ended bool       // End has been called

	modes *term.State // the terminal's settings at the start; nil if unknown

	ticker     *time.Ticker  // nil unless StartStatusLine made the line
	quit, gone chan struct{} // End closes quit, and run closes gone when it returns
}

// StartStatusLine starts a status line for the command name on the terminal w. The line appears
// after StatusDelay, once there is progress or a text to show. The caller must call End.
func StartStatusLine(w io.Writer, name string) *StatusLine {
	l := newLine(w, name, time.Now)
	l.modes, l.ticker = modesOf(w), time.NewTicker(every)
	go func() {
		defer l.ticker.Stop()
		l.run(l.ticker.C)
	}()
	return l
}

func newLine(w io.Writer, name string, now func() time.Time) *StatusLine {
	l := &StatusLine{w: w, name: format.Safe(name), now: now, start: now(), quit: make(chan struct{}), gone: make(chan struct{})}
	l.since = l.start
	return l
}

// run rewrites the line at each tick, until End is called.
func (l *StatusLine) run(ticks <-chan time.Time) {
	defer close(l.gone)
	for {
		select {
		case <-l.quit:
			return
		case <-ticks:
			l.draw()
		}
	}
}

// End erases the line and ends its updates. A second call does nothing.
func (l *StatusLine) End() {
	if l == nil {
		return
	}
	l.mu.Lock()
	ended := l.ended
	l.ended = true
	l.erase()
	l.mu.Unlock()
	if !ended {
		close(l.quit)
		<-l.gone
	}
}

// Active reports whether the line exists and has not ended.
func (l *StatusLine) Active() bool {
	if l == nil {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.ended
}

// Say replaces the text of the line with words, which must be ASCII because they are cut to width
// by bytes. An empty text erases the line and stops the redraws until Say is called with another
// text, so that an idle command uses no CPU.
func (l *StatusLine) Say(words string) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case words == "":
		l.ticker.Stop()
		l.erase()
	case l.words == "":
		l.ticker.Reset(every)
	}
	l.words = words[:min(len(words), width)]
}

// Context returns a context that makes the operations of the engine report their progress to l.
func (l *StatusLine) Context(ctx context.Context) context.Context {
	if l == nil {
		return ctx
	}
	return progress.With(ctx, l.tell)
}

// tell records a progress report from the engine.
func (l *StatusLine) tell(at progress.Progress) {
	l.atMu.Lock()
	defer l.atMu.Unlock()
	// Reports from concurrent goroutines may arrive out of order, so ignore one that goes backward
	// within a step. A count of 0 is not such a report: it starts the step again.
	if at.Doing == l.at.Doing && at.Total == l.at.Total && at.Done < l.at.Done && at.Done > 0 {
		return
	}
	if at.Doing != l.at.Doing || at.Done < l.at.Done {
		// A new step has begun, and its rate is measured from now.
		l.since = l.now()
	}
	l.at, l.read = at, nil
}

// follow starts the step at, whose progress is polled by calling read. It lasts until the next
// report from the engine.
func (l *StatusLine) follow(at progress.Progress, read func() int64) {
	if l == nil {
		return
	}
	l.atMu.Lock()
	defer l.atMu.Unlock()
	l.at, l.read, l.since = at, read, l.now()
}

// At returns the progress of the current step.
func (l *StatusLine) At() progress.Progress {
	at, _ := l.step()
	return at
}

// step returns the progress of the current step, and when it began.
func (l *StatusLine) step() (at progress.Progress, since time.Time) {
	l.atMu.Lock()
	defer l.atMu.Unlock()
	if l.read != nil {
		l.at.Done = l.read()
	}
	return l.at, l.since
}

// draw redraws the line if it is due and its text has changed.
func (l *StatusLine) draw() {
	l.mu.Lock()
	defer l.mu.Unlock()
	at, since := l.step()
	now := l.now()
	if l.ended || l.open || now.Sub(l.start) < StatusDelay || (at.Doing == "" && l.words == "") {
		return
	}

	// A command that calls Say may be running programs that share the terminal. If the terminal's
	// settings have changed, one of them is probably prompting for a password on this line, and a
	// redraw would erase its prompt.
	line := cmp.Or(l.words, text(l.name, at, now.Sub(since)))
	isCurrent := l.shown && line == l.drawn
	if isCurrent || (l.words != "" && l.modesHaveChanged()) {
		return
	}
	// Ignore errors: a broken terminal must not make the command fail.
	_, _ = io.WriteString(l.w, eraseLine+line)
	l.shown, l.drawn = true, line
}

func (l *StatusLine) modesHaveChanged() bool {
	modes := modesOf(l.w)
	return modes != nil && l.modes != nil && *modes != *l.modes
}

// modesOf returns the settings of the terminal w, such as echo, or nil if w is not a terminal.
func modesOf(w io.Writer) *term.State {
	f, ok := w.(*os.File)
	if !ok {
		return nil
	}
	modes, _ := term.GetState(int(f.Fd()))
	return modes
}

// erase removes the line from the terminal. The caller holds mu.
func (l *StatusLine) erase() {
	if l.shown {
		_, _ = io.WriteString(l.w, eraseLine)
		l.shown = false
	}
}

// Write erases the line and writes b to w, which is the same terminal. The line comes back at the
// next tick, or later if b does not end in a newline.
func (l *StatusLine) Write(w io.Writer, b []byte) (int, error) {
	if l == nil {
		return w.Write(b)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.erase()
	n, err := w.Write(b)
	if n > 0 {
		l.open = b[n-1] != '\n'
	}
	return n, err
}

// text formats the line for the step at, which has run for the duration took: how much is done, how
// fast, and the time left if the total is known.
func text(name string, at progress.Progress, took time.Duration) string {
	amount := func(n int64) string {
		if at.Bytes {
			return format.HumanSize(n)
		}
		return format.HumanCount(n)
	}

	line := name + ": " + at.Doing
	if at.Done == 0 && at.Total == 0 {
		return line
	}

	var parts []string
	done := amount(at.Done)
	if at.Total > 0 {
		at.Done = min(at.Done, at.Total)
		parts = append(parts, fmt.Sprintf("%d %%", 100*at.Done/at.Total))
		done = amount(at.Done) + " of " + amount(at.Total)
	}
	parts = append(parts, done)

	// The floor of a millisecond avoids a division by zero. An estimate of 1e6 seconds (over 11
	// days) or more is not shown.
	if rate := float64(at.Done) / max(took.Seconds(), 0.001); at.Done > 0 {
		parts = append(parts, amount(int64(rate))+"/s")
		if left := float64(at.Total-at.Done) / rate; at.Total > 0 && left < 1e6 {
			parts = append(parts, format.HumanDuration(time.Duration(left*float64(time.Second)).Round(time.Second))+" left")
		}
	}

	line += " " + strings.Join(parts, ", ")
	if len(line) > width {
		line = line[:width]
	}
	return line
}

// Reading starts a step that shows how many bytes of in have been read. The caller must read from
// the returned reader instead of in. f is the file behind in, or nil; if it is a regular file, its
// size is the total.
func (l *StatusLine) Reading(in io.Reader, f *os.File) io.Reader {
	if l == nil {
		return in
	}
	at := progress.Progress{Doing: "read", Bytes: true}
	if f != nil {
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
			at.Total = info.Size()
		}
	}
	r := &countingReader{r: in}
	l.follow(at, r.n.Load)
	return r
}

type countingReader struct {
	r io.Reader
	n atomic.Int64
}

func (c *countingReader) Read(b []byte) (int, error) {
	n, err := c.r.Read(b)
	c.n.Add(int64(n))
	return n, err
}

// Scanning starts a step that shows how many entries have been scanned. The caller must scan
// through the returned transaction instead of tx.
func (l *StatusLine) Scanning(tx engine.Tx) engine.Tx {
	if l == nil {
		return tx
	}
	counted := &countingTx{tx, new(atomic.Int64)}
	l.follow(progress.Progress{Doing: "read"}, counted.n.Load)
	return counted
}

type countingTx struct {
	engine.Tx
	n *atomic.Int64 // entries scanned, shared with the transactions that In returns
}

func (t *countingTx) In(family string) engine.Tx { return &countingTx{t.Tx.In(family), t.n} }

// Prefetch forwards an optional method, which embedding engine.Tx would hide.
func (t *countingTx) Prefetch(keys []string) { prefetch.Keys(t.Tx, keys) }

func (t *countingTx) Scan(r engine.Range) iter.Seq2[engine.Entry, error] {
	return func(yield func(engine.Entry, error) bool) {
		for e, err := range t.Tx.Scan(r) {
			t.n.Add(1)
			if !yield(e, err) {
				return
			}
		}
	}
}
