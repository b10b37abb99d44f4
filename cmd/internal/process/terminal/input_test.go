package terminal

import (
	"context"
	"io"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"kvsh/cmd/internal/process/proc"
)

// noSignals stands for a process that receives none.
type noSignals struct{ *proc.SignalWatcher }

func (noSignals) CatchUp() {}

// The pause at the end of a pipe depends only on how long reads were blocked, and a signal that comes during the pause still
// counts. The clock of this test is a fake one.
func TestPauseAtTheEndOfAPipe(t *testing.T) {
	const signalAfter = 30 * time.Millisecond
	for _, c := range []struct {
		blocked, pause time.Duration
		err            error
	}{
		{0, 0, io.EOF},
		{10 * time.Millisecond, 0, io.EOF},
		{100 * time.Millisecond, 10 * time.Millisecond, io.EOF},
		{time.Minute, signalAfter, context.Canceled},
	} {
		r, w, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		if _, err := w.WriteString("x"); err != nil {
			t.Fatal(err)
		}
		w.Close()
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			term := New(Streams{In: r, Signals: noSignals{}})
			term.Running = ctx
			in := term.In.(*interruptibleReader)
			in.blocked = c.blocked
			if _, err := in.Read(make([]byte, 1)); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Hour) // kvsh works on the input
			defer time.AfterFunc(signalAfter, cancel).Stop()
			began := time.Now()
			_, err := in.Read(make([]byte, 1))
			if pause := time.Since(began); err != c.err || pause != c.pause {
				t.Errorf("blocked for %v: Read() = %v after %v, want %v after %v", c.blocked, err, pause, c.err, c.pause)
			}
		})
	}
}
