package acceptance

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"kvsh/cmd/internal/process/terminal"
	"kvsh/cmd/internal/session"
	"kvsh/scripts/search"
	"kvsh/scripts/testenv"
)

// A steppingContext calls a function whenever a command checks for a cancellation. So a test can
// act at any point of the command, without depending on timing.
type steppingContext struct {
	context.Context
	onStep func(step int)

	mu    sync.Mutex
	steps int
}

func (c *steppingContext) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.onStep(c.steps)
	c.steps++
	return c.Context.Err()
}

// silentPrompt returns a session that treats its lines as typed. The caller must close it.
func silentPrompt(db string) *session.Session {
	s := session.NewSession(terminal.Streams{In: strings.NewReader(""), Out: io.Discard, Err: io.Discard, LookupEnv: noVariables})
	s.Settings.DB, s.Origin = db, session.FromShell
	return s
}

// copyOfDatabase copies a database that nobody is writing to.
func copyOfDatabase(t *testing.T, db string) string {
	copied := filepath.Join(testenv.MemoryDir(t), "copy.kv")
	if err := os.CopyFS(copied, os.DirFS(db)); err != nil {
		t.Fatal(err)
	}
	return copied
}

// writeJobs writes a CSV file with n jobs that have the same status.
func writeJobs(t *testing.T, file string, n int, status string) {
	rows := []byte("id,status\n")
	for i := range n {
		rows = fmt.Appendf(rows, "job:%d,%s\n", i, status)
	}
	if err := os.WriteFile(file, rows, 0o600); err != nil {
		t.Fatal(err)
	}
}

// A cancelled command leaves all of its writes or none, in a transaction too.
func TestLawCancelledWriteIsAllOrNothing(t *testing.T) {
	anywhere := []string{
		"set -F status job:1 new", "mset job:1 x job:2 y z 1", "incr n", "del job:1 job:2 job:3",
		"mv job:1 z", "cp job:1 z", "mv --prefix job: old:", "mv --prefix job: job:1", "cp --prefix job: old:",
		"del -y --all", "del -y job:*1", "del -y -w status=done", "del -F status job:1 job:2",
		"import --key id new.csv", "import --key id --on-conflict merge new.csv", "import -y --key id --delete new.csv",
		"edit -y --prefix job: -- sed s/done/new/g",
	}
	onlyAlone := []string{"undo -y", "restore -y open.kvs --prefix job:"}

	search.Rounds(t, 4, func(t *testing.T, r *rand.Rand) {
		jobs := 20 + r.IntN(300)
		t.Chdir(jobsDirectory(t, jobs))
		writeJobs(t, "new.csv", jobs-5, "new")

		for _, line := range anywhere {
			checkCancellations(t, r, line, false)
			checkCancellations(t, r, line, true)
		}
		for _, line := range onlyAlone {
			checkCancellations(t, r, line, false)
		}
	})
}

// checkCancellations cancels a line at its last steps, where it writes, and at random other ones.
func checkCancellations(t *testing.T, r *rand.Rand, line string, inTx bool) {
	const never = -1
	nothing := succeed(t, "a.kv", "list", "-v")
	all, steps, err := runCancelled(t, line, inTx, never)
	if err != nil || all == nothing {
		t.Fatalf("%s changes nothing: %v", line, err)
	}

	for _, step := range []int{steps - 1, steps - 2, steps - 3, r.IntN(steps), r.IntN(steps), r.IntN(steps)} {
		got, _, err := runCancelled(t, line, inTx, step)
		want := all
		if err != nil {
			want = nothing
		}
		if got != want {
			t.Fatalf("%s (in a transaction: %v), cancelled at step %d of %d = %v, and leaves\n%.200s\nwant\n%.200s", line, inTx, step, steps, err, got, want)
		}
	}
}

// runCancelled runs a line on a copy of a.kv, and returns the keys and values that are left.
func runCancelled(t *testing.T, line string, inTx bool, cancelAt int) (left string, steps int, err error) {
	db := copyOfDatabase(t, "a.kv")
	s := silentPrompt(db)
	defer s.Close()
	cancellable, cancel := context.WithCancel(t.Context())
	defer cancel()
	ctx := &steppingContext{Context: cancellable, onStep: func(step int) {
		if step == cancelAt {
			cancel()
		}
	}}

	if inTx {
		if err := runLine(t.Context(), s, []string{"begin"}); err != nil {
			t.Fatal(err)
		}
	}
	err = runLine(ctx, s, strings.Fields(line))
	if inTx {
		if err := runLine(t.Context(), s, []string{"commit"}); err != nil {
			t.Fatalf("commit after %s, cancelled at step %d: %v", line, cancelAt, err)
		}
	}
	_, left, _ = invoke(t, "", db, "list", "-v")
	return left, ctx.steps, err
}
