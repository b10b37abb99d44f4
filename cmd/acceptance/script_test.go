package acceptance

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"kvsh/cmd"
	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/local"
)

// The flags of a line end with it.
func TestFlagsEndWithTheLine(t *testing.T) {
	s, _, _ := testSession(t)
	before := fmt.Sprint(s.Settings)
	for _, line := range []string{"get --json --newline user:1", "set --rev a 1", "--cf drafts -q get d", "get --bad", "list --help"} {
		_ = runLine(t.Context(), s, strings.Fields(line))
		if after := fmt.Sprint(s.Settings); after != before {
			t.Errorf("settings after %q = %v, want %v", line, after, before)
		}
	}
}

// A command that fails halfway leaves nothing in the open transaction.
func TestFailedCommandLeavesNothingQueued(t *testing.T) {
	s, _, _ := testSession(t)
	if err := s.DB.Begin(t.Context(), dbconn.UntilCommit); err != nil {
		t.Fatal(err)
	}
	for _, line := range [][]string{
		{"mset", "a", "1", strings.Repeat("k", engine.MaxKeySize+1), "2"},
		{"mset", "--if-absent", "a", "1", "text", "2"},
		{"del", "--no-such-flag", "text", "none"},
		{"mv", "text", "visits"},
	} {
		if err := runLine(t.Context(), s, line); err == nil {
			t.Errorf("%.40q has no error", line)
		}
		if n := s.DB.Tx().Writes(); n != 0 {
			t.Errorf("after %.40q the transaction holds %d writes, want 0", line, n)
		}
	}
}

// What a command says comes out before it waits for more input.
func TestOutputBeforeInput(t *testing.T) {
	in, feed := io.Pipe()
	read, out := io.Pipe()
	done := make(chan int)
	go func() {
		done <- cmd.Run(context.Background(), []string{"-d", dbpath.Memory}, terminal.Streams{
			In: in, Out: out, Err: io.Discard, LookupEnv: noVariables,
		})
	}()
	fmt.Fprintln(feed, "set a 1; get a")
	b := make([]byte, 2)
	if _, err := io.ReadFull(read, b); err != nil || string(b) != "1\n" {
		t.Errorf("read %q, %v, want %q", b, err, "1\n")
	}
	feed.Close()
	if code := <-done; code != exit.Yes {
		t.Errorf("Run = %d, want 0", code)
	}
}

// A commit that was overtaken is a "no" that the exit code of the script tells,
// also when later commands went well.
func TestConflictShowsInTheExitCode(t *testing.T) {
	s, _, errs := testSession(t)
	// The script asks for its second line when its first one is done.
	overtake := readFunc(func([]byte) (int, error) {
		err := engine.Set(t.Context(), s.DB.Reader().(engine.Store), "text", []byte("theirs"))
		if err != nil {
			t.Error(err)
		}
		return 0, io.EOF
	})
	s.In = io.MultiReader(strings.NewReader("begin; get text; set text mine\n"), overtake, strings.NewReader("commit; get text\n"))
	err := runner().Run(t.Context(), s, nil)
	if code := exit.Status(err); code != exit.No || !strings.Contains(errs.String(), "changed by another transaction") {
		t.Errorf("script = %v with %q, want exit 1 and the conflict", err, errs)
	}
}

// Reads that were sent together may be answered from one state; one that was
// sent after an answer sees what was written before that.
func TestReadsSentLaterSeeNewerStates(t *testing.T) {
	path := filepath.Join(t.TempDir(), "t.kv")
	db, err := local.Open(path, local.Options{Wait: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	in, feed := io.Pipe()
	read, out := io.Pipe()
	done := make(chan int)
	go func() {
		done <- cmd.Run(context.Background(), []string{"-d", path}, terminal.Streams{
			In: in, Out: out, Err: io.Discard, LookupEnv: noVariables,
		})
	}()
	for i := range 20 {
		value := fmt.Sprintf("%03d", i)
		if err := engine.Set(t.Context(), db, "a", []byte(value)); err != nil {
			t.Fatal(err)
		}
		// The write in between begins a new state for the reads behind it.
		want := fmt.Sprintf("%[1]s\n%[1]s\n%[1]s\n%[2]d\n", value, i)
		if i == 0 {
			want = fmt.Sprintf("%[1]s\n%[1]s\n%[1]s\n", value)
		}
		fmt.Fprintf(feed, "get a\nget a; get a\nget b\nset b %d\n", i+1)
		b := make([]byte, len(want))
		if _, err := io.ReadFull(read, b); err != nil || string(b) != want {
			t.Fatalf("round %d: read %q, %v, want %q", i, b, err, want)
		}
	}
	feed.Close()
	if code := <-done; code != exit.Yes {
		t.Errorf("Run = %d, want 0", code)
	}
}

// A read behind a write on the same line sees it, also where reads before it
// were answered together.
func TestReadsSeeTheirOwnWrites(t *testing.T) {
	s, out, errs := testSession(t)
	s.Settings.Scripts = []session.Script{{Text: "get text; get text; set text new; get text; get text; exists text; exists none; get none; get text"}}
	err := runner().Run(t.Context(), s, nil)
	s.Data.Flush()
	if want := "abc\nabc\nnew\nnew\nnew\n"; err != nil || out.String() != want {
		t.Errorf("script = %v with %q and %q, want %q", err, out, errs, want)
	}
}

type readFunc func([]byte) (int, error)

func (f readFunc) Read(p []byte) (int, error) { return f(p) }
