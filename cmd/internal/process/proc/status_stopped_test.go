package proc

import (
	"io"
	"testing"
	"time"

	"kvsh/engine/progress"
)

// The engine can report progress while the terminal accepts no output, as after Ctrl-S. Otherwise, this test deadlocks.
func TestProgressOnStoppedTerminal(t *testing.T) {
	screen, terminal := io.Pipe()
	defer screen.Close()
	l := newLine(terminal, "undo", time.Now)
	l.start = l.start.Add(-StatusDelay)
	l.tell(progress.Progress{Doing: "find"})
	go l.draw()
	if _, err := screen.Read(make([]byte, 1)); err != nil { // draw now waits to write the rest
		t.Fatal(err)
	}
	want := progress.Progress{Doing: "write"}
	l.tell(want)
	if got := l.At(); got != want {
		t.Errorf("At() = %v, want %v", got, want)
	}
}
