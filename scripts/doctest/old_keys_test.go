package doctest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"kvsh/scripts/testenv"
)

// newOldKeysRecipe returns the recipe, with a database in which the keys "recent" and "renewed" are younger than 30 days, and nine
// keys are older. The history of all these writes is gone.
func newOldKeysRecipe(t *testing.T) *recipe {
	t.Helper()
	r := newRecipe(t, "docs/recipes.md", "Delete old keys")
	limit := time.Now().Add(-30 * 24 * time.Hour)
	importAt := func(when time.Time) string {
		return fmt.Sprintf(" | kvsh app.kv import --time %s", when.UTC().Format(time.RFC3339))
	}
	r.do(`kvsh old.kv <<'EOF'
mset old 1 renewed 1 "re*" 1 "recent\nrenewed" 1 "recent\x00\xff" 1 "recent " 1 "\"; del --all -y #" 1
set -- --all 1
set --ttl 1y expiring 1
set --cf other old 1
EOF`)
	r.do("echo hunter2 | kvsh old.kv set --secret token")
	r.do("kvsh old.kv export --all" + importAt(limit.Add(-time.Hour)))
	r.do(`echo '{"key":"recent","value":"1"}'` + importAt(limit.Add(time.Hour)))
	r.do("kvsh app.kv set renewed 1 && kvsh app.kv config history.keep 7d && kvsh -y app.kv compact --keep 0s")
	r.want("kvsh app.kv count", "11")
	return r
}

func TestRecipeForOldKeys(t *testing.T) {
	r := newOldKeysRecipe(t)
	r.do("export TZ=Asia/Tokyo")
	preview := r.do("kvsh app.kv list --older-than 30d")
	if !strings.Contains(preview, "expiring") {
		t.Errorf("the preview is %q, want the old keys", preview)
	}
	r.want("kvsh app.kv count", "11")

	// The second run has nothing to delete, so one undo brings everything back.
	for range 2 {
		r.want(r.blocks[0], "")
		r.want("kvsh app.kv list -m raw", "recent renewed")
	}
	r.want("kvsh app.kv --cf other list -m raw", "old")
	r.want("kvsh -q app.kv undo && kvsh app.kv count", "11")

	r.do("kvsh app.kv del -y --all")
	r.want(r.blocks[0], "")
}

// Only the log has the time of a large import. Without it, a repair dates the keys to 1970.
func TestRecipeForOldKeysSparesKeysOfUnknownAge(t *testing.T) {
	testenv.Need(t, "jq")
	r := newRecipe(t, "docs/recipes.md", "Delete old keys")
	r.do(`jq -nc '{key: "new", value: ("x" * 5000000)}' | kvsh lost.kv import`)
	r.do("rm -r lost.kv/MANIFEST* lost.kv/MARK lost.kv/log")
	r.want("kvsh lost.kv repair --to app.kv >/dev/null 2>&1 || echo $?", "4")
	r.want("kvsh app.kv list -l --json | jq -r '.time[:4]'", "1970")

	r.want(r.blocks[0], "")
	r.want("kvsh app.kv list -m raw", "new")
}
