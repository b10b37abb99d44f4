package enginetest

import (
	"errors"
	"time"

	"kvsh/engine"
)

// conflictLaws check the optimistic transactions of Store.Begin. Such a transaction takes no lock
// before it commits. Instead, if it has writes, its Commit returns ErrConflict if one of its reads
// would no longer give the same result. Each check gets an empty store in an env; see
// enginetest.go.
var conflictLaws = []law{
	{"Commit fails if a read would return something else now", conflicts},
	{"Commit fails if a key that was read has expired", expiryConflicts},
	{"Commit succeeds if all reads would return the same", noConflicts},
	{"Commit also compares the list of families", familyConflicts},
	{"After a conflict, the same transaction can succeed", conflictThenAgain},
}

// A conflictCase interleaves two transactions on a store that has the keys b, d and f. The first
// transaction calls read and sets the key "out". Before it commits, the second calls meanwhile and
// commits. So "out" exists afterwards only if there was no conflict.
type conflictCase struct {
	name      string
	read      func(e *env, tx engine.Tx) error
	meanwhile func(e *env, tx engine.Tx) error
}

// readGet and the next four functions return the steps of a conflictCase.
func readGet(key string) func(e *env, tx engine.Tx) error {
	return func(e *env, tx engine.Tx) error {
		if _, err := tx.Get(key); !errors.Is(err, engine.ErrNotFound) {
			return err
		}
		return nil
	}
}

func readScan(r engine.Range) func(e *env, tx engine.Tx) error {
	return func(e *env, tx engine.Tx) error { e.scan(tx, r); return nil }
}

func readCount(r engine.Range) func(e *env, tx engine.Tx) error {
	return func(e *env, tx engine.Tx) error { _, err := tx.Count(r); return err }
}

func doSet(key string) func(e *env, tx engine.Tx) error {
	return func(e *env, tx engine.Tx) error { return tx.Set(key, []byte("other")) }
}

func doDelete(key string) func(e *env, tx engine.Tx) error {
	return func(e *env, tx engine.Tx) error { return tx.Delete(key) }
}

// run plays the case, and returns the revision and the error of the first transaction's commit.
func (c conflictCase) run(e *env) (engine.Rev, error) {
	e.Helper()
	// The cases of a law share a store, so remove the keys that earlier cases have written.
	e.update(func(tx engine.Tx) error {
		for _, k := range []string{"a", "c", "cc", "e", "g", "out", "zz"} {
			e.must("Delete", tx.Delete(k))
		}
		return errors.Join(tx.Set("b", nil), tx.Set("d", nil), tx.Set("f", nil))
	})

	tx := e.begin()
	e.must("reading before "+c.name, c.read(e, tx))
	e.must("Set", tx.Set("out", nil))
	e.update(func(tx engine.Tx) error { return c.meanwhile(e, tx) })
	return e.commit(tx)
}

func conflicts(e *env) {
	for _, c := range []conflictCase{
		{"a key that was read is set", readGet("b"), doSet("b")},
		{"a key that was read is deleted", readGet("b"), doDelete("b")},
		{"a key that was not there is set", readGet("c"), doSet("c")},
		{"a key in a scanned range is set", readScan(engine.Range{From: "a", To: "e"}), doSet("b")},
		{"a key in a scanned range is deleted", readScan(engine.Range{}), doDelete("f")},
		{"a key appears in a scanned range", readScan(engine.Range{From: "a", To: "e"}), doSet("c")},
		{"a key appears at the start of a scanned range", readScan(engine.Range{From: "c", To: "e"}), doSet("c")},
		{"a key appears after the last one of a scanned range", readScan(engine.Range{}), doSet("zz")},
		{"a key appears in a range scanned in reverse", readScan(engine.Range{From: "a", To: "e", Reverse: true}), doSet("c")},
		{"a key appears before the limit", readScan(engine.Range{Limit: 2}), doSet("c")},
		{"a key appears before the limit in reverse", readScan(engine.Range{Limit: 2, Reverse: true}), doSet("e")},
		{"the last key before the limit is set", readScan(engine.Range{Limit: 2}), doSet("d")},
		{"the last key before the limit in reverse is set", readScan(engine.Range{Limit: 2, Reverse: true}), doSet("d")},
		{"a key appears in a range with a limit not reached", readScan(engine.Range{Limit: 9}), doSet("g")},
		{"a key appears under an empty prefix", readScan(engine.Range{Prefix: "c"}), doSet("cc")},
		{"a key appears that matches", readScan(engine.Range{Match: func(k []byte) bool { return k[0] == 'c' }}), doSet("c")},
		{"a key appears in a range of keys only", readScan(engine.Range{KeysOnly: true}), doSet("c")},
		{"a key appears in a counted range", readCount(engine.Range{}), doSet("c")},
		{"a key in a counted range is deleted", readCount(engine.Range{To: "e"}), doDelete("b")},
	} {
		_, err := c.run(e)
		e.wantError("Commit when "+c.name, err, engine.ErrConflict)
		e.view(func(tx engine.Tx) { e.wantNone(tx, "out") })
	}
}

func expiryConflicts(e *env) {
	for name, read := range map[string]func(e *env, tx engine.Tx) error{"Get": readGet("a"), "Count": readCount(engine.Range{})} {
		e.setExpiring("a", "", e.clock.Now().Add(time.Second))
		tx := e.begin()
		e.must("reading and writing", errors.Join(read(e, tx), tx.Set("b", nil)))
		e.clock.advance(time.Second)
		err := tx.Commit(e.ctx)
		e.wantError("Commit after "+name+" of a key that expired", err, engine.ErrConflict)
	}
}

func noConflicts(e *env) {
	// A blind write sets a key without reading it, so it cannot conflict.
	blind := func(key string) func(e *env, tx engine.Tx) error {
		return func(e *env, tx engine.Tx) error { return tx.Set(key, nil) }
	}
	for _, c := range []conflictCase{
		{"nothing was read", blind("b"), doSet("a")},
		{"a key that was only written is set", blind("b"), doSet("b")},
		{"a key that was only deleted is set", doDelete("b"), doSet("b")},
		{"a key is set that was read after it was written", func(e *env, tx engine.Tx) error {
			return errors.Join(blind("b")(e, tx), readGet("b")(e, tx))
		}, doSet("b")},
		{"an unrelated key is set", readGet("b"), doSet("a")},
		{"an unrelated key is deleted", readGet("b"), doDelete("d")},
		{"a key is set beside the range", readScan(engine.Range{From: "b", To: "d"}), doSet("d")},
		{"a key is set before the range", readScan(engine.Range{From: "b", To: "d"}), doSet("a")},
		{"a key is set with another prefix", readScan(engine.Range{Prefix: "b"}), doSet("c")},
		{"a key is set beside a counted range", readCount(engine.Range{Prefix: "b"}), doSet("c")},
		{"a key is set after the limit", readScan(engine.Range{Limit: 2}), doSet("e")},
		{"a key is set after the limit in reverse", readScan(engine.Range{Limit: 2, Reverse: true}), doSet("c")},
	} {
		rev, err := c.run(e)
		if err != nil || rev != e.newest() {
			e.Errorf("Commit when %s = %d, %v, want it committed", c.name, rev, err)
		}
		e.view(func(tx engine.Tx) { e.wantGet(tx, "out", "") })
	}
}

func familyConflicts(e *env) {
	readFamilies := func(e *env, tx engine.Tx) error { _, err := tx.Families(); return err }
	_, err := conflictCase{"a family appears", readFamilies, func(e *env, tx engine.Tx) error {
		return tx.In("new").Set("a", nil)
	}}.run(e)
	e.wantError("Commit when a family appears", err, engine.ErrConflict)

	_, err = conflictCase{"a family disappears", readFamilies, func(e *env, tx engine.Tx) error {
		return tx.In("new").Delete("a")
	}}.run(e)
	e.wantError("Commit when a family disappears", err, engine.ErrConflict)

	_, err = conflictCase{"a key of that name is set in another family", readGet("b"), func(e *env, tx engine.Tx) error {
		return tx.In("other").Set("b", nil)
	}}.run(e)
	if err != nil {
		e.Errorf("Commit when only another family has changed = %v, want it committed", err)
	}

	_, err = conflictCase{"a key that was read in another family is set", func(e *env, tx engine.Tx) error {
		return readGet("b")(e, tx.In("other"))
	}, func(e *env, tx engine.Tx) error {
		return tx.In("other").Set("b", nil)
	}}.run(e)
	e.wantError("Commit when a key read in a family has changed", err, engine.ErrConflict)
}

// conflictThenAgain tries twice to append "+" to a value. Another write spoils only the first try.
func conflictThenAgain(e *env) {
	e.set("n", "1")
	for try, want := range []error{engine.ErrConflict, nil} {
		tx := e.begin()
		got, err := tx.Get("n")
		e.must("Get", err)
		e.must("Set", tx.Set("n", append(got.Value, '+')))
		if try == 0 {
			e.set("n", "2")
		}
		if err := tx.Commit(e.ctx); !errors.Is(err, want) {
			e.Errorf("Commit() at try %d = %v, want %v", try, err, want)
		}
	}
	e.want("n=2+")
}
