package dbconn

import (
	"errors"
	"fmt"
	"testing"

	"kvsh/engine"
	"kvsh/engine/local"
)

// A load is repeated if forget replaces the database after the load has begun, whether it would
// commit one record or new tables.
func TestRepeatedLoadSurvivesAForget(t *testing.T) {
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
		var counts engine.LoadResult
		err := c.RepeatIfReplaced(c.ctx, func() (err error) {
			counts, _, err = c.Load(c.ctx, writes, LoadOptions{})
			return err
		})
		if counts.Added != 4 || err != nil {
			t.Errorf("Load(values of %d bytes) = %+v, %v, want 4 added", size, counts, err)
		}
	}
}

func TestWithFewAttempts(t *testing.T) {
	c, runs := connect(t, "secret"), 0
	err := c.StartOverIfReplaced(c.ctx, WithFewAttempts(func() error {
		runs++
		return engine.ErrReplaced
	}))
	if runs != 10 || !errors.Is(err, engine.ErrReplaced) {
		t.Errorf("StartOverIfReplaced = %v after %d runs, want ErrReplaced after 10", err, runs)
	}
}

func TestStartOverIfReplaced(t *testing.T) {
	for _, test := range []struct {
		name             string
		err              error
		isReplaced, inTx bool
		runs             int
	}{
		{name: "seeming damage", err: engine.ErrDamaged, isReplaced: true, runs: 2},
		{name: "real damage", err: engine.ErrDamaged, runs: 1},
		{name: "another failure", err: engine.ErrConflict, isReplaced: true, runs: 1},
		{name: "a final error", err: FinalError{engine.ErrReplaced}, isReplaced: true, runs: 1},
		{name: "in a transaction", err: engine.ErrReplaced, inTx: true, runs: 1},
	} {
		c := connect(t, "secret")
		c.read(c.View)
		if test.inTx {
			c.must(c.Begin(c.ctx, UntilCommit))
		}
		runs := 0
		err := c.StartOverIfReplaced(c.ctx, func() error {
			runs++
			if runs > 1 {
				return nil
			}
			if test.isReplaced {
				c.must(local.Forget(c.ctx, c.path, "", []string{"k"}, local.Options{}))
			}
			return test.err
		})
		if runs != test.runs || (err == nil) != (runs > 1) {
			t.Errorf("%s: StartOverIfReplaced = %v after %d runs, want %d runs", test.name, err, runs, test.runs)
		}
	}
}
