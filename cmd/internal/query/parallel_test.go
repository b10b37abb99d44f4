package query

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"runtime"
	"sync/atomic"
	"testing"

	"kvsh/engine"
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
