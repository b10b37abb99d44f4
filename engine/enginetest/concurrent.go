package enginetest

import (
	"context"
	"errors"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"kvsh/engine"
)

// concurrencyLaws check a store that several goroutines use at once: writes are serialized, and a
// reader sees a consistent snapshot without waiting. Each check gets an empty store in an env; see
// enginetest.go.
var concurrencyLaws = []law{
	{"No update is lost when many goroutines update one key", concurrentUpdates},
	{"No update is lost when many open transactions write one key", concurrentOpenTxs},
	{"A reader sees all writes of a transaction or none", wholeTransactions},
	{"Readers do not wait for a writer", readersBesideWriter},
	{"An update that waits for another one ends when its context ends", waitingUpdate},
}

// number returns the value of a key as a number. A key that does not exist is 0.
func (e *env) number(tx engine.Tx, key string) (int, error) {
	got, err := tx.Get(key)
	if errors.Is(err, engine.ErrNotFound) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(string(got.Value))
}

// add adds n to the number stored under key.
func (e *env) add(tx engine.Tx, key string, n int) error {
	have, err := e.number(tx, key)
	if err != nil {
		return err
	}
	return tx.Set(key, []byte(strconv.Itoa(have+n)))
}

func concurrentUpdates(e *env) {
	const workers, each = 8, 100
	var wg sync.WaitGroup
	revs := make([][]engine.Rev, workers)
	for w := range workers {
		wg.Go(func() {
			for range each {
				err := e.store.Update(e.ctx, func(tx engine.Tx) error {
					tx.OnCommit(func(rev engine.Rev) { revs[w] = append(revs[w], rev) })
					return e.add(tx, "n", 1)
				})
				if err != nil {
					e.Errorf("Update() = %v, want it committed", err)
				}
			}
		})
	}
	wg.Wait()

	e.want("n=800")
	seen := map[engine.Rev]bool{}
	for _, list := range revs {
		if len(list) != each {
			e.Errorf("OnCommit told %d revisions of %d transactions", len(list), each)
		}
		for _, rev := range list {
			if rev < 1 || rev > workers*each || seen[rev] {
				e.Errorf("revision %d is out of range or was given twice", rev)
			}
			seen[rev] = true
		}
	}
}

// concurrentOpenTxs increments one counter in optimistic transactions, and retries after conflicts.
func concurrentOpenTxs(e *env) {
	const workers, each = 4, 10
	var wg sync.WaitGroup
	for range workers {
		wg.Go(func() {
			for done := 0; done < each; {
				tx, err := e.store.Begin(e.ctx)
				if err != nil {
					e.Errorf("Begin() = %v, want no error", err)
					return
				}
				if err := e.add(tx, "n", 1); err != nil {
					e.Errorf("reading and writing %q = %v, want no error", "n", err)
					return
				}
				switch err := tx.Commit(e.ctx); {
				case err == nil:
					done++
				case errors.Is(err, engine.ErrConflict):
				default:
					e.Errorf("Commit() = %v, want it committed or ErrConflict", err)
					return
				}
			}
		})
	}
	wg.Wait()
	e.want("n=40")
}

// wholeTransactions moves one unit at a time from the key "left" to the key "right", while three
// readers check that the sum stays the same.
func wholeTransactions(e *env) {
	const sum, moves = 1000, 150
	e.update(func(tx engine.Tx) error { return e.add(tx, "left", sum) })

	var stop atomic.Bool
	var wg sync.WaitGroup
	for reader := range 3 {
		wg.Go(func() {
			for last := engine.Rev(0); !stop.Load() && !e.Failed(); {
				err := e.store.View(e.ctx, func(tx engine.Tx) error {
					if tx.Rev() < last {
						e.Errorf("reader %d sees revision %d after %d", reader, tx.Rev(), last)
					}
					last = tx.Rev()

					left, err1 := e.number(tx, "left")
					runtime.Gosched() // Let the writer commit between the two reads.
					right, err2 := e.number(tx, "right")
					if err := errors.Join(err1, err2); err != nil {
						return err
					}
					if left+right != sum {
						e.Errorf("revision %d has %d + %d by Get, want the sum %d", tx.Rev(), left, right, sum)
					}

					total := 0
					for entry, err := range tx.Scan(engine.Range{Reverse: reader == 0}) {
						if err != nil {
							return err
						}
						n, err := strconv.Atoi(string(entry.Value))
						if err != nil {
							return err
						}
						total += n
					}
					if total != sum {
						e.Errorf("revision %d has the sum %d by Scan, want %d", tx.Rev(), total, sum)
					}
					return nil
				})
				if err != nil {
					e.Errorf("View() = %v, want no error", err)
				}
			}
		})
	}

	for range moves {
		e.update(func(tx engine.Tx) error {
			return errors.Join(e.add(tx, "left", -1), e.add(tx, "right", 1))
		})
	}
	stop.Store(true)
	wg.Wait()
	e.want("left=850", "right=150")
}

func readersBesideWriter(e *env) {
	e.set("a", "1")
	e.update(func(tx engine.Tx) error {
		e.must("Set", tx.Set("a", []byte("2")))
		// Read from another goroutine, as a real reader would. If View waited for the writer, this
		// would deadlock.
		done := make(chan struct{})
		go func() {
			defer close(done)
			err := e.store.View(e.ctx, func(tx engine.Tx) error { e.wantGet(tx, "a", "1"); return nil })
			if err != nil {
				e.Errorf("View() within an Update = %v, want no error", err)
			}
		}()
		<-done
		return nil
	})
	e.want("a=2")
}

// waitingUpdate starts a second update while the first is running. The second must give up at its
// deadline without writing "b", and leave the store usable.
func waitingUpdate(e *env) {
	e.set("a", "1")
	e.update(func(tx engine.Tx) error {
		ctx, cancel := context.WithTimeout(e.ctx, 10*time.Millisecond)
		defer cancel()
		done := make(chan error)
		go func() { done <- engine.Set(ctx, e.store, "b", []byte("2")) }()
		e.wantError("Update within an Update", <-done, context.DeadlineExceeded)
		return tx.Set("c", []byte("3"))
	})
	e.set("d", "4")
	e.want("a=1", "c=3", "d=4")
}
