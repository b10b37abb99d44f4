package child

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"kvsh/cmd/internal/process/proc"
	"kvsh/scripts/testenv"
)

// When the test binary runs as "kvsh import", "kvsh --atomic" or "psql", it reports its first line of input, and the end of its
// input. As "kvsh export", it prints a line and hangs.
func init() {
	if slices.Equal(os.Args, []string{"kvsh", "export"}) {
		fmt.Println("data")
		time.Sleep(10 * time.Minute)
		os.Exit(1)
	}
	if !slices.Equal(os.Args, []string{"kvsh", "import"}) && !slices.Equal(os.Args, []string{"kvsh", "--atomic"}) && os.Args[0] != "psql" {
		return
	}
	stop, barrier := make(chan os.Signal, 1), make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	signal.Notify(barrier, proc.BarrierSignal)
	inputEnded := make(chan struct{})
	go func() {
		in := bufio.NewReader(os.Stdin)
		_, _ = in.ReadString('\n')
		fmt.Println("ready")
		_, _ = io.Copy(io.Discard, in)
		close(inputEnded)
	}()
	select {
	case <-stop:
		os.Exit(1)
	case <-inputEnded:
	}
	// Like a real import, it heeds a signal that was sent before its input ended.
	isComplete := proc.FlushSignals(func() {
		_ = syscall.Kill(os.Getpid(), proc.BarrierSignal)
		<-barrier
	})
	if !isComplete {
		time.Sleep(100 * time.Millisecond) // this build cannot wait for a signal handler
	}
	if len(stop) == 0 {
		fmt.Println("committed")
	}
	os.Exit(0)
}

// A stop reaches an import before its input ends, however it is wrapped, and the scripts around it do not go on.
func TestStopEndsImportsFirst(t *testing.T) {
	testenv.Need(t, "bash")
	setGrace(t, time.Hour)
	self, err := os.ReadFile(os.Args[0]) // ps may list a script or a link under another name
	if err != nil {
		t.Fatal(err)
	}
	bin := t.TempDir()
	for name, content := range map[string]string{
		"kvsh":  string(self),
		"psql":  string(self),
		"fetch": "#!/bin/sh\necho data; exec sleep 600\n",
		"load":  "#!/bin/sh\nkvsh import; echo loaded\n",
	} {
		if err := os.WriteFile(filepath.Join(bin, name), []byte(content), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	var running sync.WaitGroup
	defer running.Wait()
	pipelines := []string{
		`fetch | kvsh import`,
		`fetch | load`,
		`fetch | cat | load`,
		`fetch | (load; echo next)`,
		`fetch | (trap exit TERM; load; echo next)`,
		`fetch | (cat | kvsh import; echo next)`,
		`fetch | (trap exit TERM; cat | kvsh import; echo next)`,
		`fetch | (trap exit TERM; kvsh --atomic; echo next)`,
		`(fetch | load; echo next)`,
		`kvsh export | psql`,
		`(kvsh export | psql; echo next)`,
		`(kvsh export; true) | (psql; echo next)`,
		`fetch | (psql; echo next)`,
		`fetch | (cat | psql; echo next)`,
		`load < <(fetch)`,
		`fetch > >(load)`,
		`fetch > >(cat | load)`,
		`fetch > >(trap exit TERM; cat | load)`,
	}
	if seesPipes { // elsewhere, only kvsh is recognized inside a script that outlives the signal
		pipelines = append(pipelines, `fetch | (trap exit TERM; cat | psql; echo next)`)
	}
	for _, pipeline := range pipelines {
		s := startScript(t, Command{Lock: &Lock{}}, `exec bash -c '`+pipeline+`; true'`)
		s.wantLine(t, "ready")
		s.cancel(proc.CauseOf(syscall.SIGTERM))
		running.Go(func() {
			s.Finish()
			if got, _ := io.ReadAll(s.out); len(got) > 0 {
				t.Errorf("%s printed %q, want nothing", pipeline, got)
			}
		})
	}
}

// A timeout reaches a step that is a filter, but not the filter through which the trap then writes its message.
func TestTimeoutEndsAFilter(t *testing.T) {
	testenv.Need(t, "bash")
	setGrace(t, time.Minute)
	s := startScript(t, Command{Lock: &Lock{}}, `exec bash -c 'exec > >(exec cat); trap "echo cleaned; exit" TERM; cat; true'`)
	fmt.Fprintln(s.gate, "ready")
	s.wantLine(t, "ready")
	s.cancel(context.DeadlineExceeded)
	s.Finish()
	s.wantRest(t, "cleaned\n")
}

// A logger can be the youngest process. It stays while a slow trap is running.
func TestTimeoutSparesTheFilterOfASlowTrap(t *testing.T) {
	testenv.Need(t, "bash")
	if seesPipes {
		t.Skip("this system does not have to guess")
	}
	setGrace(t, time.Minute)
	trap := fmt.Sprintf(`trap "sleep %.0f; echo cleaned; exit" TERM`, 2*filterDelay.Seconds())
	s := startScript(t, Command{Lock: &Lock{}}, `exec bash -c 'exec > >(exec cat); `+trap+`; echo ready; while :; do read -t 1; done'`)
	s.wantLine(t, "ready")
	s.cancel(context.DeadlineExceeded)
	s.Finish()
	s.wantRest(t, "cleaned\n")
}

func TestLikelyStep(t *testing.T) {
	program := process{pid: 900, name: "sh"}
	for _, c := range []struct {
		others []process
		want   int
	}{
		{nil, 0},
		{[]process{{pid: 901, name: "sed"}, {pid: 902, name: "gzip"}}, 902},
		{[]process{{pid: 901, name: "sed"}, {pid: 902, name: "curl"}}, 0},
		{[]process{{pid: 901, name: "sed"}, {pid: 902, name: "tee"}}, 0},
		{[]process{{pid: 901, name: "sed"}, {pid: 100, name: "gzip"}}, 100}, // the process IDs have wrapped around
	} {
		if got := likelyStep(append(c.others, program), program.pid); got != c.want {
			t.Errorf("likelyStep(%+v) = %d, want %d", c.others, got, c.want)
		}
	}
}

// A nested kvsh would not pass on a signal that its keeper has received too.
func TestPathsToKvshExcludeKeepers(t *testing.T) {
	orphans := orphansOf([]process{
		{pid: 2, parent: 1, name: "sh"},
		{pid: 3, parent: 2, name: "kvsh"},
		{pid: 4, parent: 3, name: "kvsh"},
		{pid: 5, parent: 4, name: "sleep"},
	})
	if got := orphans[0].pathsToKvsh(); len(got) != 1 || got[0].pid != 3 {
		t.Errorf("pathsToKvsh() = %+v, want only process 3", got)
	}
}
