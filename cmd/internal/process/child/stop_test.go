package child

import (
	"syscall"
	"testing"
	"time"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/process/proc"
)

// A program that outlives SIGQUIT by the grace period is neither killed nor counted as stopped.
func TestThreadDumpIsNoStop(t *testing.T) {
	setGrace(t, time.Nanosecond) // It is over before the signal is passed on.
	for _, policy := range []Policy{Ordinary, Patient} {
		s := startScript(t, Command{Lock: &Lock{}, Policy: policy}, `trap 'sleep 0.1; exit 0' QUIT; `+survivor+"echo ready; wait")
		s.wantLine(t, "ready")
		s.signals <- syscall.SIGQUIT
		s.wantResult(t, 0, nil)
		s.wantRest(t, "survived\n")
	}
}

// SIGUSR1 is not passed on to a program that has had it with its process group, or that the user
// has not named.
func TestWhoGetsNoForwardedSignal(t *testing.T) {
	for name, c := range map[string]Command{"group": {}, "wrapper": {IsWrapper: true}, "implied": {IsImplied: true}} {
		t.Run(name, func(t *testing.T) {
			if name == "group" && !proc.FlushSignals(func() {}) {
				t.Skip("in this build, an order can overtake a signal")
			}
			s := startScript(t, c, "echo ready; exec cat")
			s.wantLine(t, "ready")
			if name == "group" {
				_ = s.keeper.process.Process.Signal(syscall.SIGUSR1)
			}
			s.onSignal(syscall.SIGUSR1)
			s.cancel(proc.CauseOf(syscall.SIGTERM))
			s.wantResult(t, exit.Terminated, proc.CauseOf(syscall.SIGTERM))
		})
	}
}
