package arch

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"kvsh/scripts/testenv"
)

// targetsOf runs a script of .ci, and returns the targets that it makes. One target fails.
func targetsOf(t *testing.T, failing, script string, args ...string) (string, error) {
	t.Helper()
	bin := t.TempDir()
	for name, body := range map[string]string{
		"make":         `echo "$2" >>"$0.log"; [ "$2" != "$FAILING" ]`,
		"git":          "",
		"redis-server": "",
		"etcd":         "",
	} {
		if err := os.WriteFile(filepath.Join(bin, name), []byte("#!/bin/sh\n"+body+"\n"), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	c := exec.CommandContext(t.Context(), testenv.Need(t, "bash"), append([]string{script}, args...)...)
	c.Dir = root(t)
	c.Env = append(os.Environ(), "CI=", "FAILING="+failing, "PATH="+bin+":"+os.Getenv("PATH"))
	out, err := c.CombinedOutput()
	t.Logf("%s", out)
	targets, _ := os.ReadFile(filepath.Join(bin, "make.log"))
	return strings.Join(strings.Fields(string(targets)), " "), err
}

func TestGateStopsAtTheFirstFailure(t *testing.T) {
	for _, failing := range []string{"mutants", "test", "test-rest"} {
		got, err := targetsOf(t, failing, ".ci/run")
		if err == nil || !strings.HasSuffix(got, failing) {
			t.Errorf("the gate made %q and ended with %v, want it to fail at %s", got, err, failing)
		}
		if !strings.HasPrefix(got, "mutants") {
			t.Errorf("the gate made %q, want it to look for stale mutants first", got)
		}
	}
}

func TestSearchGoesOnAfterAFailure(t *testing.T) {
	got, err := targetsOf(t, "crash", ".ci/search", "crashes", "fuzz")
	if want := "crash fuzz"; err == nil || got != want {
		t.Errorf("the search made %q and ended with %v, want %q and a failure", got, err, want)
	}
}
