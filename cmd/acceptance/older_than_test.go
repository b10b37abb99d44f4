package acceptance

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/message/exit"
	"kvsh/scripts/search"
	"kvsh/scripts/testenv"
)

// A key that is written while del --older-than runs is no longer old, even if its value is the same.
// The larger deletion is prepared without the write lock.
func TestLawOlderThanSparesRenewedKeys(t *testing.T) {
	const line = "del -y --older-than 30d"
	for _, n := range []int{fewJobs, dbconn.BulkWrites + 2*fewJobs} {
		t.Chdir(testenv.MemoryDir(t))
		writeJobs(t, "jobs.csv", n, "done")
		succeed(t, "a.kv", "import", "--time", "2020-01-01", "--key", "id", "jobs.csv")
		steps := runStepping(t, copyOfDatabase(t, "a.kv"), line, func(int) {})

		search.Rounds(t, 1, func(t *testing.T, r *rand.Rand) {
			db, jobs := copyOfDatabase(t, "a.kv"), r.Perm(fewJobs)
			var renewed []string
			runStepping(t, db, line, func(int) {
				const meanWrites = 40
				if len(renewed) == fewJobs || r.IntN(steps) >= meanWrites {
					return
				}
				key := fmt.Sprint("job:", jobs[len(renewed)])
				if code, _, _ := invoke(t, "", db, "--wait", "0s", "set", key, `{"status":"done"}`); code == exit.Yes {
					renewed = append(renewed, key)
				}
			})

			slices.Sort(renewed)
			if got := strings.Fields(succeed(t, db, "list")); len(renewed) == 0 || !slices.Equal(got, renewed) {
				t.Errorf("of %d keys, %s has left %q, want the renewed keys %q", n, line, got, renewed)
			}
		})
	}
}
