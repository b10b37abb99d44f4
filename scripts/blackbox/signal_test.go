//go:build linux

package blackbox

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"kvsh/scripts/search"
)

// Ensure that a command of one commit that a signal ends has written nothing
// unless it says so, and that one which ends by itself has written, whenever the
// signal comes.
func TestSignalBeforeOrAfterCommit(t *testing.T) {
	d := newDB(t)
	d.must(t, "", "set", "a", "1")
	runs := 0
	written := []string{"a"}
	ended := 0
	search.Rounds(t, 20, func(t *testing.T, r *rand.Rand) {
		runs++
		key := fmt.Sprintf("key:%06d", runs)
		if d.setUnderSignal(t, r, key) {
			written = append(written, key)
		} else {
			ended++
		}
	})
	t.Logf("a signal ended %d of %d commands before their commits", ended, runs)
	got := strings.Fields(d.must(t, "", "list"))
	if !slices.Equal(got, written) {
		t.Errorf("keys: %q, want the keys written by the commands that finished: %q", got, written)
	}
}

// setUnderSignal sets a key while a signal comes some time or other, and reports
// whether the command was done, as far as it says.
func (d db) setUnderSignal(t *testing.T, r *rand.Rand, key string) (done bool) {
	t.Helper()
	sig := []os.Signal{os.Interrupt, syscall.SIGTERM, syscall.SIGHUP}[r.IntN(3)]
	c := d.command(t.Context(), "set", key, "value")
	var stderr strings.Builder
	c.Stderr = &stderr
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	timer := time.AfterFunc(time.Duration(r.Int64N(int64(15*time.Millisecond))), func() { _ = c.Process.Signal(sig) })
	err := c.Wait()
	timer.Stop()
	var exit *exec.ExitError
	if !errors.As(err, &exit) {
		if err != nil {
			t.Fatal(err)
		}
		return true
	}
	if status := exit.Sys().(syscall.WaitStatus); !status.Signaled() || os.Signal(status.Signal()) != sig {
		t.Errorf("set %s under %v = %v, stderr %q, want it to be ended by that signal", key, sig, err, stderr.String())
	}
	return strings.Contains(stderr.String(), "the change is in the database")
}
