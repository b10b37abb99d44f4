package child

import (
	"bufio"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/process/proc"
	"kvsh/cmd/internal/process/terminal"
)

// A second signal that the run has passed on does not end kvsh, even if the program exits before the
// signal watcher gets to it.
func TestForwardedSignalSparesKvsh(t *testing.T) {
	// The test signals itself, so it needs a process of its own.
	const inSubprocess = "KVSH_TEST_SUBPROCESS"
	if os.Getenv(inSubprocess) == "" {
		t.Parallel()
		c := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		c.Env = append(os.Environ(), inSubprocess+"=1")
		if out, err := c.CombinedOutput(); err != nil {
			t.Fatalf("the subprocess failed: %v\n%s", err, out)
		}
		return
	}

	// The watcher stalls at the first signal, as it can on a busy machine.
	stalled := make(chan struct{})
	watcher := &proc.SignalWatcher{Cancel: func(error) {
		close(stalled)
		time.Sleep(500 * time.Millisecond)
	}}
	watcher.Watch()
	defer watcher.End()

	out, stdout := pipe(t)
	run, err := Start(t.Context(), terminal.New(terminal.Streams{Signals: watcher}), Command{
		Words:  []string{"sh", "-c", `trap '' HUP; echo ready; exec sleep 600`},
		Stdout: stdout,
		Stderr: os.Stderr,
		Policy: Transparent,
	})
	if err != nil {
		t.Fatal(err)
	}
	stdout.Close()
	s := &script{Run: run, out: bufio.NewReader(out)}
	s.wantLine(t, "ready")

	_ = syscall.Kill(os.Getpid(), syscall.SIGHUP)
	<-stalled
	_ = syscall.Kill(os.Getpid(), syscall.SIGTERM)
	s.wantResult(t, exit.Terminated, nil)
}
