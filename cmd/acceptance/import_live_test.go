package acceptance

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"kvsh/cmd"
	"kvsh/cmd/internal/terminal"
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
