package child

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/process/proc"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/scripts/testenv"
)

func TestMain(m *testing.M) {
	testenv.RestoreSignals()
	grace, leaseGrace = time.Minute, time.Minute // A machine that stalls must not turn a SIGTERM into a SIGKILL.
	m.Run()
}

// A script is a running sh script. It reads the gate as descriptor 9, where it blocks until the test opens the gate.
type script struct {
	*Run
	out    *bufio.Reader
	gate   *os.File
	cancel context.CancelCauseFunc
}

func pipe(t *testing.T) (r, w *os.File) {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		r.Close()
		w.Close()
	})
	return r, w
}

func setGrace(t *testing.T, d time.Duration) {
	old := grace
	grace = d
	t.Cleanup(func() { grace = old })
}

func newPool(t *testing.T) *Pool {
	pool := new(Pool)
	t.Cleanup(pool.Close)
	return pool
}

func startScript(t *testing.T, c Command, text string) *script {
	t.Helper()
	stdin, gate := pipe(t)
	out, stdout := pipe(t)
	defer stdin.Close()
	defer stdout.Close()
	c.Words, c.Stdin, c.Stderr = []string{"sh", "-c", "exec 9<&0; " + text}, stdin, os.Stderr
	if c.Stdout == nil {
		c.Stdout = stdout
	}
	ctx, cancel := context.WithCancelCause(t.Context())
	t.Cleanup(func() { cancel(nil) })
	run, err := Start(ctx, terminal.New(terminal.Streams{}), c)
	if err != nil {
		t.Fatal(err)
	}
	return &script{run, bufio.NewReader(out), gate, cancel}
}

func (s *script) wantLine(t *testing.T, want string) {
	t.Helper()
	if got, _ := s.out.ReadString('\n'); got != want+"\n" {
		t.Fatalf("the script printed %q, want %q", got, want)
	}
}

// wantRest opens the gate, and checks what the processes that are still alive print.
func (s *script) wantRest(t *testing.T, want string) {
	t.Helper()
	s.gate.Close()
	if got, _ := io.ReadAll(s.out); string(got) != want {
		t.Errorf("after the run, its processes printed %q, want %q", got, want)
	}
}

func (s *script) wantResult(t *testing.T, code int, stopped error) {
	t.Helper()
	if got := s.Finish(); got.Err != nil || exit.Status(got.Failure) != code || got.Stopped != stopped {
		t.Fatalf("Finish() = %+v, want exit status %d, stopped by %v", got, code, stopped)
	}
}

// survivor is a background step that reports if it is still alive when the gate opens.
const survivor = `(cat <&9; echo survived) & `

func TestWhoSurvivesTheProgram(t *testing.T) {
	setGrace(t, time.Millisecond)
	for _, c := range []struct {
		name     string
		command  Command
		code     int
		survives bool
	}{
		{"success", Command{Lock: &Lock{}, WillRetry: true}, 0, true},
		{"failure", Command{Lock: &Lock{}}, 3, true},
		{"failure before a retry", Command{Lock: &Lock{}, WillRetry: true}, 3, false},
		{"failure without a lock", Command{}, 3, true},
		{"failure with ProgramOnly", Command{Lock: &Lock{ProgramOnly: true}}, 3, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			if !c.survives && !adoptsOrphans {
				t.Skip("this system does not let the keeper adopt orphans")
			}
			s := startScript(t, c.command, survivor+fmt.Sprint("exit ", c.code))
			s.wantResult(t, c.code, nil)
			s.wantRest(t, map[bool]string{true: "survived\n"}[c.survives])
		})
	}
}

// With ProgramOnly, a signal and a lost lease stop nothing but the program.
func TestStopSparesWhatNoLockCovers(t *testing.T) {
	s := startScript(t, Command{}, survivor+"echo ready; wait")
	s.wantLine(t, "ready")
	s.cancel(proc.CauseOf(syscall.SIGTERM))
	s.wantResult(t, 128+int(syscall.SIGTERM), proc.CauseOf(syscall.SIGTERM))
	s.wantRest(t, "survived\n")

	lease, lose := context.WithCancel(t.Context())
	s = startScript(t, Command{Lock: &Lock{Lease: lease, ProgramOnly: true}}, survivor+"echo ready; wait")
	s.wantLine(t, "ready")
	lose()
	s.wantResult(t, 128+int(syscall.SIGTERM), context.Canceled)
	s.wantRest(t, "survived\n")
}

func needLinux(t *testing.T) {
	if !seesPipes {
		t.Skip("this system does not show the pipes of a process")
	}
}

// forEachStop runs a test with a signal, which goes to the program alone, and with a timeout, which goes to all processes.
func forEachStop(t *testing.T, test func(t *testing.T, cause error)) {
	var running sync.WaitGroup
	for name, cause := range map[string]error{"signal": proc.CauseOf(syscall.SIGTERM), "timeout": context.DeadlineExceeded} {
		running.Go(func() { t.Run(name, func(t *testing.T) { test(t, cause) }) })
	}
	running.Wait()
}

// A timeout reaches a step that hangs, so the script gets to run its trap. The run has timed out even if the trap exits with 0.
func TestTimeoutEndsTheStep(t *testing.T) {
	for name, lock := range map[string]*Lock{"with a lock": {}, "without a lock": nil} {
		s := startScript(t, Command{Lock: lock}, `trap 'echo cleaned; exit 0' TERM; sh -c 'echo ready; exec sleep 600'`)
		s.wantLine(t, "ready")
		s.cancel(context.DeadlineExceeded)
		if err := s.Wait(); err != context.DeadlineExceeded {
			t.Errorf("%s: Wait() = %v, want %v", name, err, context.DeadlineExceeded)
		}
		s.wantRest(t, "cleaned\n")
	}
}

// A signal that the program survives does not cancel the deadline, but delays it by the grace period.
func TestDeadlineHoldsAfterASignal(t *testing.T) {
	setGrace(t, 200*time.Millisecond)
	for _, sig := range []syscall.Signal{syscall.SIGHUP, syscall.SIGINT, syscall.SIGTERM} {
		s := startScript(t, Command{Lock: &Lock{}, Policy: Patient}, `trap '' HUP INT TERM; `+survivor+`echo ready; wait`)
		s.wantLine(t, "ready")
		s.cancel(proc.CauseOf(sig))
		deadline := time.Now().Add(time.Millisecond)
		ctx, cancel := context.WithDeadline(s.ctx, deadline)
		defer cancel()
		s.ctx = ctx
		defer time.AfterFunc(time.Minute, func() { s.gate.Close() }).Stop() // ends a run that hangs
		if err := s.Wait(); err != context.DeadlineExceeded || !s.HandledSignal() {
			t.Fatalf("after %v, Wait() = %v and HandledSignal() = %t, want %v and true", sig, err, s.HandledSignal(), context.DeadlineExceeded)
		}
		if late := time.Since(deadline); late < 2*grace {
			t.Errorf("after %v, the run was killed %v after its deadline, want at least two grace periods", sig, late)
		}
		s.wantRest(t, "")
	}
}

// nohup does not protect the program itself from a timeout, nor the step of a program that has to be killed.
func TestTimeoutEndsAProgramUnderNohup(t *testing.T) {
	setGrace(t, time.Minute)
	s := startScript(t, Command{}, `trap '' HUP; echo ready; exec sleep 600`)
	s.wantLine(t, "ready")
	s.cancel(context.DeadlineExceeded)
	s.wantResult(t, 128+int(syscall.SIGTERM), context.DeadlineExceeded)

	setGrace(t, time.Millisecond)
	s = startScript(t, Command{}, `trap '' HUP TERM; `+survivor+`echo ready; wait`)
	s.wantLine(t, "ready")
	s.cancel(context.DeadlineExceeded)
	s.wantResult(t, 128+int(syscall.SIGKILL), context.DeadlineExceeded)
	s.wantRest(t, "")
}

// A timeout ends the program's current step even without a lock, but neither a daemon nor a process under nohup.
func TestTimeoutSparesOnlyDetachedProcesses(t *testing.T) {
	for _, detach := range []string{"nohup", "setsid"} {
		testenv.Need(t, detach)
		s := startScript(t, Command{}, survivor+detach+` sh -c 'echo ready; cat <&9; echo detached' 2>&1 & wait`)
		s.wantLine(t, "ready")
		s.cancel(context.DeadlineExceeded)
		s.wantResult(t, 128+int(syscall.SIGTERM), context.DeadlineExceeded)
		s.wantRest(t, "detached\n")
	}
}

// A program that outlives SIGHUP by the grace period has reloaded, so it later ends by itself.
func TestReloadIsNoStop(t *testing.T) {
	setGrace(t, time.Millisecond) // it is over before the signal is passed on
	s := startScript(t, Command{Lock: &Lock{}, Policy: Patient}, `trap 'sleep 0.1; exit 0' HUP; `+survivor+"echo ready; wait")
	s.wantLine(t, "ready")
	s.cancel(proc.CauseOf(syscall.SIGHUP))
	s.wantResult(t, 0, nil)
	s.wantRest(t, "survived\n")
}

// No consumer sees the end of its input because its producer was stopped.
func TestStopEndsConsumersFirst(t *testing.T) {
	testenv.Need(t, "bash")
	needLinux(t)
	setGrace(t, time.Hour)
	t.Setenv("produce", `echo data; exec sleep 600`)
	t.Setenv("consume", `read line; echo ready; cat && echo committed`)
	forEachStop(t, testConsumersEndFirst)
}

func testConsumersEndFirst(t *testing.T, cause error) {
	var running sync.WaitGroup
	for _, c := range []struct{ pipeline, want string }{
		{`sh -c "$produce" | sh -c "$consume"`, ""},
		{`sh -c "$produce" </dev/null 2>/dev/null | sh -c "$consume"`, ""},
		{`sh -c "$produce" | cat | sh -c "$consume"`, ""},
		{`sh -c "$produce" | (trap : TERM; sh -c "$consume"; true)`, ""},
		{`sh -c "$consume" < <(sh -c "$produce")`, ""},
		{`sh -c "$produce" > >(sh -c "$consume")`, ""},
		{`exec > >(exec cat); sh -c "$produce" | sh -c "$consume"`, ""},
		{`exec 7> >(sh -c "$consume"); echo data >&7; exec sleep 600`, ""}, // the program itself is the producer
		// These must not keep the run from ending.
		{`sh -c "$produce" | (trap "" TERM; sh -c "$consume")`, "committed\n"},
		{`coproc cat; sh -c "echo ready >&7; exec cat" 7>&1 <&${COPROC[0]} >&${COPROC[1]}`, ""},
	} {
		s := startScript(t, Command{Lock: &Lock{}}, `exec bash -c '`+c.pipeline+`; true'`)
		s.wantLine(t, "ready")
		s.cancel(cause)
		running.Go(func() {
			s.Finish()
			if got, _ := io.ReadAll(s.out); string(got) != c.want {
				t.Errorf("%s printed %q, want %q", c.pipeline, got, c.want)
			}
		})
	}
	running.Wait()
}

// A timeout does not take a consumer behind 2>&1 for a logger, and spares a tee whose pipe the script has set aside.
func TestTimeoutTellsLoggersFromConsumers(t *testing.T) {
	testenv.Need(t, "bash")
	needLinux(t)
	t.Setenv("produce", `echo data; exec sleep 600`)
	t.Setenv("consume", `read line; echo ready; cat && echo committed`)
	importer := filepath.Join(t.TempDir(), "kvsh")
	if err := os.WriteFile(importer, []byte("#!/bin/sh\nread line; echo ready; read rest; echo committed\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, step := range []string{
		`(trap exit TERM; sh -c "$produce"; true) 2>&1 | ` + importer,
		`sh -c "$produce" 2>&1 | sh -c "$consume"`,
		`sh -c "$produce" 2>&1 | (read line; echo ready; exec sleep 600)`,
		`sh -c "$produce" | tee /dev/null | sh -c "$consume"`,
		`sh -c "echo ready; exec sleep 600" | tee /dev/null && echo committed`,
		`exec > >(exec tee /dev/null); step() { until [ "$(cat /proc/$!/comm)" = tee ]; do :; done; sh -c "echo ready >/proc/$!/fd/1; exec sleep 600"; }; step >/dev/null 2>&1`,
	} {
		s := startScript(t, Command{Lock: &Lock{}}, `exec bash -c 'trap : TERM; `+step+`; echo cleaned'`)
		s.wantLine(t, "ready")
		s.cancel(context.DeadlineExceeded)
		s.Finish()
		s.wantRest(t, "cleaned\n")
	}
}

// Once a program has failed by itself, a stop only ends the wait for what it has left behind.
func TestStopAfterAFailureKillsNothing(t *testing.T) {
	setGrace(t, time.Hour)
	var s *script
	s = startScript(t, Command{Lock: &Lock{}, Notice: func(string) { s.cancel(context.DeadlineExceeded) }}, survivor+"exit 1")
	s.wantResult(t, 1, nil)
	s.wantRest(t, "survived\n")
}

func TestStopSparesOnlyOtherSessions(t *testing.T) {
	t.Parallel()
	testenv.Need(t, "setsid")
	forEachStop(t, func(t *testing.T, cause error) {
		s := startScript(t, Command{Lock: &Lock{}}, survivor+`setsid sh -c 'echo ready; cat <&9; echo daemon' & wait`)
		s.wantLine(t, "ready")
		s.cancel(cause)
		s.wantResult(t, 128+int(syscall.SIGTERM), cause)
		s.wantRest(t, "daemon\n")
	})
}

// The commands of a trap are not signaled, even after the program has exited and left the trap's shell behind.
func TestStopLetsScriptsCleanUp(t *testing.T) {
	t.Parallel()
	forEachStop(t, func(t *testing.T, cause error) {
		s := startScript(t, Command{Lock: &Lock{}},
			`(trap 'sleep 0.5 && echo cleaned; exit' TERM; (echo ready; exec sleep 600) & wait) & wait`)
		s.wantLine(t, "ready")
		s.cancel(cause)
		s.wantResult(t, 128+int(syscall.SIGTERM), cause)
		s.wantRest(t, "cleaned\n")
	})
}

func TestStopKillsAfterTheGracePeriod(t *testing.T) {
	setGrace(t, time.Millisecond)
	s := startScript(t, Command{Policy: Job}, `trap '' INT TERM; `+survivor+`echo ready; wait`)
	s.wantLine(t, "ready")
	s.cancel(context.Canceled)
	s.wantResult(t, 128+int(syscall.SIGKILL), context.Canceled)
	s.wantRest(t, "")
}

// What a failed program leaves behind, such as an alert, may end by itself during the grace period.
func TestLeftoversMayEndByThemselves(t *testing.T) {
	setGrace(t, time.Hour)
	var s *script
	s = startScript(t, Command{Lock: &Lock{}, Notice: func(string) { s.gate.Close() }}, survivor+"exit 1")
	s.wantResult(t, 1, nil)
	s.wantRest(t, "survived\n")
}

// The logger of a script outlives the script and its step, so their traps do not die of SIGPIPE.
func TestStopSparesLoggers(t *testing.T) {
	t.Parallel()
	testenv.Need(t, "bash")
	const cleansUp = `trap "sleep 0.05; echo cleaned; kill \$! 2>/dev/null; exit" TERM; (echo ready; exec sleep 600) & wait`
	forEachStop(t, func(t *testing.T, cause error) {
		for _, text := range []string{cleansUp, "(" + cleansUp + "); true", "(" + cleansUp + ") 2>&1 | cat | cat"} {
			s := startScript(t, Command{Lock: &Lock{}}, `exec bash -c 'exec > >(exec cat); `+text+`'`)
			s.wantLine(t, "ready")
			s.cancel(cause)
			s.Finish()
			s.wantRest(t, "cleaned\n")
		}
	})
}

// However quickly a program exits after its keeper was signaled, the run counts as stopped.
// The test acts as the keeper's main loop, and handles the exit while the signal is still waiting in the channel.
func TestSignalBeforeExitIsNeverMissed(t *testing.T) {
	reports, owner := pipeOfLinks(t)
	k := &keeper{owner: owner, signals: make(chan os.Signal, 16)}
	notify(k.signals, proc.BarrierSignal)
	defer signal.Stop(k.signals)
	files := make([]int, standardFiles)
	for i := range files {
		files[i], _ = syscall.Open(os.DevNull, syscall.O_RDWR|syscall.O_CLOEXEC, 0)
	}
	k.start(&launch{path: "/bin/sh", args: []string{"sh", "-c", ""}, files: files})
	k.signals <- syscall.SIGTERM
	for k.run != nil && !k.run.hasExited {
		k.advance()
	}
	for _, want := range []kind{reportStarted, reportSignal} {
		if got := <-reports.messages; got.kind != want {
			t.Fatalf("the keeper sent a report of kind %d, want %d", got.kind, want)
		}
	}
}

func pipeOfLinks(t *testing.T) (a, b *link) {
	t.Helper()
	fileA, fileB, err := socketPair()
	if err != nil {
		t.Fatal(err)
	}
	defer fileA.Close()
	defer fileB.Close()
	a, errA := newLink(fileA)
	b, errB := newLink(fileB)
	if err := errors.Join(errA, errB); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		a.socket.Close()
		b.socket.Close()
	})
	return a, b
}

func TestSignalToTheKeeperStopsTheRun(t *testing.T) {
	pool := newPool(t)
	const runs = 50
	missed, tolerated := 0, 0
	if isComplete := proc.FlushSignals(func() {}); !isComplete {
		tolerated = runs / 5 // in this build, the exit of a program can overtake the signal
	}
	for range runs {
		got := startScript(t, Command{Pool: pool, Policy: Job}, `kill -TERM $PPID`).Finish()
		if got.Err != nil && missed == 0 { // a late signal stops the next program
			t.Fatalf("Finish() = %+v, want no error", got)
		}
		if got.Stopped == nil {
			missed++
		}
	}
	if missed > tolerated {
		t.Errorf("%d of %d runs did not count as stopped, want at most %d", missed, runs, tolerated)
	}
}

func TestKeeperIsReusedUntilItIsKilled(t *testing.T) {
	pool := newPool(t)
	keeperOf := func(text string) (pid string, err error) {
		s := startScript(t, Command{Pool: pool}, "echo $PPID; "+text)
		pid, _ = s.out.ReadString('\n')
		s.gate.Close()
		return pid, s.Finish().Err
	}
	first, _ := keeperOf("false")
	if second, err := keeperOf("cat; kill -KILL $PPID"); second != first || err != errNoKeeper {
		t.Errorf("the second run had keeper %q and returned %v, want %q and %v", second, err, first, errNoKeeper)
	}
	if third, err := keeperOf(""); third == first || err != nil {
		t.Errorf("the third run had keeper %q and returned %v, want a new keeper", third, err)
	}
}

func TestArgumentsAndEnvironmentArriveUnchanged(t *testing.T) {
	large := strings.Repeat("x", 100<<10)
	var out bytes.Buffer
	run, err := Start(t.Context(), terminal.New(terminal.Streams{}), Command{
		Words: []string{"sh", "-c", `printf '<%s>' "$@" "$HOME"`, "sh", "", "a\nb\xff", large, large, large},
		Env:   []string{"HOME=first", "HOME=last"}, Stdout: &out, Stderr: os.Stderr,
	})
	if err != nil {
		t.Fatal(err)
	}
	err = run.Wait()
	if want := "<><a\nb\xff>" + strings.Repeat("<"+large+">", 3) + "<last>"; err != nil || out.String() != want {
		t.Errorf("the program printed %.40q (%d bytes), %v, want %.40q (%d bytes)", &out, out.Len(), err, want, len(want))
	}
}

func TestStartErrors(t *testing.T) {
	pool := newPool(t)
	for want, words := range map[error][]string{
		exec.ErrNotFound: {"no-such-program"},
		syscall.ENOENT:   {"./no-such-program"},
		syscall.EACCES:   {os.DevNull},
		syscall.EINVAL:   {"echo", "a\x00b"},
	} {
		_, err := Start(t.Context(), terminal.New(terminal.Streams{}), Command{Pool: pool, Words: words, Stdout: io.Discard, Stderr: io.Discard})
		if !errors.Is(err, want) {
			t.Errorf("Start(%q) = %v, want %v", words, err, want)
		}
	}
}

func TestMergerWritesWholeLines(t *testing.T) {
	path := filepath.Join(t.TempDir(), "out")
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	pool, merger := newPool(t), &merger{Writer: f, file: f, wholeLines: true}
	var running sync.WaitGroup
	for _, letter := range "abc" {
		// tr writes in blocks, which end in the middle of a line.
		s := startScript(t, Command{Pool: pool, Stdout: merger}, fmt.Sprintf(`yes xxxxxx | head -n 20000 | tr x %c`, letter))
		running.Go(func() { s.Finish() })
	}
	running.Wait()
	out, _ := os.ReadFile(path)
	counts := map[string]int{}
	for line := range strings.Lines(string(out)) {
		counts[line]++
	}
	if got, want := fmt.Sprint(counts), "map[aaaaaa\n:20000 bbbbbb\n:20000 cccccc\n:20000]"; got != want {
		t.Errorf("lines = %.200q, want %q", got, want)
	}
}

// Nothing waits for a daemon, and its output still has a reader after the merger is closed.
func TestMergerLeavesDaemonsTheirOutput(t *testing.T) {
	out, w := pipe(t)
	merger := &merger{Writer: w, file: w, wholeLines: true}
	s := startScript(t, Command{Stdout: merger}, survivor+`printf 'no newline, '`)
	s.out = bufio.NewReader(out)
	s.wantResult(t, 0, nil)
	if err := merger.close(t.Context()); err != nil {
		t.Fatal(err)
	}
	w.Close()
	s.wantRest(t, "no newline, survived\n")
}
