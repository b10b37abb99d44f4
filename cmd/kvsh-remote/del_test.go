package main

import (
	"io"
	"os"
	"strings"
	"testing"

	"kvsh/cmd"
	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/cmd/internal/session"
	"kvsh/cmd/internal/shell"
	"kvsh/scripts/redistest"
)

// After FLUSHALL, the revisions begin again, so a new key seems older than the question.
func TestDelOnAServerDeletesOnlyConfirmedKeys(t *testing.T) {
	previous := dbconn.OpenURL
	dbconn.OpenURL = open
	defer func() { dbconn.OpenURL = previous }()
	server := redistest.Start(t, "--appendfsync", "no")

	for _, command := range []string{"PING", "FLUSHALL"} {
		url := "redis://" + server.Addr() + "/" + command
		mustRunKvsh(t, "", url, "mset", "u:1", "old", "u:2", "old")

		s := session.NewSession(terminal.Streams{In: strings.NewReader(""), Out: io.Discard, Err: io.Discard, LookupEnv: os.LookupEnv})
		defer s.Close()
		s.Settings.DB = url
		s.AskUser = func(string) (string, error) {
			server.Ask(command)
			mustRunKvsh(t, "", url, "mset", "u:2", "new", "u:3", "new")
			return "y", nil
		}
		runner := shell.Runner{Tree: cmd.NewRoot}
		err := runner.Line(t.Context(), s, []string{"del", "u:*"})

		if left := mustRunKvsh(t, "", url, "list"); left != "u:2\nu:3\n" {
			t.Errorf("after %s, del = %v and leaves %q, want u:2 and u:3", command, err, left)
		}
	}
}
