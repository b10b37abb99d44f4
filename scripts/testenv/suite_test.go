package testenv

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

func TestSlowTestsAreOptIn(t *testing.T) {
	if os.Getenv("IS_CHILD") != "" {
		Slow(t)
		return
	}
	for _, c := range []struct{ flags, all, want string }{
		{"", "", "SKIP"},
		{"-test.skip=Other", "", "SKIP"},
		{"-test.run=OptIn", "", "PASS"},
		{"", "1", "PASS"},
		{"-test.short -test.run=OptIn", "1", "SKIP"},
	} {
		child := exec.CommandContext(t.Context(), os.Args[0], strings.Fields("-test.v "+c.flags)...)
		child.Env = append(os.Environ(), "IS_CHILD=1", "KVSH_TEST_ALL="+c.all)
		out, err := child.CombinedOutput()
		if err != nil || !strings.Contains(string(out), c.want+": "+t.Name()) {
			t.Errorf("with flags %q and KVSH_TEST_ALL=%s: %v, want %s:\n%s", c.flags, c.all, err, c.want, out)
		}
	}
}
