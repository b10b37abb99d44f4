package server

import (
	"slices"
	"strings"
	"testing"

	"kvsh/engine"
)

// exec runs commands between MULTI and EXEC, and returns the answer to EXEC.
func (c *client) exec(lines ...string) string {
	c.t.Helper()
	var commands [][]string
	for _, line := range slices.Concat([]string{"MULTI"}, lines, []string{"EXEC"}) {
		commands = append(commands, strings.Fields(line))
	}
	return c.do(commands...)[len(commands)-1]
}

func TestLongExec(t *testing.T) {
	c := connect(t, start(t, &Server{Store: memory(t)}))
	c.say("SET", "big", strings.Repeat("x", maxAnswer/3+1))
	c.say("SET", "small", "1")
	const tooLong = "-ERR the answer is too long\r\n"

	for _, lines := range [][]string{
		{"MGET big big big", "DEL small"},
		{"DEL small", "MGET big big", "GETDEL big"},
	} {
		if got := c.exec(lines...); strings.Count(got, tooLong) != len(lines) {
			t.Errorf("EXEC of %q = %.80q, want an error for each command", lines, got)
		}
		if got := c.say("DBSIZE"); got != ":2\r\n" {
			t.Fatalf("DBSIZE after %q = %q, want 2", lines, got)
		}
	}

	if got, want := c.exec("MGET big big big", "GET small"), "*2\r\n"+tooLong+"$1\r\n1\r\n"; got != want {
		t.Errorf("EXEC that only reads = %.80q, want %q", got, want)
	}
	if got := c.exec("MGET big big", "DEL small big"); !strings.HasSuffix(got, "x\r\n:2\r\n") {
		t.Errorf("EXEC whose answer fits = %.80q, want the values and 2", got)
	}
}

func TestLongExecBeyondBudget(t *testing.T) {
	maxMemory = 4 << 20
	t.Cleanup(func() { maxMemory = Budget })
	c := connect(t, start(t, &Server{Store: memory(t)}))
	c.say("SET", strings.Repeat("k", engine.MaxKeySize), "1")

	for _, read := range []string{"KEYS *", "SCAN 0", "RANDOMKEY"} {
		c.exec(append(slices.Repeat([]string{read}, 100), "FLUSHDB")...)
		if got := c.say("DBSIZE"); got != ":1\r\n" {
			t.Fatalf("DBSIZE after %s = %q, want 1", read, got)
		}
	}
}
