package acceptance

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"kvsh/cmd"
	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/process/child"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/local"
	"kvsh/scripts/testenv"
)

// rewrite replaces the database at path as an erasure does, but changes nothing in it. It does
// nothing if another writer has the lock.
func rewrite(t *testing.T, path string) {
	err := local.Forget(t.Context(), path, "", []string{"never set"}, local.Options{Wait: -1})
	if err != nil && !errors.Is(err, engine.ErrBusy) {
		t.Errorf("Forget() = %v", err)
	}
}

// An interruptingContext calls interrupt when it is asked for its error for the nth time. Commands
// ask between their steps, so that reaches most of the places where another process can interfere.
type interruptingContext struct {
	context.Context
	remaining atomic.Int64
	interrupt func()
}

func (c *interruptingContext) Err() error {
	if c.remaining.Add(-1) == 0 {
		c.interrupt()
	}
	return c.Context.Err()
}

// Wherever an erasure interrupts a job, the job prints and writes the same as without it.
func TestLawJobBesideAnErasure(t *testing.T) {
	dir := testenv.MemoryDir(t)
	original := filepath.Join(dir, "original.kv")
	succeed(t, original, "mset", "order:1", `{"n":1}`, "order:2", `{"n":1}`, "n", "1")
	succeed(t, original, "compact")
	succeed(t, original, "-c", "incr n; incr n; undo")

	input := filepath.Join(dir, "in.env")
	if err := os.WriteFile(input, []byte("b=1\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	// The output of these jobs describes the files, or has the time.
	varying := [][]string{{"check"}, {"compact"}, {"info"}, {"stats"}, {"show", "n"}, {"export"}, {"snapshot", "save", "-"}}
	for i, job := range append(varying, [][]string{
		{"edit", "-y", "--prefix", "order:", "--set", "n=2"},
		{"edit", "--dry-run", "--prefix", "order:", "--set", "n=2"},
		{"del", "-y", "--prefix", "order:"},
		{"mv", "-y", "--prefix", "order:", "sale:"},
		{"get", "n", "order:1"},
		{"undo"},
		{"undo", "-y", "3"},
		{"redo"},
		{"log"},
		{"log", "-m", "kvsh"},
		{"history", "n"},
		{"diff", "1"},
		{"list", "-v"},
		{"grep", "n"},
		{"count", "-w", "n=1"},
		{"exists", "n", "order:1"},
		{"hash"},
		{"tree"},
		{"sum", "--prefix", "order:", "n"},
		{"config", "history.keep"},
		{"cp", "--prefix", "order:", "sale:"},
		{"watch", "--after", "1", "-n", "3"},
		{"log", "-f", "2..3"},
		{"-q", "import", input},
		{"-q", "import", "--diff", input},
		{"-q", "restore", "-y", original, "--at", "1", "--key", "n"},
		{"-q", "try", "-y", "--", "true"},
		{"lock", "l", "--", "true"},
		{"exec", "N=n", "--", "true"},
		{"-c", "incr n; edit -y --prefix order: --set n=2; undo n; count"},
		{"--atomic", "-c", "incr n; get order:1; log -n 1"},
		{"-c", "begin; get order:1; incr n; commit"},
	}...) {
		t.Run(strings.Join(job, " "), func(t *testing.T) {
			t.Parallel()
			path := filepath.Join(testenv.MemoryDir(t), "t.kv")
			run := func(step int64) (outcome string, wasInterrupted bool) {
				if err := errors.Join(os.RemoveAll(path), os.CopyFS(path, os.DirFS(original))); err != nil {
					t.Fatal(err)
				}
				ctx := &interruptingContext{Context: t.Context(), interrupt: func() { rewrite(t, path) }}
				ctx.remaining.Store(step)
				var out, errs sharedOutput
				streams := terminal.Streams{In: strings.NewReader(""), Out: &out, Err: &errs, LookupEnv: noVariables}
				code := cmd.Run(ctx, append([]string{path}, job...), streams)

				state := succeed(t, path, "list", "-v") + fmt.Sprint(strings.Count(succeed(t, path, "log", "--oneline"), "\n"), " commits")
				printed := out.String() + errs.String()
				if i < len(varying) && code == exit.Yes {
					printed = ""
				}
				return fmt.Sprintf("status %d\n%s%s", code, printed, state), ctx.remaining.Load() <= 0
			}

			want, _ := run(0)
			if !strings.HasPrefix(want, "status 0") && job[0] != "diff" {
				t.Fatalf("without an erasure:\n%s", want)
			}
			for step := int64(1); ; step++ {
				got, wasInterrupted := run(step)
				if got != want {
					t.Fatalf("with an erasure at step %d:\n%s\nwant:\n%s", step, got, want)
				}
				if !wasInterrupted {
					return
				}
			}
		})
	}
}

// openSession returns a session that has opened the database t.kv in a new working directory.
func openSession(t *testing.T, in io.Reader) (s *session.Session, errs *sharedOutput) {
	t.Chdir(t.TempDir())
	succeed(t, "t.kv", "set", "a", "1")
	errs = new(sharedOutput)
	s = session.NewSession(terminal.Streams{In: in, Out: io.Discard, Err: errs, LookupEnv: noVariables})
	s.Settings.DB, s.Running = "t.kv", t.Context()
	if _, err := s.Files(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s, errs
}

// A command starts over unless its first attempt has done something that must not happen twice.
func TestOnlyACommandWithoutEffectsStartsOver(t *testing.T) {
	ctx := t.Context()
	write := func(s *session.Session) error {
		_, err := s.DB.Update(ctx, func(tx engine.Tx) error { return tx.Set("b", nil) })
		return err
	}
	open := func(name string) func(*session.Session) error {
		return func(s *session.Session) error {
			c := cmd.NewRoot(s, nil)
			c.SetContext(ctx)
			in, err := s.InputFile(c, name)
			if err != nil {
				return err
			}
			return in.Close()
		}
	}

	for _, test := range []struct {
		name     string
		before   func(*session.Session) error // before the command
		first    func(*session.Session) error // in its first attempt
		err      error                        // of that attempt; the default is engine.ErrReplaced
		attempts int
	}{
		{name: "nothing", attempts: 2},
		{name: "a regular file", first: open("t.kv/MANIFEST"), attempts: 2},
		{name: "an earlier line's commit", before: write, attempts: 2},
		{name: "an earlier line's result", before: func(s *session.Session) error { return s.Number("n", 1) }, attempts: 2},
		{name: "a commit", first: write, attempts: 1},
		{name: "a buffered result", first: func(s *session.Session) error { return s.Number("n", 1) }, attempts: 1},
		{name: "a printed result", attempts: 1, first: func(s *session.Session) error {
			return errors.Join(s.Number("n", 1), s.FlushOutput())
		}},
		{name: "a reported error", attempts: 1, first: func(s *session.Session) error {
			s.Report(engine.ErrNotFound)
			return nil
		}},
		{name: "a program", attempts: 1, first: func(s *session.Session) error {
			return s.RunProgram(ctx, child.Command{Words: []string{"true"}})
		}},
		{name: "a pipe on stdin", first: open("-"), attempts: 1},
		{name: "a device", first: open(os.DevNull), attempts: 1},
		{name: "an export to a device", attempts: 1, first: func(s *session.Session) error {
			words := []string{"export", "--format", "jsonl", "-o", os.DevNull}
			root := cmd.NewRoot(s, words)
			root.SetArgs(words)
			return root.ExecuteContext(ctx)
		}},
		{name: "a line of a script", attempts: 1, first: func(s *session.Session) error {
			return runLine(ctx, s, []string{"exists", "a"})
		}},
		{name: "an unknown outcome", err: errors.Join(engine.ErrReplaced, engine.ErrUnknownOutcome), attempts: 1},
		{
			name: "the end of a transaction", attempts: 1,
			before: func(s *session.Session) error { return s.DB.Begin(ctx, dbconn.UntilCommit) },
			first: func(s *session.Session) error {
				s.DB.EndTx()
				return nil
			},
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			s, _ := openSession(t, strings.NewReader("input"))
			if test.before != nil {
				if err := test.before(s); err != nil {
					t.Fatal(err)
				}
			}

			attempts := 0
			err := s.RunCommand(ctx, func() error {
				attempts++
				if attempts > 1 {
					return nil
				}
				if test.first != nil {
					if err := test.first(s); err != nil {
						t.Fatal(err)
					}
				}
				rewrite(t, "t.kv")
				if test.err != nil {
					return test.err
				}
				return engine.ErrReplaced
			})
			if attempts != test.attempts || (err == nil) != (attempts > 1) {
				t.Errorf("RunCommand() = %v after %d attempts, want %d attempts", err, attempts, test.attempts)
			}
		})
	}
}

// The second attempt finds the settings and stdin as the first one did.
func TestStartOverLeavesNoTrace(t *testing.T) {
	name := filepath.Join(t.TempDir(), "input")
	if err := os.WriteFile(name, []byte("input"), 0o600); err != nil {
		t.Fatal(err)
	}
	file, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	s, errs := openSession(t, file)
	c := cmd.NewRoot(s, nil)
	c.SetContext(t.Context())

	var seen []string
	err = s.RunCommand(t.Context(), func() error {
		in, err := s.InputFile(c, "-")
		if err != nil {
			return err
		}
		text, err := io.ReadAll(in)
		s.Settings.Message += "message"
		seen = append(seen, string(text)+" "+s.Settings.Message)
		if len(seen) < 3 {
			rewrite(t, "t.kv")
			return engine.ErrReplaced
		}
		s.Warn("at last")
		return err
	})

	const wantSeen, wantErrs = "input message,input message,input message", "warning: at last\n"
	if got := strings.Join(seen, ","); err != nil || got != wantSeen || errs.String() != wantErrs {
		t.Errorf("RunCommand() = %v, saw %q and printed %q, want %q and %q", err, got, errs, wantSeen, wantErrs)
	}
}

// An answer is about the database that the user was asked about. A bulk change asks again about
// the new one. undo keeps its answer through an erasure, and fails after a restore.
func TestReplacementAtAQuestion(t *testing.T) {
	const erase, restore = "forget -y --keep-current pw", "restore -y --replace t.kvs"
	for _, test := range []struct {
		command, meanwhile string
		questions, status  int
		want               string // the keys afterwards
	}{
		{"del --prefix k:", erase, 2, exit.Refused, "k:1 k:2 pw"},
		{"del --prefix k:", restore, 2, exit.Refused, "k:1 pw"},
		{"edit --prefix k: --set n=2", erase, 2, exit.Refused, "k:1 k:2 pw"},
		{"undo", erase, 1, exit.Yes, "k:1 pw"},
		{"undo", "set k:3 {}; " + erase, 1, exit.Yes, "k:1 k:3 pw"},
		{"undo", restore, 1, exit.IO, "k:1 pw"},
	} {
		t.Run(test.command+", "+test.meanwhile, func(t *testing.T) {
			s, _ := openSession(t, strings.NewReader(""))
			succeed(t, "t.kv", "-c", "del a; set pw old; set pw new; set k:1 {}; snapshot save t.kvs; set k:2 {}")

			// undo asks only about the transaction of another author.
			s.LookupEnv = func(name string) (string, bool) { return "another", name == "KVSH_AUTHOR" }
			s.OutTerminal, s.Width = true, func() int { return 80 } // The preview then goes to stdout.
			s = session.NewSession(s.Streams)
			defer s.Close()
			s.Settings.DB = "t.kv"
			questions := 0
			s.AskUser = func(string) (string, error) {
				questions++
				if questions > 1 {
					return "n", nil
				}
				succeed(t, "t.kv", "-c", test.meanwhile)
				return "y", nil
			}

			err := runLine(t.Context(), s, strings.Fields(test.command))
			keys := strings.Join(strings.Fields(succeed(t, "t.kv", "list")), " ")
			if exit.Status(err) != test.status || questions != test.questions || keys != test.want {
				t.Errorf("got %v after %d questions, and the keys %q; want status %d, %d questions and %q",
					err, questions, keys, test.status, test.questions, test.want)
			}
		})
	}
}

// A large undo is computed without the write lock. If an erasure interrupts it, it still reverts
// the transaction that it has chosen, and not one that has arrived since.
func TestLargeUndoKeepsItsChoice(t *testing.T) {
	path := filepath.Join(testenv.MemoryDir(t), "t.kv")
	runStalled(t, path, "set -i big", strings.Repeat("x", 9<<20), nil)

	for step, wasInterrupted := int64(1), true; wasInterrupted; step++ {
		succeed(t, path, "del", "big")
		ctx := &interruptingContext{Context: t.Context(), interrupt: func() {
			invoke(t, "", path, "--wait", "0", "incr", "later")
			rewrite(t, path)
		}}
		author := func(name string) (string, bool) { return "another", name == "KVSH_AUTHOR" }
		s := session.NewSession(terminal.Streams{In: strings.NewReader(""), Out: io.Discard, Err: io.Discard, LookupEnv: author})
		s.Settings.DB = path

		// The steps count from the question, and a second question fails.
		s.AskUser = func(string) (string, error) {
			s.AskUser = nil
			ctx.remaining.Store(step)
			return "y", nil
		}

		if err := errors.Join(runLine(ctx, s, []string{"undo"}), s.Close()); err != nil {
			t.Fatalf("with an erasure at step %d, undo = %v", step, err)
		}
		succeed(t, path, "exists", "big")
		wasInterrupted = ctx.remaining.Load() <= 0
		succeed(t, path, "-c", "compact --keep 0s")
	}
}

// longHistory returns a database whose log has several segments, and a large import for each of
// two column families.
func longHistory(t *testing.T) (path string) {
	path = filepath.Join(testenv.MemoryDir(t), "t.kv")
	var sets, records strings.Builder
	for i := range 1500 {
		fmt.Fprintf(&sets, `set k {"f":"%01000d"}`+"\n", i)
		fmt.Fprintf(&records, `{"key":"i%d","value":"%03000d"}`+"\n", i, i)
	}
	runStalled(t, path, "", sets.String(), nil)
	runStalled(t, path, "import --format jsonl", records.String(), nil)
	runStalled(t, path, "import --format jsonl --cf z", records.String(), nil)
	runStalled(t, path, "set last 1", "", nil)
	return path
}

// A read that has begun to print goes on after an erasure, without a gap or a repetition.
func TestLongReadOutlastsAnErasure(t *testing.T) {
	path := longHistory(t)
	for _, line := range []string{
		"log", "log -m pretty", "log -m kvsh", "log --oneline --json", "log -F f k", "log -n 1200 ..1400",
		"history k", "export --all --format kvsh",
	} {
		want := runStalled(t, path, line, "", nil)
		if got := runStalled(t, path, line, "", func() { rewrite(t, path) }); got != want {
			t.Errorf("%q prints %d bytes beside an erasure, which differ from the usual %d", line, len(got), len(want))
		}
	}
}

// log does not continue in another history, even if that has the same revisions and file names.
func TestLogEndsAtAnotherHistory(t *testing.T) {
	dir := testenv.MemoryDir(t)
	ours, theirs := filepath.Join(dir, "a.kv"), filepath.Join(dir, "b.kv")
	for path, value := range map[string]string{ours: "ours", theirs: "them"} {
		runStalled(t, path, "", strings.Repeat("set k "+strings.Repeat(value, 250)+"\n", 1500), nil)
	}

	out := &stallingReader{stall: func() {
		if err := errors.Join(os.Rename(ours, ours+".old"), os.Rename(theirs, ours)); err != nil {
			t.Error(err)
		}
	}}
	streams := terminal.Streams{In: strings.NewReader(""), Out: out, Err: io.Discard, LookupEnv: noVariables}
	code := cmd.Run(t.Context(), []string{ours, "log"}, streams)
	if isSpliced := strings.Contains(string(out.text), "them"); code != exit.IO || isSpliced {
		t.Errorf("log = %d, and prints the other history: %t; want status %d", code, isSpliced, exit.IO)
	}
}

// After an erasure, a sync goes on from its checkpoint. It compares all keys again only if the
// database has another ID, as it must after a restore.
func TestErasureKeepsTheIDForSync(t *testing.T) {
	t.Chdir(t.TempDir())
	id := func() uint64 {
		db, err := local.Open("t.kv", local.Options{})
		if err != nil {
			t.Fatal(err)
		}
		defer db.Close()
		id, err := db.ID(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return id
	}
	succeed(t, "t.kv", "-c", "mset a 1 b 2 c 3; snapshot save t.kvs")

	for _, step := range []struct {
		line  string
		keeps bool
	}{{"forget -y a", true}, {"forget -y b", true}, {"restore -y --replace t.kvs", false}, {"forget -y c", true}} {
		before := id()
		succeed(t, "t.kv", "-c", step.line)
		if keeps := id() == before; keeps != step.keeps {
			t.Errorf("%q keeps the ID: %t, want %t", step.line, keeps, step.keeps)
		}
	}
}

// A transaction commits after an erasure unless it has a real conflict. After a restore, it fails.
func TestCommitAfterAReplacement(t *testing.T) {
	for meanwhile, want := range map[string]int{
		"forget -y other":              exit.Yes,
		"set other 2; forget -y other": exit.Yes,
		"set a 5; forget -y other":     exit.No,
		"forget -y other; set a 5":     exit.No,
		"forget -y a":                  exit.No,
		"restore -y --replace t.kvs":   exit.No,
	} {
		t.Run(meanwhile, func(t *testing.T) {
			s, _ := openSession(t, strings.NewReader(""))
			s.Origin = session.FromScript
			succeed(t, "t.kv", "-c", "set other 1; snapshot save t.kvs")
			if err := errors.Join(runLine(t.Context(), s, []string{"begin"}), runLine(t.Context(), s, []string{"cp", "a", "copy"})); err != nil {
				t.Fatal(err)
			}
			succeed(t, "t.kv", "-c", meanwhile)

			err := runLine(t.Context(), s, []string{"commit"})
			if code, _, _ := invoke(t, "", "t.kv", "exists", "copy"); exit.Status(err) != want || code != want {
				t.Errorf("commit = %v, and exists = %d, want status %d from both", err, code, want)
			}
		})
	}
}
