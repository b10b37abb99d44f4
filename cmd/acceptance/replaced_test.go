package acceptance

import (
	"os"
	"strings"
	"testing"

	"kvsh/cmd"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/cmd/internal/session"
	"kvsh/cmd/internal/shell"
)

// runAfterOpen runs a command on t.kv, with in.env as stdin, and calls meanwhile after its session
// has opened the database. Unlike runLine, it does not check for a replacement first.
func runAfterOpen(t *testing.T, line string, meanwhile func()) (errs string, err error) {
	t.Helper()
	var o, e sharedOutput
	in, err := os.Open("in.env")
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	s := session.NewSession(terminal.Streams{In: in, Out: &o, Err: &e, LookupEnv: noVariables})
	s.Settings.DB, s.Running = "t.kv", t.Context()
	if _, err := s.Files(); err != nil {
		t.Fatal(err)
	}
	meanwhile()

	words := strings.Fields(line)
	err = s.RunCommand(t.Context(), func() error { return shell.Execute(t.Context(), s, cmd.NewRoot(s, words), words) })
	if err := s.Close(); err != nil {
		t.Error(err)
	}
	return e.String(), err
}

// A job starts over if forget replaces its database, but fails if the database is removed.
func TestJobsStartOverOnAReplacedDatabase(t *testing.T) {
	for _, test := range []struct{ job, result string }{
		{"sync --create --once o.kv", "o.kv get a"},
		{"sync --create --once -- kvsh o.kv sync --stdio", "o.kv get a"},
		{"send -- kvsh o.kv receive", "o.kv get a"},
		{"snapshot save o.kvs", "o.kvs get a"},
		{"snapshot save --history backups", "t.kv restore backups --key a"},
		{"snapshot save -", "t.kv get a"},
		{"try -y -- kvsh cp a b", "t.kv get b"},
		{"import in.env", "t.kv get b"},
		{"import --batch 1 in.env", "t.kv get b"},
		{"import --format env", "t.kv get b"},
		{"compact", "t.kv get a"},
	} {
		prepare := func(t *testing.T) {
			t.Chdir(t.TempDir())
			succeed(t, "t.kv", "mset", "a", "old", "pw", "plain")
			if err := os.Mkdir("backups", 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile("in.env", []byte("b=1\n"), 0o600); err != nil {
				t.Fatal(err)
			}
		}

		t.Run(test.job+", replaced", func(t *testing.T) {
			prepare(t)
			errs, err := runAfterOpen(t, test.job, func() { succeed(t, "t.kv", "forget", "-y", "pw") })
			if err != nil || strings.Contains(errs, "damaged") {
				t.Fatalf("%s = %v, with the messages %q", test.job, err, errs)
			}
			succeed(t, strings.Fields(test.result)...)
		})

		t.Run(test.job+", removed", func(t *testing.T) {
			prepare(t)
			_, err := runAfterOpen(t, test.job, func() { os.RemoveAll("t.kv") })
			if _, statErr := os.Stat("t.kv"); err == nil || statErr == nil {
				t.Errorf("%s = %v, and Stat(t.kv) = %v, want two errors", test.job, err, statErr)
			}
		})
	}
}

func TestTryDoesNotCreateARemovedDatabase(t *testing.T) {
	t.Chdir(t.TempDir())
	succeed(t, "t.kv", "set", "a", "1")
	code, _, errs := invoke(t, "", "t.kv", "try", "-y", "--", "sh", "-c", "kvsh set b 2; rm -r t.kv")
	if _, err := os.Stat("t.kv"); code == 0 || err == nil {
		t.Errorf("try = %d, %q, and Stat(t.kv) = %v, want two failures", code, errs, err)
	}
}
