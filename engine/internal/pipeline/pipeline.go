// Package pipeline runs jobs on all processors, and returns their results in order.
//
// Most of the time of a backup goes into DEFLATE. Each block is compressed on its own, so snapshot
// save, verify and restore pass the blocks through a pipeline. The bytes of the file and the order
// of reported faults do not depend on the number of processors. Decryption, and the compression of
// a history, use only one.
package pipeline

import (
	"runtime"
	"slices"
	"sync"

	"kvsh/engine/memlimit"
)

// A pipeline is full with this many jobs or bytes, so its memory does not depend on the number of
// processors. A low GOMEMLIMIT shrinks both limits. The number of jobs matters because even a small
// job may need a megabyte, for a compressor or for the transactions of a log segment.
const (
	MaxJobs  = 32
	MaxBytes = 16 << 20
)

// A Pipeline runs jobs on all processors, and returns their results in the order in which they were
// added. Only one goroutine may use it. Add does not enforce the limits, so that goroutine must
// take a result whenever the pipeline is full, and call Stop at the end:
//
//	p := pipeline.New[[]byte](true)
//	defer p.Stop()
//	for _, block := range blocks {
//		for p.IsFull() {
//			write(p.Take())
//		}
//		p.Add(len(block), func() []byte { return compress(block) })
//	}
//	for !p.IsEmpty() {
//		write(p.Take())
//	}
type Pipeline[T any] struct {
	isParallel bool     // if it is not set, Add runs the job itself
	jobs       []job[T] // the jobs whose results have not been taken, oldest first
	bytes      int      // the total size of jobs

	maxJobs, maxBytes int
}

type job[T any] struct {
	bytes  int
	result func() T // waits for the job, or runs it if its goroutine has not started yet
}

// New returns an empty pipeline. If isWorthGoroutine is false, or there is only one processor, Add
// runs each job itself, and the pipeline is full with one job. If such a job panics, so does Add.
func New[T any](isWorthGoroutine bool) Pipeline[T] {
	return Pipeline[T]{
		isParallel: isWorthGoroutine && runtime.GOMAXPROCS(0) > 1,
		maxJobs:    int(memlimit.Scale(MaxJobs)),
		maxBytes:   int(memlimit.Scale(MaxBytes)),
	}
}

// Len returns the number of jobs whose results have not been taken.
func (p *Pipeline[T]) Len() int { return len(p.jobs) }

// IsEmpty reports whether all results have been taken.
func (p *Pipeline[T]) IsEmpty() bool { return len(p.jobs) == 0 }

// IsFull reports whether a result must be taken before the next job is added.
func (p *Pipeline[T]) IsFull() bool {
	if !p.isParallel {
		return !p.IsEmpty()
	}
	return len(p.jobs) >= p.maxJobs || p.bytes >= p.maxBytes
}

// Add starts a job that handles the given number of bytes. If work reads a mapped file, it must
// catch memory faults itself, because debug.SetPanicOnFault applies only to one goroutine.
func (p *Pipeline[T]) Add(bytes int, work func() T) {
	j := job[T]{bytes: bytes, result: sync.OnceValue(work)}
	p.jobs = append(p.jobs, j)
	p.bytes += bytes
	if p.isParallel {
		go j.finish()
	} else {
		j.result()
	}
}

// finish runs the job or waits for it, and suppresses its panic. The panic is not lost, because
// sync.OnceValue repeats it in every later call of result.
func (j job[T]) finish() {
	defer func() { _ = recover() }()
	j.result()
}

// Take waits for the oldest job and returns its result. If the job has panicked, Take panics with
// the same value, so that the caller can recover. The pipeline must not be empty.
func (p *Pipeline[T]) Take() T { return p.removeOldest().result() }

// Stop waits for all jobs, and discards their results and panics.
func (p *Pipeline[T]) Stop() {
	for !p.IsEmpty() {
		p.removeOldest().finish()
	}
}

func (p *Pipeline[T]) removeOldest() job[T] {
	j := p.jobs[0]
	p.jobs = slices.Delete(p.jobs, 0, 1)
	p.bytes -= j.bytes
	return j
}
