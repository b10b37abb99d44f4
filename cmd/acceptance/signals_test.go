package acceptance

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"kvsh/cmd"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/process/proc"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/repl/screentest"
)

// signalCalls notes what a session asks of Signals.
type signalCalls []string

func (c *signalCalls) Watch()               { *c = append(*c, "watch") }
func (c *signalCalls) WatchLate()           { *c = append(*c, "late") }
func (c *signalCalls) Hold()                { *c = append(*c, "hold") }
func (c *signalCalls) CatchUp()             { *c = append(*c, "catch-up") }
func (c *signalCalls) Raise(syscall.Signal) {}
func (c *signalCalls) Drain()               {}
func (c *signalCalls) End()                 {}
func (c *signalCalls) KeepInterrupts()      { *c = append(*c, "keep") }

// Ensure that signals are watched by whatever goes on for long or runs other
// commands, and not by what reads a few keys and ends; and that a command of one
// commit holds them back from that, and only from that.
func TestWhoWatchesSignals(t *testing.T) {
	db := filepath.Join(t.TempDir(), "t.kv")
	watched := func(want int, stdin string, args ...string) string {
		t.Helper()
		var calls signalCalls
		streams := terminal.Streams{In: strings.NewReader(stdin), Out: io.Discard, Err: io.Discard, LookupEnv: noVariables}
		streams.Signals = &calls
		if code := cmd.Run(t.Context(), slices.Concat([]string{"-d", db}, args), streams); code != want {
			t.Fatalf("kvsh %q: exit code %d, want %d", args, code, want)
		}
		return strings.Join(calls, " ")
	}
	for _, c := range []struct {
		stdin string
		args  []string
		code  int
		want  string
	}{
		{"", []string{"set", "a", "1"}, exit.Yes, "late hold"},
		{"", []string{"set", "--if-absent", "a", "1"}, exit.No, "late"},
		{"1", []string{"set", "-i", "a"}, exit.Yes, "late watch hold"},
		{"", []string{"get", "a"}, exit.Yes, ""},
		{"", []string{"exists", "a"}, exit.Yes, ""},
		{"", []string{"--version"}, exit.Yes, ""},
		{"", []string{"list"}, exit.Yes, "watch"},
		{"", []string{"incr", "a"}, exit.Yes, "late hold"},
		{"", []string{"-c", "get a; get a"}, exit.Yes, "watch"},
		{"get a\nset a 2\n", nil, exit.Yes, "watch hold"},
	} {
		if calls := watched(c.code, c.stdin, c.args...); calls != c.want {
			t.Errorf("kvsh %q asked of signals: %q, want %q", c.args, calls, c.want)
		}
	}
}

// A pendingSignal is a SIGTERM that has been sent, but takes effect only when the process catches up with it.
type pendingSignal struct {
	signalCalls
	cancel context.CancelCauseFunc
}

func (p *pendingSignal) CatchUp() { p.cancel(proc.CauseOf(syscall.SIGTERM)) }

// If the signal that has ended the writer of a pipe is also on its way to kvsh, only the complete lines of a script are committed.
func TestStoppedPipelineCommitsNoPart(t *testing.T) {
	const script, table = "set a whole\nset b hal", "key,value\na,whole\nb,hal"
	for _, c := range []struct{ line, input, want string }{
		{"set -i b", "hal", ""},
		{"set --file PIPE b", "hal", ""},
		{"import --format csv", table, ""},
		{"import --format csv PIPE", table, ""},
		{"import --format csv --delete -y PIPE", table, ""},
		{"", script, "a\n"},
		{"-f PIPE", script, "a\n"},
		{"-k -f PIPE", script, "a\n"},
		{"--atomic", script, ""},
		{"--atomic -f PIPE", script, ""},
	} {
		db := testDirectory(t)
		r, w := testPipe(t)
		if _, err := io.WriteString(w, c.input); errors.Join(err, w.Close()) != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancelCause(t.Context())
		streams := quietStreams()
		streams.Signals = &pendingSignal{cancel: cancel}
		if !strings.Contains(c.line, "PIPE") {
			streams.In = r
		}
		args := strings.Fields(strings.ReplaceAll(c.line, "PIPE", fmt.Sprint("/dev/fd/", r.Fd())))
		code := cmd.Run(ctx, append([]string{"-d", db}, args...), streams)
		_, keys, _ := invoke(t, "", db, "list")
		if want := c.want + "k\n"; code != 128+int(syscall.SIGTERM) || keys != want {
			t.Errorf("kvsh %s exited with %d and left the keys %q, want SIGTERM and %q", c.line, code, keys, want)
		}
	}
}

// Ctrl-C at the question of a command ends the command, and nothing is done.
func TestInterruptQuestion(t *testing.T) {
	p := shellProcess(t)
	db := p.Args[1]
	kvshOutput(t, db, "set", "a", "1")
	p.Args = append(p.Args, "del", "--all")
	term := screentest.Start(t, 60, 16, p)
	term.WaitText("[y/N]")
	term.TypeNow("\x03")
	if err := p.Wait(); exitStatus(err) != 130 {
		t.Errorf("Ctrl-C at a question: %v, want exit status 130", err)
	}
	if got := kvshOutput(t, db, "count"); got != "1\n" {
		t.Errorf("%s keys are left, want 1", got)
	}
}
