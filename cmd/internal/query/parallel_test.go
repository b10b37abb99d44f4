package query

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"runtime"
	"sync/atomic"
	"testing"

	"kvsh/engine"
	"kvsh/engine/local"
)

func useCores(t *testing.T, n int) {
	before := runtime.GOMAXPROCS(n)
	t.Cleanup(func() { runtime.GOMAXPROCS(before) })
}

// endless yields the same entry for ever, and counts how often.
func endless(value []byte, read *int) iter.Seq2[engine.Entry, error] {
	return func(yield func(engine.Entry, error) bool) {
		for {
			*read++
			if !yield(engine.Entry{Key: "k", Value: value}, nil) {
				return
			}
		}
	}
}

func TestScanReadsAheadWithinBounds(t *testing.T) {
	useCores(t, 64)
	for _, size := range []int{0, 100 << 10, 20 << 20} {
		weight := size + entryWeight
		bound := min(maxBatches*(batchWeight+weight), maxPendingWeight+batchWeight+weight) / weight
		read, used := 0, 0
		err := EachOf(t.Context(), endless(make([]byte, size), &read), Job[int]{
			NewWorker: func(context.Context) Worker[int] { return func([]*engine.Entry, []int) {} },
			Use: func(*engine.Entry, *int) error {
				if read-used > bound {
					return fmt.Errorf("%d entries were read ahead, want at most %d", read-used, bound)
				}
				used++
				if used == 3*bound {
					return ErrEnough
				}
				return nil
			},
		})
		if err != nil {
			t.Errorf("values of %d bytes: %v", size, err)
		}
	}
}

func TestScanOfFewEntriesStartsNoWorker(t *testing.T) {
	useCores(t, 7)
	read, workers := 0, 0
	err := EachOf(t.Context(), endless(make([]byte, 100), &read), Job[int]{
		NewWorker: func(context.Context) Worker[int] {
			workers++
			return func([]*engine.Entry, []int) {}
		},
		Use: func(*engine.Entry, *int) error {
			if read == 4000 {
				return ErrEnough
			}
			return nil
		},
	})
	if err != nil || read != 4000 || workers != 1 {
		t.Errorf("%d entries read, %d workers made, error %v; want 4000 entries and only the caller's worker", read, workers, err)
	}
}

// A failed write and an interrupt both end the workers, even in the middle of a search that would never end.
func TestScanStopsItsWorkers(t *testing.T) {
	useCores(t, 7)
	errPipe := errors.New("broken pipe")
	for _, want := range []error{errPipe, context.Canceled} {
		ctx, cancel := context.WithCancel(WithBatchWeight(t.Context(), 1))
		var running atomic.Int64
		stuck := make(chan struct{}, maxBatches)
		read, made := 0, 0
		err := EachOf(ctx, endless(nil, &read), Job[bool]{
			NewWorker: func(ctx context.Context) Worker[bool] {
				made++
				number := made // 1 is the caller's worker
				return func(_ []*engine.Entry, isLast []bool) {
					running.Add(1)
					defer running.Add(-1)
					switch {
					case number == 2:
						select {
						case <-stuck:
						case <-ctx.Done():
						}
						isLast[0] = true
					case number > 2:
						stuck <- struct{}{}
						<-ctx.Done()
					}
				}
			},
			Use: func(_ *engine.Entry, isLast *bool) error {
				switch {
				case !*isLast:
				case want == errPipe:
					return errPipe
				default:
					cancel()
				}
				return nil
			},
		})
		if !errors.Is(err, want) || running.Load() != 0 {
			t.Errorf("the scan returned %v with %d workers running, want %v with none", err, running.Load(), want)
		}
		cancel()
	}
}

// If a table is cut off after it was verified, a worker is the first to touch the missing part.
func TestScanReportsAFaultInAWorker(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(7))
	path := filepath.Join(t.TempDir(), "t.kv")
	db, err := local.Open(path, local.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	const keys = 4000
	writes := func(yield func(engine.Write, error) bool) {
		for i := 0; i < keys && yield(engine.Write{Key: fmt.Sprintf("k%04d", i), Value: bytes.Repeat([]byte("v"), 2000)}, nil); i++ {
		}
	}
	if _, err := db.Load(t.Context(), writes, engine.Replace); err != nil {
		t.Fatal(err)
	}
	tables, _ := filepath.Glob(filepath.Join(path, "tables", "*.kvt"))
	if len(tables) != 1 {
		t.Fatalf("the database has %d tables, want 1", len(tables))
	}
	used := 0
	err = db.View(t.Context(), func(tx engine.Tx) error {
		var all []engine.Entry
		for e, err := range tx.Scan(engine.Range{Borrow: true}) {
			if err != nil {
				return err
			}
			all = append(all, e)
		}
		if err := os.Truncate(tables[0], keys*2000/2); err != nil {
			return err
		}
		entries := func(yield func(engine.Entry, error) bool) {
			for i := 0; i < len(all) && yield(all[i], nil); i++ {
			}
		}
		return EachOf(t.Context(), entries, Job[int]{
			NewWorker: func(context.Context) Worker[int] {
				return func(entries []*engine.Entry, counts []int) {
					for i, e := range entries {
						counts[i] = bytes.Count(e.Value, []byte("v"))
					}
				}
			},
			Use: func(*engine.Entry, *int) error {
				used++
				return nil
			},
		})
	})
	var damage *engine.CorruptError
	if !errors.As(err, &damage) || used < keys/2-50 || used > keys/2+50 {
		t.Errorf("the scan returned %v after %d entries, want damage after about %d", err, used, keys/2)
	}
}
