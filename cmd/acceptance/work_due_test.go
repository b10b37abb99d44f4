package acceptance

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"kvsh/scripts/search"
)

// Two workers run each job once and not before its time, whether it was written before their start or after it, or was brought forward.
func TestWorkersRunJobsWhenDue(t *testing.T) {
	r := search.Rand(t)
	path := filepath.Join(t.TempDir(), "t.kv")
	dueTimes := map[string]time.Time{}
	schedule := func(first, end int) {
		line := []string{"-q", path, "mset"}
		for i := first; i < end; i++ {
			key, due := fmt.Sprint("job:", i), time.Now().Add(time.Duration(r.IntN(1000))*time.Millisecond)
			dueTimes[key] = due
			line = append(line, key, fmt.Sprintf(`{"due":%q}`, due.Format(time.RFC3339Nano)))
		}
		if code, _, errs := invoke(t, "", line...); code != 0 {
			t.Fatalf("mset = %d, %s", code, errs)
		}
	}
	const far = `{"due":"2100-01-01"}`
	invoke(t, "", path, "mset", "job:far", far, "job:20", far)
	schedule(0, 20)
	ran, report := testPipe(t)
	var workers []*testWorker
	for range 2 {
		workers = append(workers, startWorker(t, path, report, "echo $KVSH_KEY >&3", "--follow", "-j", "2", "-w", "due<now()"))
	}
	schedule(20, 40)
	for len(dueTimes) > 0 {
		var key string
		if _, err := fmt.Fscanln(ran, &key); err != nil {
			t.Fatal(err)
		}
		if due, isPending := dueTimes[key]; !isPending || time.Now().Before(due) {
			t.Fatalf("%s ran twice, or before its time, %v", key, due)
		}
		delete(dueTimes, key)
	}

	// A worker that never ends cannot leave its warning for the end. The warning also shows that it is ready for the signal.
	invoke(t, "", path, "set", "job:odd", `{"due":"Mon Jan  6 09:00:00 UTC 2020"}`)
	for _, w := range workers {
		if got, want := w.line(), `in key "job:odd"`; !strings.HasSuffix(got, want) {
			t.Errorf("the worker said %q, want %q", got, want)
		}
		if err := w.Process.Signal(syscall.SIGUSR1); err != nil {
			t.Fatal(err)
		}
		w.wantSuccess(t)
	}
	if _, got, _ := invoke(t, "", path, "list"); got != "job:far\njob:odd\n" {
		t.Errorf("list = %q, want job:far and job:odd", got)
	}
}

// Among times, a bare now is the present, so a word that precedes it as text must not run. The worker
// says so while it runs.
func TestFollowerWarnsOfBareNow(t *testing.T) {
	path := filepath.Join(t.TempDir(), "t.kv")
	invoke(t, "", path, "set", "job:1", `{"due":"2020-01-01"}`)
	ran, report := testPipe(t)
	w := startWorker(t, path, report, "echo $KVSH_KEY >&3", "--follow", "-w", "due<now")
	if _, err := fmt.Fscanln(ran, new(string)); err != nil { // the worker has read the queue
		t.Fatal(err)
	}
	const far = `{"due":"2100-01-01"}`
	invoke(t, "", path, "mset", "job:2", far, "job:3", `{"due":"monday"}`, "job:4", far)
	if got, want := w.line(), `compared as text, such as "job:3"`; !strings.HasSuffix(got, want) {
		t.Errorf("the worker said %q, want %q", got, want)
	}
	if err := w.Process.Signal(syscall.SIGUSR1); err != nil {
		t.Fatal(err)
	}
	w.wantSuccess(t)
}

// A worker tests the jobs that arrive after its start. It leaves those whose time would be compared as text, warns once, and goes on.
func TestWorkerChecksLaterJobs(t *testing.T) {
	const far, skips = `{"due":"2100-01-01"}`, "compared as text"
	for _, c := range []struct {
		mode, where   string
		jobs          []string
		left, warning string
	}{
		{"--follow", "due<now", []string{far, far}, "0 1", ""},
		{"--follow", "due<now", []string{`{"due":21000101}`, `{"due":"01/02/2100"}`}, "0 1", "cannot be compared"},
		{"--drain", "due<today", []string{far, far}, "0 1", skips},
		{"--follow", "due<=today", []string{`{"due":"asap"}`, `{"due":"asap"}`, far}, "2", skips},
		{"--follow", "due<=today", []string{`{"due":4102444800}`, `{"due":["2100-01-01"]}`}, "0 1", skips},
		{"--follow", "due>=today", []string{far}, "0", skips},
		{"--follow", "due between 2000-01 and today", []string{far}, "0", skips},
		{"--follow", "due<'12/31/2026'", []string{`{"due":"01/01/2100"}`}, "0", skips},
		{"--follow", "due<today", []string{`{"due":"2100-01-01","go":1}`}, "", ""},
		{"--follow", "due!=Never", []string{`{"due":"never"}`, `7`, far}, "0 1", "skipping jobs"},
		{"--follow", "due!=never", []string{`{"due":"never"}`, far}, "0", ""},
		{"--follow", "due<M", []string{`{"due":"300"}`, `{"due":"A"}`, `{"due":"B"}`, `{"due":"4102444800"}`}, "", ""},
		{"--follow", `due<"M"`, []string{`{"due":"A"}`, far}, "", ""},
	} {
		path := filepath.Join(t.TempDir(), "t.kv")
		invoke(t, "", path, "set", "job:first", `{"go":1,"due":null}`)
		gate, open := testPipe(t)
		limit := fmt.Sprint(len(c.jobs) - len(strings.Fields(c.left)) + 2)
		w := startWorker(t, path, gate, `[ $KVSH_KEY != job:first ] || { echo started; read line <&3; }`,
			c.mode, "-n", limit, "-w", "(go=1 or "+c.where+")")
		w.wantLine(t, "started")
		line := []string{path, "mset", "job:last", `{"go":1}`}
		for i, job := range c.jobs {
			line = append(line, fmt.Sprint("job:", i), job)
		}
		invoke(t, "", line...)
		fmt.Fprintln(open)
		w.wantOnlyWarning(t, c.warning)
		_, keys, _ := invoke(t, "", path, "list")
		if left := strings.Join(strings.Fields(strings.ReplaceAll(keys, "job:", "")), " "); left != c.left {
			t.Errorf("%s -w %q leaves the jobs %q of %s, want %q", c.mode, c.where, left, c.jobs, c.left)
		}
	}
}

// wantOnlyWarning waits for the worker to succeed. It must have printed the warning once, or nothing at all if that is empty.
func (w *testWorker) wantOnlyWarning(t *testing.T, warning string) {
	t.Helper()
	said, _ := io.ReadAll(w.out)
	if strings.Count(string(said), warning) != 1 { // Only an empty text contains "" once.
		t.Errorf("%q said %q, want %q once", w.Args, said, warning)
	}
	w.wantSuccess(t)
}
