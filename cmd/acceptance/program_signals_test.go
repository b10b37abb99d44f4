package acceptance

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"kvsh/repl/screentest"

	"golang.org/x/sys/unix"
)

const exitQuit = 128 + int(syscall.SIGQUIT)

// trapScript prints the name of the first signal that it gets, and exits with 0.
const trapScript = `sleep 600 >/dev/null 2>&1 &
for name in HUP INT TERM QUIT USR1 USR2 ALRM WINCH; do
	trap "echo got $name >&2; kill -9 $!; wait; exit 0" $name
done
echo partial; echo ready >&2; wait`

// startTrapped starts kvsh in a process group of its own, and in a directory in which "sh trap" runs
// trapScript. The result reads its stderr.
func startTrapped(t *testing.T, path string, args ...string) *testWorker {
	t.Helper()
	p := kvshProcess(t, path, append([]string{"-q"}, args...)...)
	p.Dir = trapDirectory(t)
	out, in := testPipe(t)
	defer in.Close()
	p.Stderr, p.SysProcAttr = in, &syscall.SysProcAttr{Setpgid: true}
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	hung := time.AfterFunc(2*time.Minute, func() { _ = syscall.Kill(-p.Process.Pid, syscall.SIGKILL) })
	t.Cleanup(func() {
		if p.ProcessState == nil {
			hung.Reset(0)
			_ = p.Wait()
		}
		hung.Stop()
	})
	return &testWorker{p, bufio.NewReader(out)}
}

func trapDirectory(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "trap"), []byte(trapScript), 0o600); err != nil {
		t.Fatal(err)
	}
	return dir
}

// wantStatus waits for kvsh, which must not have printed the stacks of Go.
func (w *testWorker) wantStatus(t *testing.T, want int) {
	t.Helper()
	rest, _ := io.ReadAll(w.out)
	if got := exitStatus(w.Wait()); got != want || strings.Contains(string(rest), "goroutine ") {
		t.Errorf("kvsh exited with %d and printed %.200q, want %d and no stacks", got, rest, want)
	}
}

// The columns are the policies Ordinary, Patient, Job and Transparent of package child.
func TestEachSignalUnderEachPolicy(t *testing.T) {
	commands := []string{"memo", "lock x", "work -y k", "exec"}
	for name, row := range map[string]string{
		"HUP":   "stop    stop    stop   forward",
		"INT":   "stop    stop    stop   forward",
		"TERM":  "stop    stop    stop   forward",
		"QUIT":  "stop    stop    stop   forward",
		"USR1":  "forward forward ignore forward",
		"USR2":  "forward forward ignore forward",
		"ALRM":  "forward forward ignore forward",
		"WINCH": "forward forward ignore forward",
	} {
		for i, want := range strings.Fields(row) {
			t.Run(name+"/"+commands[i], func(t *testing.T) {
				t.Parallel()
				testReaction(t, commands[i], name, want)
			})
		}
	}
}

func testReaction(t *testing.T, command, signalName, want string) {
	// A stopped script fails, because it does not reach its second line.
	args := []string{"-c", command + " -- sh trap", "-c", "del k"}
	if command == "exec" {
		args = strings.Fields("exec --timeout 1h k -- sh trap")
	}
	path := testDirectory(t)
	w := startTrapped(t, path, args...)
	w.wantLine(t, "ready")

	_ = w.Process.Signal(unix.SignalNum("SIG" + signalName))
	if want == "ignore" {
		signalName = "TERM"
		_ = w.Process.Signal(syscall.SIGTERM)
	}
	w.wantLine(t, "got "+signalName)
	if want == "forward" {
		w.wantStatus(t, 0)
		return
	}
	w.wantStatus(t, 128+int(unix.SignalNum("SIG"+signalName)))
	if _, keys, _ := invoke(t, "", path, "list"); keys != "k\n" {
		t.Errorf("keys = %q, want only k", keys)
	}
}

// A program that has quit is not done, even if it exits with 0.
func TestQuitStoresNothing(t *testing.T) {
	programs := map[string]string{
		"exits": ". ./trap",

		// bash ignores SIGQUIT, so the shell must be gone before the test reads "ready".
		"dies": "ulimit -c 0; echo ready >ready; mkfifo endless; exec cat ready endless >&2",
	}
	for _, command := range []string{"memo", "try -y", "edit k", "work -y k", "watch --after 0"} {
		for ending, program := range programs {
			for target, sign := range map[string]int{"process": 1, "group": -1} {
				t.Run(fmt.Sprint(command, "/", ending, "/", target), func(t *testing.T) {
					t.Parallel()
					script := program
					if command == "try -y" {
						script = "kvsh -q set k partial; " + program
					}
					path := testDirectory(t)
					_, before, _ := invoke(t, "", path, "log")
					w := startTrapped(t, path, append(strings.Fields(command), "--", "sh", "-c", script)...)
					w.wantLine(t, "ready")
					_ = syscall.Kill(sign*w.Process.Pid, syscall.SIGQUIT)
					w.wantStatus(t, exitQuit)
					if _, after, _ := invoke(t, "", path, "log"); after != before {
						t.Errorf("log = %q, want %q", after, before)
					}
				})
			}
		}
	}
}

func TestQuitEndsAWorkerBetweenTries(t *testing.T) {
	path := addJobs(t, 1)
	w := startWorker(t, path, nil, "exit 1", "--tries", "100", "--quiet=false")
	if got := w.line(); !strings.Contains(got, "next in") {
		t.Fatalf("the worker printed %q, want a failed try", got)
	}
	_ = w.Process.Signal(syscall.SIGQUIT)
	w.wantStatus(t, exitQuit)
	wantKeys(t, path, "job:0\n")
}

func TestPromptOutlivesAProgramThatQuits(t *testing.T) {
	p := shellProcess(t)
	p.Dir = trapDirectory(t)
	kvshOutput(t, p.Args[1], "set", "k", "whole")
	term := screentest.Start(t, 60, 16, p)
	term.Finish("edit k -- sh trap\r")
	term.WaitText("ready")
	term.TypeNow("\x1c")
	term.WaitText("terminated")
	term.Finish("get k\r")
	term.WaitText("whole")
}
