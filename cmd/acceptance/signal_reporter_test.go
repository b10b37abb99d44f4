package acceptance

import (
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// reporterFlag makes the test binary run reportSignals instead of the tests.
	reporterFlag = "--report-signals"

	// reporterTerminated is the exit status of reportSignals after SIGTERM.
	reporterTerminated = 9
)

// testBinary returns the path of the running test binary.
func testBinary(t *testing.T) string {
	t.Helper()
	path, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// reportSignals prints the process ID, and then the name of each signal that arrives, until SIGTERM.
// A script cannot do this reliably, because bash can miss a signal while its trap for the same
// signal is still running.
func reportSignals() (status int) {
	signals := make(chan os.Signal, 16)
	for _, sig := range []os.Signal{syscall.SIGHUP, syscall.SIGINT, syscall.SIGUSR1, syscall.SIGTERM} {
		// Notify would hide that kvsh has left SIGHUP or SIGINT ignored. Go preserves an inherited
		// SIG_IGN only for these two.
		if signal.Ignored(sig) {
			fmt.Fprintln(os.Stderr, "started with an ignored signal:", sig)
			return 1
		}
		signal.Notify(signals, sig)
	}
	fmt.Println(os.Getpid())

	for {
		select {
		case sig := <-signals:
			if sig == syscall.SIGTERM {
				return reporterTerminated
			}
			fmt.Println(unix.SignalName(sig.(syscall.Signal)))
		case <-time.After(3 * time.Minute):
			fmt.Fprintln(os.Stderr, "timed out waiting for a signal")
			return 1
		}
	}
}
