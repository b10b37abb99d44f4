package peers

import (
	"context"
	"errors"
	"testing"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/process/child"
	"kvsh/engine/local"
	"kvsh/engine/setting"
)

// A program that ends without having received the database never counts as a success.
func TestSendToAProgramThatExits(t *testing.T) {
	db, _ := newDatabase(t, "a")
	for script, want := range map[string]int{"exit 0": exit.IO, "exit 9": 9} {
		rev, err := newDialer().Send(t.Context(), db, Replica{Program: []string{"sh", "-c", script}}, false)
		if rev != 0 || exit.Status(err) != want {
			t.Errorf("Send to %q = %d, %v, want exit status %d", script, rev, err, want)
		}
	}
}

// Send reports the cause of a failure, rather than what then happens to the stream or the program.
func TestSendReportsTheCause(t *testing.T) {
	db, _ := newDatabase(t, "a")
	send := func(ctx context.Context, script string, follow bool) error {
		_, err := newDialer().Send(ctx, db, Replica{Program: []string{"sh", "-c", script}}, follow)
		return err
	}

	err := send(t.Context(), "echo Welcome to this machine; cat >/dev/null; exit 9", false)
	if !errors.Is(err, local.ErrNotAnAnswer) {
		t.Errorf("Send after a banner = %v, want ErrNotAnAnswer", err)
	}

	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	if err := send(canceled, "cat >/dev/null", false); !errors.Is(err, context.Canceled) {
		t.Errorf("Send with a canceled context = %v, want context.Canceled", err)
	}
}

// A keepRaiser raises history.keep as soon as Send has started its program.
type keepRaiser struct {
	Runner
	db *local.DB
}

func (r keepRaiser) RunProgram(ctx context.Context, c child.Command) error {
	return errors.Join(r.db.SetSetting(ctx, setting.Keep, "3650d"), r.Runner.RunProgram(ctx, c))
}

func TestSendEndsIfKeepGrows(t *testing.T) {
	db, _ := newDatabase(t, "a")
	d := newDialer()
	d.Runner = keepRaiser{d.Runner, db}
	_, err := d.Send(t.Context(), db, Replica{Program: []string{"sh", "-c", "cat >/dev/null"}}, true)
	if !errors.Is(err, ErrKeepChanged) {
		t.Errorf("Send = %v, want ErrKeepChanged", err)
	}
}
