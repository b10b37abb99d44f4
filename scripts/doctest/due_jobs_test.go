package doctest

import (
	"fmt"
	"testing"
	"time"
)

// Each run takes the jobs that have become due since the last one, and is silent if there are none.
func TestRecipeForJobsWithADueTime(t *testing.T) {
	r := newRecipe(t, "docs/recipes.md", "Jobs with a due time")
	r.do(r.commands...)
	work := r.command(" work ")
	r.want(work, "")
	due := time.Now().UTC().Format(time.RFC3339Nano)
	r.do(fmt.Sprintf(`kvsh -q jobs.kv set mail:eve '{"due":"%s"}'`, due))
	r.want("while kvsh jobs.kv exists mail:eve >/dev/null; do "+work+"; done", "remind eve")
	r.want("kvsh jobs.kv list -m raw", "mail:bob")
}
