package acceptance

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"kvsh/cmd/internal/message/exit"
	"kvsh/scripts/testenv"
)

// busyScript starts three processes, each of which prints its name if it lives until its gate opens. The script waits for its
// step even after a signal, and leaves the other two behind. Descriptor 5 stays open only in kvsh and its keeper.
const busyScript = `exec >&2 5>&-
(echo ready; read line <&3; echo server) &
setsid sh -c 'echo ready; read line <&3; echo daemon' &
(echo ready; read line <&4; echo step) &
trap 'echo stopping; wait $!; exit 1' INT TERM HUP
echo ready; wait $!; exit $0`

// This is the counterpart of TestNeverTwoAtOnce. However a run ends, kvsh signals neither a child of the living program nor a
// daemon. It signals what the program leaves behind only if the program was stopped under a lock that covers its processes.
func TestWhatMustSurviveSurvives(t *testing.T) {
	t.Parallel()
	testenv.Need(t, "setsid")
	var cells sync.WaitGroup // they mostly wait, so more of them run at once than t.Parallel would allow
	for _, command := range []string{"lock a", "lock --close a", "work -y k", "memo", "exec --timer k", "try"} {
		for _, event := range []string{"success", "failure", "SIGINT", "SIGTERM", "SIGHUP", "SIGKILL"} {
			cells.Go(func() {
				t.Run(command+"/"+event, func(t *testing.T) {
					got, want := survivorsOf(t, command, event), []string{"daemon", "server", "step"}
					if strings.HasPrefix(event, "SIG") && (command == "lock a" || command == "work -y k") {
						want = []string{"daemon", "step"}
						if runtime.GOOS != "linux" { // the keeper may not have seen the server
							got = slices.DeleteFunc(got, func(name string) bool { return name == "server" })
						}
					}
					if !slices.Equal(got, want) {
						t.Errorf("survivors = %q, want %q", got, want)
					}
				})
			})
		}
	}
	cells.Wait()
}

// survivorsOf runs busyScript under a command of kvsh, and returns the sorted names of the processes that outlive the event.
func survivorsOf(t *testing.T, command, event string) (names []string) {
	status := map[bool]string{true: "0", false: "1"}[event == "success"]
	p := kvshProcess(t, testDirectory(t), append(strings.Fields(command), "--", "sh", "-c", busyScript, status)...)
	gate, openGate := testPipe(t)
	stepGate, finishStep := testPipe(t)
	kvshEnded, heldByKvsh := testPipe(t)
	out, in := testPipe(t)
	p.Stderr, p.ExtraFiles, p.SysProcAttr = in, []*os.File{gate, stepGate, heldByKvsh}, &syscall.SysProcAttr{Setpgid: true}
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	defer p.Wait()
	in.Close()
	heldByKvsh.Close()
	lines := bufio.NewScanner(out)
	await := func(text string) {
		for lines.Scan() && !strings.Contains(lines.Text(), text) {
			if slices.Contains([]string{"daemon", "server", "step"}, lines.Text()) {
				names = append(names, lines.Text())
			}
		}
	}
	for range 4 {
		await("ready")
	}

	pid := p.Process.Pid
	switch event {
	case "SIGINT": // from a terminal
		_ = syscall.Kill(-pid, syscall.SIGINT)
	case "SIGTERM":
		_ = syscall.Kill(pid, syscall.SIGTERM)
	case "SIGHUP":
		_ = syscall.Kill(pid, syscall.SIGHUP)
	case "SIGKILL":
		_ = syscall.Kill(pid, syscall.SIGKILL)
	}
	if strings.HasPrefix(event, "SIG") {
		await("stopping")
	}
	finishStep.Close()
	if event == "failure" && (command == "lock a" || command == "work -y k") && runtime.GOOS == "linux" {
		await("to end, for at most 10s") // TestWhoSurvivesTheProgram sits that time out
	} else {
		_, _ = io.ReadAll(kvshEnded)
	}
	openGate.Close()
	await("the end of the output")
	slices.Sort(names)
	return names
}

// startPiped starts p with one pipe for its stdout and stderr.
func startPiped(t *testing.T, p *exec.Cmd) *testWorker {
	t.Helper()
	out, in := testPipe(t)
	defer in.Close()
	p.Stdout, p.Stderr = in, in
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	return &testWorker{p, bufio.NewReader(out)}
}

// However often a server has been told to reload, the first SIGTERM reaches it as SIGTERM.
func TestLockPassesReloadsOn(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	w := startPiped(t, kvshProcess(t, testDirectory(t), "lock", "a", "--", testBinary(t), reporterFlag))
	if _, err := strconv.Atoi(w.line()); err != nil {
		t.Fatalf("the server did not print its process ID: %v", err)
	}
	reloaded := make(chan string)
	for range 3 {
		go func() { reloaded <- w.line() }()
		if got := signalUntil(w.Process, syscall.SIGHUP, reloaded); got != "SIGHUP" {
			t.Fatalf("after SIGHUP, the server printed %q, want %q", got, "SIGHUP")
		}
	}
	_ = w.Process.Signal(syscall.SIGTERM)
	if got := exitStatus(w.Wait()); got != reporterTerminated {
		t.Errorf("exit status %d, want %d", got, reporterTerminated)
	}
}

// signalUntil repeats a signal until it has an effect, because one that follows another closely counts as a duplicate.
func signalUntil[T any](p *os.Process, sig syscall.Signal, effect <-chan T) T {
	for {
		_ = p.Signal(sig)
		select {
		case result := <-effect:
			return result
		case <-time.After(time.Second):
		}
	}
}

// SIGTERM ends the editor, although kvsh runs it through sh.
func TestSignalEndsTheEditor(t *testing.T) {
	t.Setenv("VISUAL", `true; sh -c 'echo begun; cat <&3; echo survived'`)
	gate, open := testPipe(t)
	p := kvshProcess(t, testDirectory(t), "edit", "k")
	p.ExtraFiles = []*os.File{gate}
	w := startPiped(t, p)
	w.wantLine(t, "begun")
	_ = w.Process.Signal(syscall.SIGTERM)
	_ = w.Wait()
	open.Close()
	for line := w.line(); line != ""; line = w.line() {
		if line == "survived" {
			t.Error("the editor has outlived kvsh")
		}
	}
}

// A stopped job stays locked while a process in another session has its lock file open.
func TestStoppedJobStaysLockedByItsDaemon(t *testing.T) {
	t.Parallel()
	testenv.Need(t, "setsid")
	path := addJobs(t, 2)
	gate, open := testPipe(t)
	w := startWorker(t, path, gate, `setsid sh -c 'echo begun; cat <&3' & wait`)
	w.wantLine(t, "begun")
	_ = w.Process.Signal(syscall.SIGTERM)
	_ = w.Wait()
	w = startWorker(t, path, gate, `echo $KVSH_KEY`, "--quiet=false")
	w.wantLine(t, "job:1")
	if got, want := w.line(), `waiting for "job:0": locked by `; !strings.HasPrefix(got, want) {
		t.Errorf("the worker printed %q, want %q and the holder", got, want)
	}
	open.Close()
	w.wantLine(t, "job:0")
	w.wantSuccess(t)
	wantKeys(t, path, "")
}

// The kernel drops the signals that process 1 does not handle, so exec must not hand that role to its program.
func TestExecAsProcessOneStops(t *testing.T) {
	if exec.Command("unshare", "-Urpf", "true").Run() != nil {
		t.Skip("PID namespaces are not available")
	}
	const script = `kill -TERM 1; exec sleep 60`
	p := exec.Command("unshare", "-Urpf", "kvsh", testDirectory(t), "exec", "k", "--", "sh", "-c", script)
	if got := exitStatus(p.Run()); got != exit.Terminated {
		t.Errorf("exit status %d, want %d", got, exit.Terminated)
	}
}

// A worker outlives an upgrade that removes its executable.
func TestWorkOutlivesItsExecutable(t *testing.T) {
	path := addJobs(t, 1)
	p := kvshProcess(t, path, "work", "-y", "-q", "--follow", "-j", "2", "-n", "2", "job:*", "--", "sh", "-c", "echo $KVSH_KEY; cat <&3")
	installed := filepath.Join(t.TempDir(), "kvsh")
	if err := exec.Command("cp", p.Path, installed).Run(); err != nil {
		t.Fatal(err)
	}
	gate, open := testPipe(t)
	p.Path, p.Args[0], p.ExtraFiles = installed, installed, []*os.File{gate}
	w := startPiped(t, p)
	w.wantLine(t, "job:0")
	if err := os.Remove(installed); err != nil {
		t.Fatal(err)
	}
	invoke(t, "", "-d", path, "set", "job:1", "") // the first keeper is busy, so this job needs a new one
	w.wantLine(t, "job:1")
	open.Close()
	w.wantSuccess(t)
}
