package dbconn

import (
	"fmt"
	"testing"

	"kvsh/engine"
	"kvsh/engine/local"
)

// A load is repeated if forget replaces the database after the load has begun, whether it would
// commit one record or new tables.
func TestLoadRepeatableSurvivesAForget(t *testing.T) {
	for _, size := range []int{1, 2 << 20} {
		c := connect(t, "secret")
		hasForgotten := false
		writes := func(yield func(engine.Write, error) bool) {
			for i := range 4 {
				if !yield(engine.Write{Key: fmt.Sprint(i), Value: make([]byte, size)}, nil) {
					return
				}
			}
			if !hasForgotten {
				hasForgotten = true
				c.must(local.Forget(c.ctx, c.path, "", []string{"k"}, local.Options{}))
			}
		}
		counts, _, err := c.LoadRepeatable(c.ctx, writes, engine.Replace)
		if counts.Added != 4 || err != nil {
			t.Errorf("LoadRepeatable(values of %d bytes) = %+v, %v, want 4 added", size, counts, err)
		}
	}
}
