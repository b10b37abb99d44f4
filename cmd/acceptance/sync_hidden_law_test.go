package acceptance

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"kvsh/cmd"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/engine"
	"kvsh/engine/local"
	"kvsh/scripts/search"
)

// largeCSV returns a table that an import and a sync each commit as tables, past the log.
func largeCSV(r *rand.Rand) (text string, rows int) {
	rows = 2100 + r.IntN(100)
	var csv strings.Builder
	csv.WriteString("key,value\n")
	for range rows {
		fmt.Fprintf(&csv, "%0600x,v\n", r.Uint64())
	}
	return csv.String(), rows
}

// A backlogReader stops a follower once it has printed the text last.
type backlogReader struct {
	text []byte
	last string
	stop func()
}

func (r *backlogReader) Write(b []byte) (int, error) {
	r.text = append(r.text, b...)
	if strings.Contains(string(r.text), r.last) {
		r.stop()
	}
	return len(b), nil
}

// historyAnswers returns what the commands that read the history say. message is that of the last
// transaction.
func historyAnswers(t *testing.T, db, message string) map[string]string {
	answers := make(map[string]string)
	for _, line := range []string{
		"log -m pretty", "log -n 1 -m kvsh", "log --oneline --json", "log --oneline -n 2 -m pretty", "log --grep sync -m pretty",
		"diff", "diff --patch", "diff --since 1h --prefix k", "history k0",
		"undo --dry-run", "undo --dry-run 2", "undo --dry-run --again", "undo --dry-run --rev 1.. --prefix k",
	} {
		code, out, errs := invoke(t, "", append(strings.Fields(line), "-d", db)...)
		answers[line] = fmt.Sprintf("status %d\n%s%s", code, out, errs)
	}
	for _, line := range []string{"log -f --oneline -m pretty", "log -f --oneline -m pretty -n 3"} {
		ctx, stop := context.WithTimeout(t.Context(), 2*time.Minute)
		out := &backlogReader{last: message, stop: stop}
		streams := terminal.Streams{In: strings.NewReader(""), Out: out, Err: io.Discard, LookupEnv: noVariables}
		cmd.Run(ctx, append([]string{db}, strings.Fields(line)...), streams)
		stop()
		answers[line] = string(out.text)
	}
	return answers
}

// A sync that brings nothing in changes no answer about the history.
func TestLawOutgoingSyncChangesNoAnswer(t *testing.T) {
	search.Rounds(t, 4, func(t *testing.T, r *rand.Rand) {
		db, peer := filepath.Join(t.TempDir(), "a.kv"), filepath.Join(t.TempDir(), "b.kv")
		largeStep := r.IntN(4)
		for step := range 4 {
			for range 2 + r.IntN(5) {
				lines := []string{"set k%d %d", "set --cf other k%d %d", "set k%d %d; undo", "set k%[1]d %[2]d; del k%[1]d"}
				runStalled(t, db, "", fmt.Sprintf(lines[r.IntN(len(lines))], r.IntN(3), r.Int()), nil)
			}
			message, csv := fmt.Sprint("step-", step), fmt.Sprintf("key,value\nk0,%d\n", r.Int())
			if step == largeStep {
				csv, _ = largeCSV(r)
			}
			runStalled(t, db, "import --format csv -M "+message+" -", csv, nil)

			before := historyAnswers(t, db, message)
			succeed(t, db, "sync", "--create", "--once", peer)
			for line, got := range historyAnswers(t, db, message) {
				if got != before[line] {
					t.Errorf("step %d: %q after the sync = %.200q, want %.200q", step, line, got, before[line])
				}
			}
		}
	})
}

func TestLogCountsNoMetadataOfALargeSync(t *testing.T) {
	t.Chdir(t.TempDir())
	csv, rows := largeCSV(search.Rand(t))
	runStalled(t, "a.kv", "import --format csv -", csv, nil)
	succeed(t, "a.kv", "sync", "--create", "--once", "b.kv")

	check := func(db string) {
		t.Helper()
		for line, want := range map[string]string{"log -m pretty": "import %d keys", "log --oneline --json": `"changed":%d,`} {
			want = fmt.Sprintf(want, rows)
			if out := runStalled(t, db, line, "", nil); !strings.Contains(out, want) || strings.Count(out, "rev") != 1 {
				t.Errorf("%q of %s = %.300q, want one transaction with %q", line, db, out, want)
			}
		}
	}
	for _, db := range []string{"a.kv", "b.kv"} {
		check(db)
		succeed(t, db, "compact")
		check(db)
		succeed(t, db, "snapshot", "save", "--history", db+"s")
		check(db + "s")
	}
}

func TestPeriodWithOnlyASyncIsEmpty(t *testing.T) {
	t.Chdir(t.TempDir())
	yesterday := time.Now().Add(-24 * time.Hour)
	db, err := local.Open("a.kv", local.Options{Now: func() time.Time { return yesterday }})
	if err != nil {
		t.Fatal(err)
	}
	if err := engine.Set(t.Context(), db, "k", nil); err != nil {
		t.Fatal(err)
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	succeed(t, "a.kv", "sync", "--create", "--once", "b.kv")

	for line, want := range map[string]int{"log 1h": 1, "log 1h..": 1, "log --since 1h": 0, "diff --since 1h": 0, "log 2d": 0} {
		if code, _, errs := invoke(t, line, "a.kv"); code != want {
			t.Errorf("%q = %d, %q, want %d", line, code, errs, want)
		}
	}
	for span, want := range map[string]string{"1h..": "nothing was committed in that time", "2d..": "undid rev 1:"} {
		db := filepath.Join(t.TempDir(), "copy.kv")
		succeed(t, "restore", "--history", "a.kv", "--to", db)
		if _, _, said := invoke(t, "", db, "undo", "--rev", span); !strings.Contains(said, want) {
			t.Errorf("undo --rev %s says %q, want %q", span, said, want)
		}
	}
}
