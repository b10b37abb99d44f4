package acceptance

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestSentinelPasswordStaysOutOfHistoryFile(t *testing.T) {
	var user typist
	user.run(t, "mem:", "set a KVSH_SENTINEL_PASSWORD=hunter2", "count")
	if got, want := strings.Join(user.saved, "\n"), "count"; got != want {
		t.Errorf("the history file has %q, want %q", got, want)
	}
}

func TestForgetErasesRolledBackSet(t *testing.T) {
	home := t.TempDir()
	term := shellIn(t, home, "t.kv", "XDG_STATE_HOME="+home)
	do(t, term, "set a 1", "OK rev 1")
	for _, c := range []struct {
		line   string
		erases bool
	}{
		{"forget --dry-run door", false},
		{"!kvsh forget door; echo status $?", false},
		{"!kvsh forget -y --dry-run door; echo status $?", false},
		{"!kvsh forget -y door; echo status $?", true},
		{"forget door", true},
	} {
		do(t, term, "begin; set door hunter2; rollback; get a", "1")
		if strings.HasPrefix(c.line, "!") {
			do(t, term, c.line, "status 1")
		} else {
			term.Finish(c.line + "\r")
			term.WaitLine("t.kv> |")
		}
		saved, err := os.ReadFile(filepath.Join(home, "kvsh", "history"))
		if strings.Contains(string(saved), "hunter2") == c.erases || !strings.Contains(string(saved), "set a 1") {
			t.Errorf("after %q, the history file has %q, %v; want the set erased: %v", c.line, saved, err, c.erases)
		}
	}
}
