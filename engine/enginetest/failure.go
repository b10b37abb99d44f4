package enginetest

import (
	"context"
	"errors"
	"fmt"
	"time"

	"kvsh/engine"
)

// errorLaws check that calls fail cleanly, without writing anything, once their context has ended
// or the store is closed. Each check gets an empty store in an env; see enginetest.go.
var errorLaws = []law{
	{"A call with an ended context does nothing", cancelledBefore},
	{"If the context ends during a transaction, nothing is written", cancelledWithin},
	{"A scan stops when its context ends", cancelledScan},
	{"All calls of a closed store return an error", closedStore},
}

func cancelledBefore(e *env) {
	e.set("a", "1")
	ctx, cancel := context.WithCancel(e.ctx)
	open := e.begin()
	e.must("Set", open.Set("b", nil))
	cancel()

	fn := func(engine.Tx) error { e.Error("the function ran under an ended context"); return nil }
	e.wantError("View", e.store.View(ctx, fn), context.Canceled)
	err := e.store.Update(ctx, fn)
	e.wantError("Update", err, context.Canceled)
	_, err = e.store.Begin(ctx)
	e.wantError("Begin", err, context.Canceled)
	_, err = e.store.Load(ctx, items(nil, set("b", "")), engine.Replace)
	e.wantError("Load", err, context.Canceled)
	err = open.Commit(ctx)
	e.wantError("Commit", err, context.Canceled)

	// The reads of a running transaction fail too, once it is given the ended context.
	e.view(func(tx engine.Tx) {
		tx = tx.WithContext(ctx)
		_, err := tx.Get("a")
		e.wantError("Get", err, context.Canceled)
		_, err = tx.Count(engine.Range{})
		e.wantError("Count", err, context.Canceled)
		_, err = tx.Families()
		e.wantError("Families", err, context.Canceled)
	})
	e.want("a=1")
}

// cancelledWithin ends the context after the last write of a transaction, but before its commit.
func cancelledWithin(e *env) {
	for _, cause := range []error{context.Canceled, context.DeadlineExceeded} {
		ctx, cancel := context.WithCancel(e.ctx)
		if cause == context.DeadlineExceeded {
			ctx, cancel = context.WithTimeout(e.ctx, 10*time.Millisecond)
		}
		err := e.store.Update(ctx, func(tx engine.Tx) error {
			err := tx.Set("a", nil)
			if cause == context.Canceled {
				cancel()
			}
			<-ctx.Done()
			return err
		})
		cancel()
		e.wantError("Update", err, cause)
	}

	ctx, cancel := context.WithCancel(e.ctx)
	defer cancel()
	_, err := e.store.Load(ctx, func(yield func(engine.Write, error) bool) {
		if yield(set("a", ""), nil) {
			cancel()
		}
	}, engine.Replace)
	e.wantError("Load", err, context.Canceled)
	e.want()
}

// cancelledScan cancels the context at the tenth entry. It tolerates some further entries, because
// a store need not check the context for each one.
func cancelledScan(e *env) {
	const keys = 5000
	e.update(func(tx engine.Tx) error {
		for i := range keys {
			e.must("Set", tx.Set(fmt.Sprintf("%05d", i), nil))
		}
		return nil
	})

	ctx, cancel := context.WithCancel(e.ctx)
	e.view(func(tx engine.Tx) {
		seq := tx.WithContext(ctx).Scan(engine.Range{})
		var errs []error
		entries := 0
		collect := func() {
			entries, errs = 0, nil
			for _, err := range seq {
				if err != nil {
					errs = append(errs, err)
					continue
				}
				if entries++; entries == 10 {
					cancel()
				}
			}
			if entries == keys || len(errs) != 1 {
				e.Fatalf("Scan() yields %d entries and the errors %v, want it to end with one error before entry %d", entries, errs, keys)
			}
			e.wantError("Scan", errs[0], context.Canceled)
		}

		// The first run cancels the context midway, so the second begins with a context that has
		// ended.
		collect()
		if collect(); entries != 0 {
			e.Errorf("Scan() begun under an ended context yields %d entries, want none", entries)
		}
	})
}

func closedStore(e *env) {
	e.set("a", "1")
	open := e.begin()
	e.must("Set", open.Set("b", nil))
	e.close()

	fn := func(engine.Tx) error { e.Error("the function ran on a closed store"); return nil }
	_, beginErr := e.store.Begin(e.ctx)
	_, loadErr := e.store.Load(e.ctx, items(nil, set("b", "")), engine.Replace)
	errs := map[string]error{
		"View": e.store.View(e.ctx, fn), "Update": e.store.Update(e.ctx, fn), "Begin": beginErr, "Load": loadErr, "Commit": open.Commit(e.ctx),
	}
	for call, err := range errs {
		if !errors.Is(err, engine.ErrClosed) {
			e.Errorf("%s on a closed store = %v, want ErrClosed", call, err)
		}
	}
}
