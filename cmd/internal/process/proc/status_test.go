package proc

import (
	"bytes"
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/local"
	"kvsh/engine/progress"
)

// A fakeTerminal is a writer for several goroutines.
type fakeTerminal struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (f *fakeTerminal) Write(p []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.b.Write(p)
}

// screen is what stands on a terminal of one line after all that was written.
func (f *fakeTerminal) screen() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	text := f.b.String()
	return text[strings.LastIndex(text, eraseLine)+len(eraseLine)*min(strings.Count(text, eraseLine), 1):]
}

func (f *fakeTerminal) all() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.b.String()
}

// The line appears after a second, is rewritten in place, comes back below remarks, and is erased at the end.
func TestProgressOnATerminal(t *testing.T) { synctest.Test(t, testProgressOnATerminal) }

func testProgressOnATerminal(t *testing.T) {
	var term fakeTerminal
	l := StartStatusLine(&term, "check")
	step := func(d time.Duration) {
		time.Sleep(d)
		synctest.Wait() // until the last tick has been drawn
	}
	ctx := l.Context(context.Background())
	if ctx == context.Background() {
		t.Error("the context carries no progress")
	}
	l.tell(progress.Progress{Doing: "verify", Total: 4 << 20, Bytes: true})
	step(900 * time.Millisecond)
	if got := term.all(); got != "" {
		t.Errorf("within a second it wrote %q, want nothing", got)
	}
	l.tell(progress.Progress{Doing: "verify", Done: 1 << 20, Total: 4 << 20, Bytes: true})
	step(1100 * time.Millisecond)
	if got, want := term.screen(), "check: verify 25 %, 1.0 MiB of 4.0 MiB, 512.0 KiB/s, 6s left"; got != want {
		t.Errorf("the line is %q, want %q", got, want)
	}
	n, err := l.Write(&term, []byte("a remark\n"))
	if n != 9 || err != nil || !strings.HasSuffix(term.all(), eraseLine+"a remark\n") {
		t.Errorf("above = %d, %v, and the terminal has %q", n, err, term.all())
	}
	step(100 * time.Millisecond)
	if !strings.HasPrefix(term.screen(), "check: verify") {
		t.Errorf("after a remark the line is %q", term.screen())
	}
	l.End()
	l.End()
	l.draw()
	if got := term.screen(); got != "" {
		t.Errorf("%q is left on the terminal", got)
	}
	if strings.Contains(strings.ReplaceAll(term.all(), "a remark\n", ""), "\n") {
		t.Errorf("progress wrote a newline: %q", term.all())
	}
}

func TestProgressLine(t *testing.T) {
	for _, c := range []struct {
		at   progress.Progress
		took time.Duration
		want string
	}{
		{progress.Progress{Doing: "read", Bytes: true}, time.Second, "x: read"},
		{progress.Progress{Doing: "read", Done: 3 << 20, Bytes: true}, 2 * time.Second, "x: read 3.0 MiB, 1.5 MiB/s"},
		{progress.Progress{Doing: "write", Total: 100}, time.Second, "x: write 0 %, 0 of 100"},
		{progress.Progress{Doing: "write", Done: 50_000, Total: 2_000_000}, time.Second, "x: write 2 %, 50,000 of 2,000,000, 50,000/s, 39s left"},
		{progress.Progress{Doing: "write", Done: 120, Total: 100}, time.Second, "x: write 100 %, 100 of 100, 100/s, 0s left"},
		{progress.Progress{Doing: "write", Done: 1, Total: 1 << 60}, time.Hour, "x: write 0 %, 1 of 1,152,921,504,606,846,976, 0/s"},
	} {
		if got := text("x", c.at, c.took); got != c.want {
			t.Errorf("text(%+v, %v) = %q, want %q", c.at, c.took, got, c.want)
		}
	}
}

// What is read is counted, in every family.
func TestProgressOfScans(t *testing.T) {
	store := local.Memory(local.Options{})
	ctx := t.Context()
	if err := store.Update(ctx, func(tx engine.Tx) error {
		for _, key := range []string{"a", "b", "c"} {
			if err := tx.Set(key, nil); err != nil {
				return err
			}
		}
		return tx.In("drafts").Set("d", nil)
	}); err != nil {
		t.Fatal(err)
	}
	l := newLine(&fakeTerminal{}, "hash", time.Now)
	if err := store.View(ctx, func(tx engine.Tx) error {
		want, _, err := history.Hash(tx)
		if err != nil {
			return err
		}
		got, _, err := history.Hash(l.Scanning(tx))
		if got != want {
			t.Errorf("the digest of what is counted = %v, want %v", got, want)
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	if n := l.read(); n != 4 {
		t.Errorf("%d entries were counted, want 4", n)
	}
	var none *StatusLine
	if err := store.View(ctx, func(tx engine.Tx) error {
		if none.Scanning(tx) != tx {
			t.Error("with nobody to see it something is counted")
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
}

// After data on the terminal, the line comes back only when the data has ended its own line.
func TestProgressBesideData(t *testing.T) {
	var term fakeTerminal
	now := time.Unix(1_770_000_000, 0)
	l := newLine(&term, "grep", func() time.Time { return now })
	close(l.gone)
	l.follow(progress.Progress{Doing: "read"}, func() int64 { return 5 })
	now = now.Add(2 * time.Second)
	for _, c := range []struct{ data, want string }{
		{"", "grep: read 5, 2/s"},
		{"a 1\n", "a 1\n"},
		{"", "grep: read 5, 2/s"},
		{"b ", "b "},
		{"", "b "}, // the line would go over it
		{"2\n", "b 2\n"},
		{"", "grep: read 5, 2/s"},
	} {
		if c.data == "" {
			l.draw()
		} else if _, err := l.Write(&term, []byte(c.data)); err != nil {
			t.Fatal(err)
		}
		if got := term.screen(); got != c.want {
			t.Errorf("after %q the terminal shows %q, want %q", c.data, got, c.want)
		}
	}
	l.End()
}
