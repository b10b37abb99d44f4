package cmd

import (
	"io"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"kvsh/cmd/internal/cmdline"
	"kvsh/cmd/internal/terminal"
)

// A counterWitness receives the results of incr, and checks that each is in the database by then.
type counterWitness struct {
	t    *testing.T
	path string
	last int
}

func (w *counterWitness) Write(b []byte) (int, error) {
	var stored strings.Builder
	runWithStreams(w.t, "", &stored, w.path, "get", "n")
	committed, _ := strconv.Atoi(stored.String())
	for word := range strings.FieldsSeq(string(b)) {
		if w.last, _ = strconv.Atoi(word); w.last > committed {
			w.t.Errorf("the script printed %d while the counter was %d", w.last, committed)
		}
	}
	return len(b), nil
}

func runWithStreams(t *testing.T, stdin string, out io.Writer, args ...string) int {
	noEnv := func(string) (string, bool) { return "", false }
	return Run(t.Context(), args, terminal.Streams{In: strings.NewReader(stdin), Out: out, Err: io.Discard, LookupEnv: noEnv})
}

func TestScriptHoldsOutputUntilCommit(t *testing.T) {
	w := &counterWitness{t: t, path: filepath.Join(t.TempDir(), "a.kv")}
	script := strings.Repeat("incr n\nset --expires-at 2001-01-01 k v\n", 5) // the note flushes the results
	if code := runWithStreams(t, script, w, w.path); code != 0 || w.last != 5 {
		t.Errorf("the script exited with %d after printing %d, want 0 and 5", code, w.last)
	}
}

// A command that can wait for something, or that does more than one transaction, must not run under the lock of a group.
func TestGroupRoles(t *testing.T) {
	for want, lines := range map[cmdline.GroupRole][]string{
		cmdline.OpensGroup: {"set k v", "set --ttl=1h k -1.5", "incr -F n k -2", "rm a b", "mset --cf x a 1 b *"},
		cmdline.JoinsGroup: {"get k", "get --default 0 -F n a b", "exists k", "ttl k", "ttl k none"},
		cmdline.RunsAlone: {
			"set -i k", "set -qi k", "set --file f k", "set k --secret", "set -d other.kv k v", "set --wait 1s k v",
			"set --dry-run k v", "del k*", "del -y --all", "del --prefix k", "exec k -- true", "-d other.kv set k v",
			"get --await k", "get --at 1 k", "exists --at=1 k", "list",
		},
	} {
		for _, line := range lines {
			if got := cmdline.GroupRoleOf(strings.Fields(line)); got != want {
				t.Errorf("GroupRoleOf(%q) = %v, want %v", line, got, want)
			}
		}
	}
}
