package proc

import (
	"context"
	"os"
	"os/signal"
	"runtime"
	"syscall"
	"testing"
)

// A signal has taken effect when CatchUp returns, and CatchUp itself cancels nothing.
func TestCatchUp(t *testing.T) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	for range 20 {
		ctx, cancel := context.WithCancelCause(t.Context())
		w := &SignalWatcher{Cancel: cancel}
		w.CatchUp()
		if ctx.Err() != nil {
			t.Fatalf("without a signal, the context has ended: %v", context.Cause(ctx))
		}
		if err := syscall.Tgkill(os.Getpid(), syscall.Gettid(), syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
		w.CatchUp()
		got := context.Cause(ctx)
		signal.Stop(w.signals)
		if want := CauseOf(syscall.SIGTERM); got != want {
			t.Fatalf("after SIGTERM, Cause() = %v, want %v", got, want)
		}
	}
}
