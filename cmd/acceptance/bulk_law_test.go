package acceptance

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/message/exit"
	"kvsh/scripts/search"
	"kvsh/scripts/testenv"
)

// A second writer changes some of the first fewJobs jobs, which watchedKeys matches under any name.
const (
	fewJobs     = 100
	watchedKeys = `^[a-z]+:[0-9]{1,2}$`
)

// A small bulk command runs under the write lock, so every other write comes before it or after it.
// A large one prepares its commit without the lock, and must still give the same result.
func TestLawBulkCommandsBesideAWriter(t *testing.T) {
	lines := []string{
		"del -y -w status=done",
		"del -y --prefix job:",
		"edit -y -w status=done --set status=filed",
		"mv --prefix job: old:",
		"cp --prefix job: old:",
		"import --key id --on-conflict replace open.csv",
		"import --key id --on-conflict replace done.csv",
		"import --key id --on-conflict keep open.csv",
		"import --key id --on-conflict merge open.csv",
		"import -y --key id --delete done.csv",
		"restore -y open.kvs --prefix job:",
		"undo -y --rev 2 --on-conflict keep",
		"undo -y --to 1",
	}
	lines = lines[:testenv.SizeFor(t, 1, len(lines))]
	small, large := jobsDirectory(t, fewJobs), jobsDirectory(t, dbconn.BulkWrites+2*fewJobs)

	// compare reports whether the second writer has committed before the line.
	compare := func(t *testing.T, r *rand.Rand, line string) (wasOvertaken bool) {
		t.Chdir(large)
		order, got := runBesideWriter(t, r, line)

		t.Chdir(small)
		db := copyOfDatabase(t, "a.kv")
		for _, command := range order {
			succeed(t, db, "-c", command)
		}
		if want := succeed(t, db, "list", "-v"); got != want {
			t.Errorf("after\n%s\nthe large database has\n%s\nand the small one\n%s", strings.Join(order, "\n"), got, want)
		}
		return order[0] != line
	}

	search.Rounds(t, 1, func(t *testing.T, r *rand.Rand) {
		for _, line := range lines {
			// undo holds the lock for most of its steps, so by chance every write may come too late.
			const maxRuns = 5
			for run := 1; !compare(t, r, line); run++ {
				if run == maxRuns {
					t.Fatalf("in %d runs, the second writer has not committed before %s", maxRuns, line)
				}
			}
		}
	})
}

// jobsDirectory returns a directory with a.kv, whose n jobs were open and are now done.
func jobsDirectory(t *testing.T, n int) string {
	dir := testenv.MemoryDir(t)
	t.Chdir(dir)
	writeJobs(t, "open.csv", n, "open")
	writeJobs(t, "done.csv", n, "done")
	succeed(t, "a.kv", "-c", "import --key id open.csv; snapshot save open.kvs; import --key id done.csv")
	return dir
}

// runBesideWriter runs a line on a copy of a.kv, while a second writer commits at random steps. It
// returns all commands in the order of their commits, and what is left of watchedKeys.
func runBesideWriter(t *testing.T, r *rand.Rand, line string) (order []string, left string) {
	rehearsal := copyOfDatabase(t, "a.kv")
	defer os.RemoveAll(rehearsal)
	steps := runStepping(t, rehearsal, line, func(int) {})

	db := copyOfDatabase(t, "a.kv")
	defer os.RemoveAll(db)
	changes := []string{"set -F status job:%d reopened", "set -F seen job:%d yes", "del --ignore-missing job:%d"}
	jobs := r.Perm(fewJobs)
	var before, after []string
	runStepping(t, db, line, func(int) {
		const meanWrites = 40
		if len(jobs) == 0 || r.IntN(steps) >= meanWrites {
			return
		}
		change := fmt.Sprintf(changes[r.IntN(len(changes))], jobs[0])
		code, rev, errs := invoke(t, "", db, "--wait", "0s", "-c", change+" --rev")
		const preparedRevs = 2
		switch {
		case code == exit.Busy:
			return
		case code != exit.Yes:
			t.Errorf("%s beside %s = %d, %s", change, line, code, errs)
		case strings.HasSuffix("\n"+rev, fmt.Sprintf("\n%d\n", preparedRevs+len(before)+1)):
			before = append(before, change)
		default:
			after = append(after, change)
		}
		jobs = jobs[1:]
	})

	order = append(append(before, line), after...)
	return order, succeed(t, db, "list", "-v", "--regex", watchedKeys)
}

// runStepping runs a line that must succeed, and returns the number of its steps.
func runStepping(t *testing.T, db, line string, onStep func(int)) int {
	s := silentPrompt(db)
	defer s.Close()
	ctx := &steppingContext{Context: t.Context(), onStep: onStep}
	if err := runLine(ctx, s, strings.Fields(line)); err != nil {
		t.Fatalf("%s: %v", line, err)
	}
	return ctx.steps
}

func TestLargeDelRefusesAValueThatItCannotCompare(t *testing.T) {
	testenv.Slow(t)
	t.Chdir(testenv.MemoryDir(t))
	writeJobs(t, "jobs.csv", dbconn.BulkWrites+1, "1")
	succeed(t, "a.kv", "import", "--key", "id", "jobs.csv")
	s := silentPrompt("a.kv")
	defer s.Close()

	// The search has ended once del writes its table.
	isChanged := false
	ctx := &steppingContext{Context: t.Context(), onStep: func(int) {
		if tables, _ := filepath.Glob("a.kv/tables/*.tmp"); len(tables) > 0 && !isChanged {
			code, _, _ := invoke(t, "", "a.kv", "set", "job:1", `{"status":"5,0"}`)
			isChanged = code == exit.Yes
		}
	}}
	err := runLine(ctx, s, strings.Fields("del -y -w status!=5"))
	if !isChanged || exit.Status(err) != exit.Usage {
		t.Errorf("del = %v (the value was changed: %v), want a refusal", err, isChanged)
	}
	succeed(t, "a.kv", "exists", "job:1", "job:2")
}
