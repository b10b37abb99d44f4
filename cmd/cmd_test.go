package cmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"kvsh/cmd/internal/cmdline"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/session"
	"kvsh/cmd/internal/shell"
	"kvsh/cmd/internal/terminal"
	"kvsh/engine"
	"kvsh/engine/local"
	"kvsh/engine/repair"
	"kvsh/repl"

	"github.com/rogpeppe/go-internal/testscript"
)

// usersWishes are the variables that change what kvsh does. The tests set those
// they need, and their result is the same for everybody.
var usersWishes = []string{
	"KVSH_DB", "KVSH_IDENTITY", "KVSH_IDENTITY_COMMAND", "XDG_CONFIG_HOME", "XDG_DATA_HOME", "XDG_STATE_HOME",
	"PAGER", "LESS", "VISUAL", "EDITOR", "NO_COLOR", "CLICOLOR_FORCE",
}

// inTime is the variable with which a test has the program take no longer, and say
// when it does, as it is for people. Without it all is as on a fast machine.
const inTime = "KVSH_TEST_IN_TIME"

func TestMain(m *testing.M) {
	if !strings.HasPrefix(filepath.Base(os.Args[0]), "kvsh") { // else a test runs this, as the program
		debug.SetGCPercent(400) // the tests allocate a lot, but keep very little
		for _, name := range usersWishes {
			os.Unsetenv(name)
		}
		// The first call starts a goroutine of os/signal, which must not belong to the bubble of a test with synctest.
		signal.Notify(make(chan os.Signal, 1), syscall.SIGUSR2)
		for _, sig := range []os.Signal{syscall.SIGHUP, syscall.SIGINT} {
			if signal.Ignored(sig) { // by nohup or the & of a script; programs that the tests start are to meet them
				signal.Notify(make(chan os.Signal, 1), sig)
			}
		}
	}
	testscript.Main(m, map[string]func(){
		"kvsh": func() {
			if os.Getenv(inTime) == "" {
				shell.CompletionTimeLimit = time.Hour
			}
			os.Exit(Main(os.Args[1:]))
		},
	})
}

func TestScripts(t *testing.T) {
	testscript.Run(t, testscript.Params{
		Dir: "testdata/script",
		Setup: func(e *testscript.Env) error {
			e.Setenv("KVSH_DB", e.Getenv("WORK")+"/t.kv")
			e.Setenv("HOME", e.Getenv("WORK"))
			e.Setenv("KVSH_TAB_TIME", "1h")
			e.Setenv("KVSH_AUTHOR", "jo")
			return nil
		},
		// Unlike the built-in [linux], this is false when the code for other systems is tested on Linux.
		Condition: func(name string) (bool, error) {
			if name != "linuxcode" {
				return false, fmt.Errorf("unknown condition %q", name)
			}
			return runtime.GOOS == "linux", nil
		},
		RequireExplicitExec: true,
		RequireUniqueNames:  true,
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"code":      expectCode,
			"addto":     addTo,
			"flip":      flip,
			"fliptable": flipTable,
			"flipblock": flipBlock,
		},
	})
}

// expectCode is the script command "code N PROGRAM ARGS…": the program ends
// with the exit code N.
func expectCode(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: code N PROGRAM ARGS…")
	}
	err := ts.Exec(args[1], args[2:]...)
	got := fmt.Sprint(exitStatus(err))
	if got == "-1" {
		ts.Fatalf("%v", err)
	}
	if got != args[0] {
		ts.Fatalf("exit code %s, want %s", got, args[0])
	}
}

// addTo is the script command "addto FILE FROM": the content of a file follows
// that of another.
func addTo(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: addto FILE FROM")
	}
	f, err := os.OpenFile(ts.MkAbs(args[0]), os.O_WRONLY|os.O_APPEND, 0)
	ts.Check(err)
	_, err = f.WriteString(ts.ReadFile(args[1]))
	ts.Check(errors.Join(err, f.Close()))
}

// flip is the script command "flip FILE OFFSET": one bit of the file changes.
func flip(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: flip FILE OFFSET")
	}
	name := ts.MkAbs(args[0])
	b, err := os.ReadFile(name)
	ts.Check(err)
	offset, err := strconv.Atoi(args[1])
	ts.Check(err)
	b[offset] ^= 0x10
	ts.Check(os.WriteFile(name, b, 0o600))
}

// flipTable is the script command "fliptable local.DB": one bit of its only table
// changes.
func flipTable(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: fliptable DB")
	}
	names, err := filepath.Glob(filepath.Join(ts.MkAbs(args[0]), "tables", "*.kvt"))
	ts.Check(err)
	if len(names) != 1 {
		ts.Fatalf("%s has %d tables, want 1", args[0], len(names))
	}
	flip(ts, false, []string{names[0], "20"})
}

// flipBlock is the script command "flipblock local.DB keys|values": one bit changes
// in the first such part of the only table of the database.
func flipBlock(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: flipblock DB keys|values")
	}
	names, err := filepath.Glob(filepath.Join(ts.MkAbs(args[0]), "tables", "*.kvt"))
	ts.Check(err)
	if len(names) != 1 {
		ts.Fatalf("%s has %d tables, want 1", args[0], len(names))
	}
	for at := 64; ; at++ { // the first block follows the header; its keys stand before its values
		flip(ts, false, []string{names[0], fmt.Sprint(at)})
		r, err := repair.Check(context.Background(), nil, ts.MkAbs(args[0]), false)
		ts.Check(err)
		if namesKeys := len(r.Faults[0].Keys) > 0; namesKeys == (args[1] == "values") {
			return
		}
		flip(ts, false, []string{names[0], fmt.Sprint(at)})
	}
}

// noVariables is an environment that says no more than who commits.
func noVariables(name string) (string, bool) {
	return variables(map[string]string{"KVSH_AUTHOR": "jo"})(name)
}

// variables is an environment with these variables.
func variables(values map[string]string) func(string) (string, bool) {
	return func(name string) (string, bool) {
		value, ok := values[name]
		return value, ok
	}
}

// testSession is a session on a store in memory that holds a few keys.
func testSession(t *testing.T) (s *session.Session, out, errs *bytes.Buffer) {
	t.Helper()
	out, errs = new(bytes.Buffer), new(bytes.Buffer)
	s = session.NewSession(terminal.Streams{In: strings.NewReader("in"), Out: out, Err: errs, LookupEnv: noVariables})
	s.Settings.DB = dbpath.Memory
	s.Origin = session.FromScript
	for _, line := range []string{"mset user:1 Ada user:2 Alan visits 7 text abc notes:1 n session:1 s", "--cf drafts set d 1"} {
		if err := runLine(t.Context(), s, strings.Fields(line)); err != nil {
			t.Fatal(err)
		}
	}
	out.Reset()
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	return s, out, errs
}

// A line means the same with the tree of commands and around it.
func TestHotLinesAreTheSame(t *testing.T) {
	lines := [][]string{
		{"get", "user:1"},
		{"get", "user:1", "none", "user:2"},
		{"get", "none"},
		{"get", ""},
		{"get"},
		{"set", "a", "1"},
		{"set", "a", "-1"},
		{"set", "", "x"},
		{"set", "a"},
		{"set", "a", "b", "c"},
		{"set", "-x", "1"},
		{"exists", "user:1"},
		{"exists", "user:1", "none"},
		{"exists", "--", "user:1"},
		{"del", "user:1"},
		{"del", "none"},
		{"del", "user:1", "user:1", "none"},
		{"del", "user:*"},
		{"mset", "a", "1", "b", "-2"},
		{"mset", "a", "1", "b"},
		{"incr", "visits"},
		{"incr", "text"},
		{"incr", "new"},
		{"incr", "visits", "-9"},
		{"set", strings.Repeat("k", engine.MaxKeySize+1), "v"},
	}
	hot := 0
	for _, inTx := range []bool{false, true} {
		for _, line := range lines {
			run := func(warm bool) string {
				s, out, errs := testSession(t)
				if inTx {
					if err := s.Begin(t.Context()); err != nil {
						t.Fatal(err)
					}
				}
				var err error
				handled := false
				if fast := cmdline.Lookup(line[0]).Fast; warm && fast != nil {
					if handled, err = fast(t.Context(), s, line[1:]); handled {
						hot++
					}
				}
				if !handled {
					err = shell.Execute(t.Context(), s, newRoot(s, line), line)
				}
				if err != nil {
					s.Report(err)
				}
				state := exit.Status(runLine(t.Context(), s, []string{"list", "-m", "kvsh"}))
				s.Data.Flush()
				return fmt.Sprint(exit.Status(err), state, out.String(), errs.String())
			}
			if warm, cold := run(true), run(false); warm != cold {
				t.Errorf("%q (transaction %v) = %q around the tree, %q with it", line, inTx, warm, cold)
			}
		}
	}
	if hot < len(lines) {
		t.Errorf("only %d of %d lines went around the tree", hot, 2*len(lines))
	}
}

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
	if err := s.Begin(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, line := range [][]string{
		{"mset", "a", "1", strings.Repeat("k", engine.MaxKeySize+1), "2"},
		{"mset", "--if-absent", "a", "1", "text", "2"},
		{"del", "--strict", "text", "none"},
		{"mv", "text", "visits"},
	} {
		if err := runLine(t.Context(), s, line); err == nil {
			t.Errorf("%.40q has no error", line)
		}
		if n := s.Tx.Writes(); n != 0 {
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
		done <- Run(context.Background(), []string{"-d", dbpath.Memory}, terminal.Streams{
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
		err := engine.Set(t.Context(), s.Store, "text", []byte("theirs"))
		if err != nil {
			t.Error(err)
		}
		return 0, io.EOF
	})
	s.In = io.MultiReader(strings.NewReader("begin; get text; set text mine\n"), overtake, strings.NewReader("commit; get text\n"))
	err := runner().Run(t.Context(), s)
	if code := exit.Status(err); code != exit.No || !strings.Contains(errs.String(), "changed by another transaction") {
		t.Errorf("script = %v with %q, want exit 1 and the conflict", err, errs)
	}
}

// Reads that were sent together may be answered from one state; one that was
// sent after an answer sees what was written before that.
func TestReadsSentLaterSeeNewerStates(t *testing.T) {
	path := filepath.Join(t.TempDir(), "t.kv")
	db, err := local.Open(path, local.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	in, feed := io.Pipe()
	read, out := io.Pipe()
	done := make(chan int)
	go func() {
		done <- Run(context.Background(), []string{"-d", path}, terminal.Streams{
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
	err := runner().Run(t.Context(), s)
	s.Data.Flush()
	if want := "abc\nabc\nnew\nnew\nnew\n"; err != nil || out.String() != want {
		t.Errorf("script = %v with %q and %q, want %q", err, out, errs, want)
	}
}

type readFunc func([]byte) (int, error)

func (f readFunc) Read(p []byte) (int, error) { return f(p) }

// runLine runs a line as the shell and scripts do.
func runLine(ctx context.Context, s *session.Session, words []string) error {
	return runner().Line(ctx, s, words)
}

// shellLoop is the loop of the shell on an editor.
func shellLoop(ctx context.Context, s *session.Session, editor repl.Editor) repl.Shell {
	return runner().Loop(ctx, s, editor)
}
