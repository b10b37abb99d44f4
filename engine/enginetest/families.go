package enginetest

import (
	"errors"
	"strings"
	"time"

	"kvsh/engine"
)

// familyLaws check column families: separate key spaces within one store, which Tx.In selects by
// name. The default family has the name "", and Tx.Families does not list it. Each check gets an
// empty store in an env; see enginetest.go.
var familyLaws = []law{
	{"The same key in two families is two keys", familiesIsolated},
	{"A family is listed as long as it holds a key", familiesListed},
	{"A family whose keys have all expired is not listed", familiesExpire},
	{"An invalid name of a family is an error", familyNames},
}

func familiesIsolated(e *env) {
	e.update(func(tx engine.Tx) error {
		a, b := tx.In("a"), tx.In("b")
		err := errors.Join(tx.Set("k", []byte("default")), a.Set("k", []byte("in a")),
			b.Set("k", []byte("in b")), b.Set("only", nil))
		e.wantIn(tx, engine.Range{}, "k=default")
		e.wantIn(a, engine.Range{}, "k=in a")
		e.wantIn(b, engine.Range{Reverse: true}, "only=", "k=in b")
		return err
	})

	e.update(func(tx engine.Tx) error { return tx.In("a").Delete("k") })
	e.view(func(tx engine.Tx) {
		e.wantGet(tx, "k", "default")
		e.wantNone(tx.In("a"), "k")
		e.wantGet(tx.In("b"), "k", "in b")
		// Families do not nest: the last call of In decides.
		e.wantGet(tx.In("a").In("b"), "k", "in b")
		e.wantGet(tx.In("b").In(""), "k", "default")
		e.wantNone(tx, "only")
		e.wantCount(tx.In("a"), engine.Range{}, 0)
		e.wantCount(tx.In("b"), engine.Range{}, 2)
	})
}

func familiesListed(e *env) {
	e.set("k", "in the default family")
	e.update(func(tx engine.Tx) error {
		e.wantFamilies(tx)
		err := errors.Join(tx.In("z").Set("k", nil), tx.In("A-b_c.9").Set("k", nil), tx.In("m").Set("k", nil))
		e.wantFamilies(tx, "A-b_c.9", "m", "z")
		return err
	})
	e.view(func(tx engine.Tx) { e.wantFamilies(tx.In("m"), "A-b_c.9", "m", "z") })

	// Deleting the last key of a family removes the family, and a delete does not create one.
	e.update(func(tx engine.Tx) error {
		err := errors.Join(tx.In("m").Delete("k"), tx.In("none").Delete("k"))
		e.wantFamilies(tx, "A-b_c.9", "z")
		return err
	})
	e.view(func(tx engine.Tx) { e.wantFamilies(tx, "A-b_c.9", "z") })

	e.update(func(tx engine.Tx) error { return tx.In("m").Set("k2", nil) })
	e.view(func(tx engine.Tx) { e.wantFamilies(tx, "A-b_c.9", "m", "z") })
}

func familiesExpire(e *env) {
	e.update(func(tx engine.Tx) error {
		return tx.In("f").SetExpiring("k", nil, e.clock.Now().Add(time.Second))
	})
	e.view(func(tx engine.Tx) { e.wantFamilies(tx, "f") })
	e.clock.advance(time.Second)
	e.view(func(tx engine.Tx) { e.wantFamilies(tx) })
}

func familyNames(e *env) {
	for _, c := range []struct {
		name string
		want error
	}{
		{"a b", engine.ErrInvalid},
		{"a/b", engine.ErrInvalid},
		{"é", engine.ErrInvalid},
		{"a\x00", engine.ErrInvalid},
		{strings.Repeat("f", engine.MaxFamilySize+1), engine.ErrTooLarge},
	} {
		err := e.store.Update(e.ctx, func(tx engine.Tx) error { return tx.In(c.name).Set("k", nil) })
		e.wantError("Set in the family "+c.name, err, c.want)
		e.view(func(tx engine.Tx) {
			_, err := tx.In(c.name).Get("k")
			e.wantError("Get in the family "+c.name, err, c.want)
		})
	}

	longest := strings.Repeat("f", engine.MaxFamilySize)
	e.update(func(tx engine.Tx) error { return tx.In(longest).Set("k", nil) })
	e.view(func(tx engine.Tx) { e.wantFamilies(tx, longest) })
}
