package enginetest

import (
	"errors"
	"maps"

	"kvsh/engine"
)

// historyLaws check Store.ViewAt, which reads the state at an earlier revision. Commits are
// numbered from 1, and revision 0 is the empty store. Each check gets an empty store in an env; see
// enginetest.go.
var historyLaws = []law{
	{"ViewAt reads the state right after a revision", everyRevision},
	{"ViewAt of a later revision returns ErrNotYet", notYet},
	{"ViewAt lists the families of that state", pastFamilies},
}

// everyRevision applies random commits to both the store and a map (the model), and keeps a copy of
// the map for each revision. It then compares the revisions with those copies, in random order.
func everyRevision(e *env) {
	r := e.random()
	m := model{}
	states := []model{{}} // states[rev] is the state at that revision
	for range 60 {
		e.clock.advance(1e9) // one second
		e.update(func(tx engine.Tx) error { e.change(tx, r, m, 1+r.IntN(6)); return nil })
		states = append(states, maps.Clone(m))
	}

	for _, i := range r.Perm(len(states)) {
		rev := engine.Rev(i)
		e.viewAt(rev, func(tx engine.Tx) {
			if tx.Rev() != rev {
				e.Errorf("ViewAt(%d) reads at revision %d", rev, tx.Rev())
			}
			e.wantIn(tx, engine.Range{}, states[i].entries(engine.Range{})...)
			for range 5 {
				rng := randomRange(r)
				want := states[i].entries(rng)
				e.wantIn(tx, rng, want...)
				e.wantCount(tx, rng, int64(len(want)))
				k := shortKey(r)
				if v, ok := states[i][k]; ok {
					e.wantGet(tx, k, v)
				} else {
					e.wantNone(tx, k)
				}
			}
			e.wantError("Set at an earlier revision", tx.Set("a", nil), engine.ErrReadOnly)
		})
	}
}

func notYet(e *env) {
	check := func(at engine.Rev) {
		e.Helper()
		called := false
		err := e.store.ViewAt(e.ctx, at, func(engine.Tx) error { called = true; return nil })
		e.wantError("ViewAt of a later revision", err, engine.ErrNotYet)
		if called {
			e.Errorf("ViewAt(%d) ran its function on a store at revision %d", at, e.newest())
		}
	}

	e.viewAt(0, func(tx engine.Tx) { e.wantIn(tx, engine.Range{}) })
	check(1)
	e.set("a", "1")
	e.viewAt(1, func(tx engine.Tx) { e.wantGet(tx, "a", "1") })
	check(2)
	// Newest is a special value, so this is the highest ordinary revision.
	check(engine.Newest - 1)
}

func pastFamilies(e *env) {
	e.update(func(tx engine.Tx) error {
		return errors.Join(tx.In("one").Set("k", nil), tx.In("two").Set("k", nil))
	})
	e.update(func(tx engine.Tx) error { return tx.In("one").Delete("k") })
	e.update(func(tx engine.Tx) error { return tx.In("three").Set("k", nil) })
	e.viewAt(1, func(tx engine.Tx) { e.wantFamilies(tx, "one", "two") })
	e.viewAt(2, func(tx engine.Tx) { e.wantFamilies(tx, "two") })
	e.viewAt(3, func(tx engine.Tx) { e.wantFamilies(tx, "three", "two") })
}
