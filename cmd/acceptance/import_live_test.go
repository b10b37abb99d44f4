package acceptance

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kvsh/cmd"
	"kvsh/cmd/internal/process/terminal"
)

// A lineByLine delivers one line for each read, and calls onRead first with the number of lines
// that it has delivered.
type lineByLine struct {
	lines     []string
	delivered int
	onRead    func(delivered int)
}

func (l *lineByLine) Read(p []byte) (int, error) {
	l.onRead(l.delivered)
	if l.delivered == len(l.lines) {
		return 0, io.EOF
	}
	l.delivered++
	return copy(p, l.lines[l.delivered-1]), nil
}

// A full batch of JSON lines is committed before import waits for more, and the lock is free then.
func TestImportCommitsLiveBatches(t *testing.T) {
	for _, batch := range []int{1, 2} {
		db := filepath.Join(t.TempDir(), "a.kv")
		in := &lineByLine{}
		for i := range 5 {
			in.lines = append(in.lines, fmt.Sprintf(`{"id":"e%d","door":"open"}`+"\n", i))
		}
		in.onRead = func(delivered int) {
			_, out, errs := invoke(t, "", db, "--wait", "0s", "-c", "set other 1; count --prefix e")
			if want := fmt.Sprintln(delivered / batch * batch); out != want {
				t.Errorf("after %d lines with --batch %d, count prints %q, want %q: %s", delivered, batch, out, want, errs)
			}
		}

		var errs strings.Builder
		args := []string{db, "import", "--key", "id", "--format", "jsonl", "--batch", fmt.Sprint(batch)}
		if code := cmd.Run(t.Context(), args, terminal.Streams{In: in, Out: io.Discard, Err: &errs, LookupEnv: noVariables}); code != 0 {
			t.Errorf("%q = %d: %s", args, code, &errs)
		}
	}
}

// importLive runs a live import of some lines into a.kv. It calls onRead before each read, with
// the number of lines that have been delivered and what the import has said so far.
func importLive(t *testing.T, flags string, lines []string, onRead func(delivered int, said string)) (said string) {
	t.Helper()
	var errs sharedOutput
	in := &lineByLine{onRead: func(delivered int) { onRead(delivered, errs.String()) }}
	for _, line := range lines {
		in.lines = append(in.lines, line+"\n")
	}
	args := strings.Fields("-q a.kv import --format jsonl " + flags)
	if code := cmd.Run(t.Context(), args, terminal.Streams{In: in, Out: io.Discard, Err: &errs, LookupEnv: noVariables}); code != 0 {
		t.Errorf("%q = %d: %s", args, code, errs.String())
	}
	return errs.String()
}

// A live import stores every record, although the database is replaced between or within its
// batches.
func TestLiveImportSurvivesAReplacement(t *testing.T) {
	for _, batch := range []int{1, 2, 10} {
		t.Chdir(t.TempDir())
		lines := []string{`{"id":"e1"}`, `{"id":"e2"}`, `{"id":"e3"}`, `{"id":"e4"}`, `{"id":"e5"}`}
		importLive(t, fmt.Sprint("--key id --batch ", batch), lines, func(int, string) {
			succeed(t, "a.kv", "-y", "-c", "set password hunter2; forget password")
		})
		if got := succeed(t, "a.kv", "count"); got != "5\n" {
			t.Errorf("with --batch %d, count = %q, want 5", batch, got)
		}
	}
}

// A live import stores the rest of its input after the loss of its earlier batches, and then fails.
func TestLiveImportReportsLostBatches(t *testing.T) {
	for name, lose := range map[string]func(){
		"restore": func() { succeed(t, "a.kv", "restore", "-y", "--replace", "s.kvs") },
		"move":    func() { _ = os.Rename("a.kv", "moved.kv") },
		"rollback": func() {
			_ = os.RemoveAll("a.kv")
			_ = os.Rename("older.kv", "a.kv")
		},
	} {
		t.Chdir(t.TempDir())
		succeed(t, "a.kv", "-c", "set other 1; snapshot save s.kvs")
		if err := os.CopyFS("older.kv", os.DirFS("a.kv")); err != nil {
			t.Fatal(err)
		}
		in := &lineByLine{lines: []string{`{"id":"e1"}` + "\n", `{"id":"e2"}` + "\n", `{"id":"e3"}` + "\n"}}
		in.onRead = func(delivered int) {
			if delivered == 1 {
				lose()
			}
		}

		var errs strings.Builder
		args := strings.Fields("-q a.kv import --format jsonl --key id --batch 1")
		code := cmd.Run(t.Context(), args, terminal.Streams{In: in, Out: io.Discard, Err: &errs, LookupEnv: noVariables})
		if code != 3 || strings.Count(errs.String(), "may lack the earlier batches") != 1 {
			t.Errorf("after a %s, import = %d: %s, want 3 and one report", name, code, &errs)
		}
		if got := succeed(t, "a.kv", "keys", "--prefix", "e"); got != "e2\ne3\n" {
			t.Errorf("after a %s, the keys = %q, want e2 and e3", name, got)
		}
	}
}

// A live import gives each warning once, after the batch that has the flaw.
func TestLiveImportWarnsAtOnce(t *testing.T) {
	const sound = `{"key":"first","value":"1"}`
	for _, test := range []struct{ flags, flawed, warning string }{
		{"", `{"key":"k%d","value":"paid","amount":7}`, "fields left out: amount"},
		{"", `{"key":"k%d","value":"paid","expires":"2001-01-01T00:00:00Z"}`, "1 record expired"},
		{"", `{"key":"first","value":"paid %d"}`, "1 record replaced by later ones"},
	} {
		t.Chdir(t.TempDir())
		lines := []string{sound, fmt.Sprintf(test.flawed, 1), fmt.Sprintf(test.flawed, 2)}
		importLive(t, "--batch 1 "+test.flags, lines, func(delivered int, said string) {
			isRight := said == ""
			if delivered > 1 {
				isRight = strings.Contains(said, test.warning) && strings.Count(said, "\n") == 1
			}
			if !isRight {
				t.Errorf("after %d lines of %q, import has said %q, want %q once from the second line on", delivered, lines, said, test.warning)
			}
		})
	}
}

// A further field gets a further warning, and the end of the input repeats nothing.
func TestLiveImportWarnsOfEachNewField(t *testing.T) {
	t.Chdir(t.TempDir())
	lines := []string{`{"key":"a","value":"1","user":"ada"}`, `{"key":"b","value":"1","amount":7}`}
	said := importLive(t, "--batch 1", lines, func(int, string) {})
	if strings.Count(said, "\n") != 2 || !strings.Contains(said, "amount") {
		t.Errorf("import says %q, want a line for each of two fields", said)
	}
}

// A live import erases the plain text of a batch before it waits for the next one.
func TestLiveImportErasesPlainTextAtOnce(t *testing.T) {
	t.Chdir(t.TempDir())
	succeed(t, "a.kv", "mset", "k1", "plain-1", "k2", "plain-2")
	in := &lineByLine{lines: []string{`{"key":"k1","value":"plain-1"}` + "\n", `{"key":"k2","value":"plain-2"}` + "\n"}}
	in.onRead = func(delivered int) {
		if log := succeed(t, "a.kv", "log"); strings.Count(log, "plain-") != 2-delivered {
			t.Errorf("after %d lines, the log is %q", delivered, log)
		}
	}

	var errs strings.Builder
	args := strings.Fields("a.kv import --secret --format jsonl --batch 1")
	streams := terminal.Streams{In: in, Out: io.Discard, Err: &errs, LookupEnv: variables(map[string]string{"HOME": t.TempDir()})}
	if code := cmd.Run(t.Context(), args, streams); code != 0 {
		t.Errorf("%q = %d: %s", args, code, &errs)
	}
}
