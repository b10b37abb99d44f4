package enginetest

import (
	"errors"
	"fmt"
	"iter"

	"kvsh/engine"
)

// txLaws check that transactions are atomic and isolated. There are three kinds: View reads, Update
// commits the writes of a function, and Begin returns an open transaction, which lasts until its
// Commit or Rollback. Each check gets an empty store in an env; see enginetest.go.
var txLaws = []law{
	{"A transaction reads its own writes", readYourWrites},
	{"If the function returns an error, Update returns it and writes nothing", rollbackOnError},
	{"If the function panics, nothing is written, and the store can still be used", rollbackOnPanic},
	{"A transaction that writes nothing makes no revision", emptyUpdate},
	{"Revisions have no gaps and stamps grow", gapless},
	{"A write in a View returns ErrReadOnly", viewCannotWrite},
	{"View returns the error of its function", viewError},
	{"All calls of an ended transaction return ErrClosed", endedTx},
	{"Writes of others do not change what a View reads", viewStays},
	{"Others see the writes of an open transaction only after its Commit", openTxCommits},
	{"An open transaction that is rolled back writes nothing", openTxRollsBack},
	{"OpenTx.Writes returns the number of changed keys", writesCountsKeys},
}

func readYourWrites(e *env) {
	e.set("a", "1")
	e.set("b", "2")
	check := func(tx engine.Tx) error {
		if err := errors.Join(tx.Set("a", []byte("new")), tx.Delete("b"), tx.Set("c", []byte("3"))); err != nil {
			return err
		}
		e.wantGet(tx, "a", "new")
		e.wantNone(tx, "b")
		e.wantGet(tx, "c", "3")
		e.wantIn(tx, engine.Range{}, "a=new", "c=3")
		e.wantIn(tx, engine.Range{Reverse: true, Limit: 1}, "c=3")
		e.wantCount(tx, engine.Range{}, 2)
		if err := errors.Join(tx.Set("b", []byte("back")), tx.Delete("c")); err != nil {
			return err
		}
		e.wantIn(tx, engine.Range{}, "a=new", "b=back")
		return nil
	}

	// Run the same steps in an open transaction, which is rolled back, and then in an Update.
	tx := e.begin()
	if err := check(tx); err != nil {
		e.Errorf("writes of an open transaction = %v, want no error", err)
	}
	tx.Rollback()
	e.want("a=1", "b=2")
	e.update(check)
	e.want("a=new", "b=back")
}

func rollbackOnError(e *env) {
	e.set("a", "1")
	own := errors.New("my own")
	rev := e.update(func(tx engine.Tx) error {
		return errors.Join(tx.Set("a", nil), tx.Set("b", nil), tx.Delete("a"))
	})
	if rev != 2 {
		e.Fatalf("Update() made revision %d, want 2", rev)
	}

	err := e.store.Update(e.ctx, func(tx engine.Tx) error {
		if err := errors.Join(tx.Set("c", nil), tx.Delete("b")); err != nil {
			return err
		}
		return own
	})
	if err != own { //nolint:errorlint // the very same error must come back
		e.Errorf("Update() = %v, want the error of its function", err)
	}
	e.wantError("Update with an error", err, own)
	e.want("b=")
	if got := e.set("d", ""); got != 3 {
		e.Errorf("the commit after a refused one is %+v, want revision 3", got)
	}
}

func rollbackOnPanic(e *env) {
	func() {
		defer func() {
			if got := recover(); got != "mine" {
				e.Errorf("Update() panics with %v, want the panic of its function", got)
			}
		}()
		err := e.store.Update(e.ctx, func(tx engine.Tx) error {
			e.must("Set", tx.Set("a", nil))
			panic("mine")
		})
		e.Errorf("Update() = %v, want a panic", err)
	}()
	e.want()
	e.set("b", "1")
	e.want("b=1")
}

func emptyUpdate(e *env) {
	first := e.set("a", "1")
	got := e.update(func(tx engine.Tx) error { e.wantGet(tx, "a", "1"); return nil })
	if got != first {
		e.Errorf("Update() without a write = %d, want revision %d", got, first)
	}
	tx := e.begin()
	e.wantGet(tx, "a", "1")
	if got, err := e.commit(tx); err != nil || got != first {
		e.Errorf("Commit() without a write = %d, %v, want revision %d", got, err, first)
	}
	if rev := e.newest(); rev != first {
		e.Errorf("the newest revision is %d, want %d", rev, first)
	}
}

// gapless mixes commits of Update and of open transactions, with a clock that stands still.
func gapless(e *env) {
	var last engine.Rev
	var before engine.Stamp
	for i := range 30 {
		var got engine.Rev
		if i%3 == 0 {
			tx := e.begin()
			e.must("Set", tx.Set("k", []byte(fmt.Sprint(i))))
			var err error
			got, err = e.commit(tx)
			e.must("Commit()", err)
		} else {
			got = e.set("k", fmt.Sprint(i))
		}

		stamp := e.stamp("k")
		if got != last+1 || stamp <= before {
			e.Errorf("commit %d is revision %d, %d after %d, %d, want the next revision and a greater stamp", i, got, stamp, last, before)
		}
		before = stamp
		if last = got; e.newest() != got {
			e.Errorf("the newest revision is %d after a commit of %d", e.newest(), got)
		}
	}
}

func viewCannotWrite(e *env) {
	e.view(func(tx engine.Tx) {
		e.wantError("Set in a View", tx.Set("a", nil), engine.ErrReadOnly)
		e.wantError("Delete in a View", tx.Delete("a"), engine.ErrReadOnly)
		e.wantNone(tx, "a")
	})
	e.want()
}

func viewError(e *env) {
	own := errors.New("my own")
	if err := e.store.View(e.ctx, func(engine.Tx) error { return own }); err != own { //nolint:errorlint // the very same
		e.Errorf("View() = %v, want the error of its function", err)
	}
}

// wantClosed checks that the reads and writes of tx return ErrClosed. name is the call that ended
// tx.
func (e *env) wantClosed(name string, tx engine.Tx) {
	e.Helper()
	_, getErr := tx.Get("a")
	_, countErr := tx.Count(engine.Range{})
	_, familiesErr := tx.Families()
	var scanErr error
	for _, err := range tx.Scan(engine.Range{}) {
		scanErr = err
	}
	for call, err := range map[string]error{
		"Get": getErr, "Count": countErr, "Scan": scanErr, "Families": familiesErr,
		"Set": tx.Set("a", nil), "Delete": tx.Delete("a"),
	} {
		if !errors.Is(err, engine.ErrClosed) {
			e.Errorf("%s after %s = %v, want ErrClosed", call, name, err)
		}
	}
}

func endedTx(e *env) {
	e.set("a", "1")
	e.set("b", "1")

	var kept engine.Tx
	e.view(func(tx engine.Tx) { kept = tx })
	e.wantClosed("View", kept)
	e.update(func(tx engine.Tx) error { kept = tx; return nil })
	e.wantClosed("Update", kept)

	open := e.begin()
	open.Rollback()
	e.wantClosed("Rollback", open)
	open = e.begin()
	if err := open.Commit(e.ctx); err != nil {
		e.Errorf("Commit() = %v, want no error", err)
	}
	e.wantClosed("Commit", open)

	e.scanOutlivesTx()
	e.want("a=1", "b=1")
}

// scanOutlivesTx continues a scan after its transaction has ended. The scan must yield ErrClosed,
// because the store may have closed the files that it was reading.
func (e *env) scanOutlivesTx() {
	e.Helper()
	next := func() (engine.Entry, error, bool) { return engine.Entry{}, nil, false }
	stop := func() {}
	defer func() { stop() }()
	e.view(func(tx engine.Tx) {
		next, stop = iter.Pull2(tx.Scan(engine.Range{}))
		if entry, err, ok := next(); !ok || err != nil || entry.Key != "a" {
			e.Errorf("Scan() begins with %q, %v, want %q", entry.Key, err, "a")
		}
	})
	if entry, err, ok := next(); !ok || !errors.Is(err, engine.ErrClosed) {
		e.Errorf("Scan() goes on after its View with %q, %v, want ErrClosed", entry.Key, err)
	}
}

func viewStays(e *env) {
	e.set("a", "1")
	e.set("b", "1")
	tx := e.begin()
	check := func(tx engine.Tx) {
		e.Helper()
		e.wantGet(tx, "a", "1")
		e.wantGet(tx, "b", "1")
		e.wantNone(tx, "c")
		e.wantIn(tx, engine.Range{}, "a=1", "b=1")
		if tx.Rev() != 2 {
			e.Errorf("Rev() = %d, want 2", tx.Rev())
		}
	}

	e.view(func(tx engine.Tx) {
		e.update(func(tx engine.Tx) error {
			return errors.Join(tx.Set("a", nil), tx.Delete("b"), tx.Set("c", nil))
		})
		check(tx)
	})
	check(tx)
	e.want("a=", "c=")
}

func openTxCommits(e *env) {
	tx := e.begin()
	e.must("Set", tx.Set("a", []byte("1")))
	e.want()
	if rev, err := e.commit(tx); err != nil || rev != 1 {
		e.Errorf("Commit() = %d, %v, want revision 1 committed", rev, err)
	}
	e.want("a=1")

	// After the commit, Rollback does nothing and another Commit fails.
	tx.Rollback()
	e.want("a=1")
	if err := tx.Commit(e.ctx); !errors.Is(err, engine.ErrClosed) {
		e.Errorf("a second Commit() = %v, want ErrClosed", err)
	}
}

func openTxRollsBack(e *env) {
	tx := e.begin()
	e.must("Set", tx.Set("a", nil))
	tx.Rollback()
	tx.Rollback()
	if err := tx.Commit(e.ctx); !errors.Is(err, engine.ErrClosed) {
		e.Errorf("Commit() after Rollback = %v, want ErrClosed", err)
	}
	e.want()
}

func writesCountsKeys(e *env) {
	e.set("a", "1")
	tx := e.begin()
	for i, step := range []struct {
		write func() error
		want  int
	}{
		{func() error { return nil }, 0},
		{func() error { return tx.Set("a", nil) }, 1},
		{func() error { return tx.Set("a", []byte("x")) }, 1},
		{func() error { return tx.Set("b", nil) }, 2},
		{func() error { return tx.Delete("a") }, 2},
		{func() error { _, err := tx.Count(engine.Range{}); return err }, 2},
	} {
		e.must(fmt.Sprintf("step %d", i), step.write())
		if got := tx.Writes(); got != step.want {
			e.Errorf("Writes() after step %d = %d, want %d", i, got, step.want)
		}
	}
}
