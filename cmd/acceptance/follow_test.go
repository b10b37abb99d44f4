package acceptance

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"kvsh/cmd"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/process/terminal"
)

// A stallingReader receives output, and calls stall before it accepts the first bytes.
type stallingReader struct {
	text  []byte
	stall func()
}

func (r *stallingReader) Write(b []byte) (int, error) {
	if r.text == nil && r.stall != nil {
		r.stall()
	}
	r.text = append(r.text, b...)
	return len(b), nil
}

// runStalled returns the output of a command line, whose reader calls stall unless that is nil.
func runStalled(t *testing.T, db, line, stdin string, stall func()) string {
	t.Helper()
	out, errs := &stallingReader{stall: stall}, new(strings.Builder)
	args := append([]string{db, "--timeout", "5m"}, strings.Fields(line)...)
	streams := terminal.Streams{In: strings.NewReader(stdin), Out: out, Err: errs, LookupEnv: noVariables}
	if code := cmd.Run(t.Context(), args, streams); code != exit.Yes {
		t.Fatalf("%q = %d: %s", line, code, errs)
	}
	return string(out.text)
}

// A follower that lags prints no value that forget has erased meanwhile, and every other value once.
func TestFollowerAfterForget(t *testing.T) {
	const n = 200
	var sets strings.Builder
	for i := range n {
		fmt.Fprintf(&sets, `set k%d {"f":"kept%01000d"}`+"\n", i, i)
	}
	sets.WriteString(`set token {"f":"hunter2"}; set z {"f":"kept"}` + "\n")
	for last, script := range map[int]string{n + 2: sets.String(), 1: "begin\n" + sets.String() + "commit\n"} {
		log := fmt.Sprint("log -f 1..", last)
		for _, line := range []string{log, log + " -F f", log + " -m pretty", fmt.Sprint("watch --after 0 -n ", n+1)} {
			db := filepath.Join(t.TempDir(), "t.kv")
			runStalled(t, db, "", script, nil)
			out := runStalled(t, db, line, "", func() { runStalled(t, db, "forget -y token", "", nil) })
			kept, erased := strings.Count(out, "kept"), strings.Count(out, "hunter2")
			if kept != n+1 || erased != 0 || !strings.Contains(out[len(out)-30:], "kept") {
				t.Errorf("%q of %d commits prints %d kept and %d erased values, want %d and 0", line, last, kept, erased, n+1)
			}
		}
	}
}

// forget interrupts the first commit of a follower whose starting revision has left the history.
func TestFollowerResumesItsFirstCommit(t *testing.T) {
	db := filepath.Join(t.TempDir(), "t.kv")
	large := strings.Repeat("x", 200_000)
	runStalled(t, db, "", "set token 1; compact -y --keep 0s; mset a "+large+" b "+large+" c last", nil)
	out := runStalled(t, db, "watch --after 1 -n 3", "", func() { runStalled(t, db, "forget -y token", "", nil) })
	if !strings.Contains(out, "last") {
		t.Error("watch has not printed the rest of the transaction")
	}
}

func TestLaggingLogStopsAfterCompact(t *testing.T) {
	db := filepath.Join(t.TempDir(), "t.kv")
	runStalled(t, db, "", "set a 1; set token hunter2; del token", nil)
	out := &stallingReader{stall: func() {
		runStalled(t, db, "compact -y --keep 0s", "", nil)
		time.Sleep(time.Millisecond) // the least lag that the follower notices
	}}
	streams := terminal.Streams{In: strings.NewReader(""), Out: out, Err: new(strings.Builder), LookupEnv: noVariables}
	code := cmd.Run(t.Context(), []string{db, "log", "-f", "1..3"}, streams)
	if code != exit.No || strings.Contains(string(out.text), "hunter2") {
		t.Errorf("log -f = %d, %q, want 1 and no erased value", code, out.text)
	}
}

// A follower prints what log prints, across segments and at a constant cost per transaction. It does not use the prefilter of a
// search, so it also checks that filter.
func TestFollowerAgreesWithLog(t *testing.T) {
	const n = 900
	db := filepath.Join(t.TempDir(), "t.kv")
	var script strings.Builder
	for i := range n / 3 {
		fmt.Fprintf(&script, `mset -M note%d a:%d {"f":%d} empty "" pad %02000d; `, i, i%7, i%11, i)
		fmt.Fprintf(&script, "set --cf other --ttl 1h a:3 %d; del pad\n", i)
	}
	runStalled(t, db, "", script.String(), nil)
	lines := func(line string) []string { return slices.Sorted(strings.Lines(runStalled(t, db, line, "", nil))) }
	for _, flags := range []string{
		"--raw", "-m pretty", "--key a:3", "--key a:3 --cf other", "--prefix a:", "--suffix :5 -F f",
		"--grep note7", "--grep empty", "--grep :10", "--grep a:2 -w f>4",
	} {
		line := fmt.Sprintf("log 1..%d %s", n, flags)
		if got, want := lines(line+" -f"), lines(line); len(want) == 0 || !slices.Equal(got, want) {
			t.Errorf("%q prints %d lines with -f, want the same %d as without", line, len(got), len(want))
		}
	}
	if allocs := testing.AllocsPerRun(1, func() { lines(fmt.Sprint("log --raw -f 1..", n)) }); allocs > 80*n {
		t.Errorf("log -f allocates %.0f times per transaction, want at most 80", allocs/n)
	}
}

// A follower begins with the last transactions that log shows with the same filter.
func TestFollowerCountsWhatItShows(t *testing.T) {
	script := `set -M first status {"f":1}` + "\n" + `set status {"f":2}` + "\n" + `set status {"f":2,"g":1}` + "\n" +
		"--cf x set a 1\nset pw 1\nforget -y pw\n" + strings.Repeat("incr other\n", 12)
	db := filepath.Join(t.TempDir(), "t.kv")
	runStalled(t, db, "", script, nil)
	for _, flags := range []string{
		"-n 10 status", "-n 1 status", "-n 2 --prefix st", "-n 1 -F f", "-n 1 -w f=1", "-n 1 --grep first", "-n 1 --cf x",
		"-n 2 --oneline status", "-n 14", "-n 14 --oneline",
	} {
		shown := slices.Collect(strings.Lines(runStalled(t, db, "log "+flags, "", nil)))
		oldest := shown[len(shown)-1]

		ctx, stop := context.WithTimeout(t.Context(), 2*time.Minute)
		out := &stallingReader{stall: stop}
		streams := terminal.Streams{In: strings.NewReader(""), Out: out, Err: io.Discard, LookupEnv: noVariables}
		cmd.Run(ctx, append([]string{db, "log", "-f"}, strings.Fields(flags)...), streams)
		stop()
		if !strings.HasPrefix(string(out.text), oldest) {
			t.Fatalf("log -f %s = %q, want %q first", flags, out.text, oldest)
		}
	}
}
