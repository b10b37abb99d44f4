package peers

import (
	"context"
	"io"
	"os"
	"testing"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/process/child"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/scripts/testenv"
)

type testRunner struct{ terminal *terminal.Terminal }

func (r testRunner) StartProgram(ctx context.Context, c child.Command) (*child.Run, error) {
	return child.Start(ctx, r.terminal, c)
}

func (r testRunner) RunProgram(ctx context.Context, c child.Command) error {
	run, err := r.StartProgram(ctx, c)
	if err != nil {
		return err
	}
	return run.Wait()
}

func (testRunner) NoteIfSilent(_, _ string, r io.Reader) io.Reader { return r }

func newDialer() Dialer {
	t := terminal.New(terminal.Streams{Out: os.Stdout, Err: os.Stderr})
	return Dialer{Runner: testRunner{t}, Terminal: t}
}

// A connection carries data both ways, and Close returns the exit status of its program.
func TestDial(t *testing.T) {
	testenv.Widen(t, &closeGrace)
	conn, err := newDialer().dial(t.Context(), []string{"sh", "-c", "cat; exit 3"}, func(err error) error { return err })
	if err != nil {
		t.Fatal(err)
	}
	if _, err := io.WriteString(conn, "ping"); err != nil {
		t.Error(err)
	}
	answer := make([]byte, len("ping"))
	if _, err := io.ReadFull(conn, answer); string(answer) != "ping" {
		t.Errorf("answer = %q, %v, want %q", answer, err, "ping")
	}
	if err := conn.Close(); exit.Status(err) != 3 {
		t.Errorf("Close() = %v, want exit status 3", err)
	}
}
