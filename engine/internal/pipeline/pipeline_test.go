package pipeline

import (
	"runtime"
	"runtime/debug"
	"sync/atomic"
	"testing"
)

// useProcessors sets GOMAXPROCS until the test ends.
func useProcessors(t *testing.T, n int) {
	before := runtime.GOMAXPROCS(n)
	t.Cleanup(func() { runtime.GOMAXPROCS(before) })
}

// Each job waits for the next one, so they must run at once, and they end in reverse order.
func TestResultsComeInOrder(t *testing.T) {
	useProcessors(t, 2)
	var done [MaxJobs + 1]chan struct{}
	for i := range done {
		done[i] = make(chan struct{})
	}
	p := New[int](true)
	for i := range MaxJobs {
		p.Add(0, func() int {
			defer close(done[i])
			<-done[i+1]
			return i
		})
	}
	close(done[MaxJobs])
	for want := range MaxJobs {
		if got := p.Take(); got != want {
			t.Fatalf("Take() = %d, want %d", got, want)
		}
	}
}

// The panic of a job reaches the caller of Take, and a deferred Stop still waits for the other jobs.
func TestPanicReachesTheCaller(t *testing.T) {
	useProcessors(t, 8)
	const jobs = 8
	var ended atomic.Int64
	defer func() {
		if got := recover(); got != 0 || ended.Load() != jobs {
			t.Errorf("the caller recovers %v after %d jobs, want 0 after %d", got, ended.Load(), jobs)
		}
	}()
	p := New[int](true)
	defer p.Stop()
	started := make(chan struct{})
	for i := range jobs {
		p.Add(0, func() int {
			defer ended.Add(1)
			started <- struct{}{}
			panic(i)
		})
	}
	<-started
	go func() {
		for range jobs - 1 {
			<-started
		}
	}()
	p.Take()
}

func TestPipelineFollowsTheMemoryLimit(t *testing.T) {
	const limit, compressorSize = 32 << 20, 1 << 20
	useProcessors(t, 32)
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(limit))
	for _, size := range []int{4 << 10, 2 << 20} {
		p, used := New[error](true), 0
		for !p.IsFull() {
			p.Add(size, func() error { return nil })
			used += size + compressorSize
		}
		p.Stop()
		if used == 0 || used > limit/4 {
			t.Errorf("jobs of %d bytes fill a pipeline with %d bytes, want 1 to %d", size, used, limit/4)
		}
	}
}
