package query

import (
	"context"
	"errors"
	"iter"
	"runtime"
	"runtime/debug"
	"slices"

	"kvsh/cmd/internal/query/eval"
	"kvsh/engine"
	"kvsh/format/secret"
)

// This file spreads a scan over all cores without changing its results. Unless the calling
// goroutine handles an entry by itself (see useDirectly), the entry goes through three stages:
//
//	add        calling goroutine  reads the entries, and collects them in batches
//	prepare    a worker           tests --where, and does the part of the job that depends on
//	                              one entry alone, such as parsing JSON
//	useOldest  calling goroutine  takes the batches back in the order of the scan
//
// The last stage does everything that depends on that order: it adds up, keeps the first example
// for a warning, counts towards the limit, and writes. An error is reported only after the entries
// before it have been used. So a scan that stops early never reports damage that it has only read
// ahead into.
//
// Borrowed entries may point into memory-mapped files, where a disk error shows as a memory fault.
// Such a fault is ordered like any other error; see catchFault.

// A Job is what a command does with the entries of a scan. T is the result that a worker computes
// for one entry, such as its parsed fields.
type Job[T any] struct {
	// NewWorker is called on the goroutine of the scan, once for each worker. It may be nil. The context ends when the
	// results of the worker are no longer needed.
	NewWorker func(ctx context.Context) Worker[T]

	// Use is called on the goroutine of the scan with each selected entry, in order, until it returns an error.
	// ErrEnough ends the scan without an error. Use must not keep the pointers.
	Use func(e *engine.Entry, result *T) error
}

// A Worker sets results[i] for each entries[i]. It runs beside Job.Use and other workers, and may be given entries that
// are never used. The results need only stay valid until its next call.
type Worker[T any] func(entries []*engine.Entry, results []T)

// The size of a batch is measured as a weight, in bytes. The weight of an entry is the length of
// its key and value, plus entryWeight.
const (
	entryWeight = 128
	batchWeight = 256 << 10 // a batch goes to a worker once it weighs this much

	// The calling goroutine handles this many batches' worth of entries by itself, so that a short
	// scan starts no workers.
	directBatches = 4

	// These limit how far the scan reads ahead.
	batchesPerCore   = 4
	maxBatches       = 32
	maxPendingWeight = 32 << 20
)

type batchWeightKey struct{}

// WithBatchWeight returns a context whose scans use batches of the given weight. It lets tests reach the workers with
// few entries.
func WithBatchWeight(ctx context.Context, weight int) context.Context {
	return context.WithValue(ctx, batchWeightKey{}, weight)
}

// A pipeline runs a job on the entries of one scan.
type pipeline[T any] struct {
	job    Job[T]
	where  *Where // nil: all entries are selected
	limit  int    // the most entries to pass to job.Use; 0: no limit
	serial bool   // never read ahead or start workers

	// If skippedSecrets is not nil, secrets (encrypted values) are left out. It is set to true when
	// a secret would have been used, and not when one has only been read ahead.
	skippedSecrets *bool

	ctx         context.Context
	batchWeight int
	window      int // the most batches that may be pending
	used        int // entries that were passed to job.Use

	// direct holds one entry at a time, which the calling goroutine handles by itself. directWeight
	// is the total weight of such entries at the start of the scan.
	direct       *batch[T]
	directWeight int

	workerCtx     context.Context // nil before the first worker
	stopWorkers   context.CancelFunc
	filling       *batch[T]   // collects the entries that are being read; may be nil
	pending       []*batch[T] // handed to workers, oldest first
	pendingWeight int
	free          []*batch[T] // used batches, ready to be filled again
}

// A batch is a run of consecutive entries, and the worker that handles them. Batches are reused.
// Between submit and the receive from done, a batch belongs to its worker's goroutine.
type batch[T any] struct {
	ctx     context.Context
	machine *eval.Machine // tests --where, and gathers evidence for warnings; may be nil
	worker  Worker[T]

	entries  []engine.Entry
	weight   int
	selected []*engine.Entry // point into entries
	results  []T             // one for each of selected
	faulted  bool            // the worker could not read the memory of an entry
	done     chan struct{}   // receives when the worker has finished
}

func (p *pipeline[T]) newBatch(ctx context.Context) *batch[T] {
	b := &batch[T]{ctx: ctx, done: make(chan struct{}, 1)}
	if p.job.NewWorker != nil {
		b.worker = p.job.NewWorker(ctx)
	}
	return b
}

// prepare selects the entries and computes their results.
func (b *batch[T]) prepare() {
	b.selected = b.selected[:0]
	for i := range b.entries {
		if e := &b.entries[i]; b.machine == nil || b.machine.Selects(b.ctx, e.Key, e.Value) {
			b.selected = append(b.selected, e)
		}
	}
	b.results = slices.Grow(b.results[:0], len(b.selected))[:len(b.selected)]
	if b.worker != nil && len(b.selected) > 0 {
		b.worker(b.selected, b.results)
	}
}

// run runs the job on the entries. No worker is running when it returns or panics, so the
// transaction may then unmap the files that the entries point into.
func (p *pipeline[T]) run(ctx context.Context, entries iter.Seq2[engine.Entry, error]) error {
	cores := runtime.GOMAXPROCS(0)
	p.ctx, p.window, p.batchWeight = ctx, min(batchesPerCore*cores, maxBatches), batchWeight
	if weight, ok := ctx.Value(batchWeightKey{}).(int); ok {
		p.batchWeight = weight
	}

	p.serial = p.serial || cores == 1 || (p.where == nil && p.job.NewWorker == nil)
	p.direct = p.newBatch(ctx)
	if p.where != nil {
		p.direct.machine = p.where.machine()
	}
	defer p.stop()

	// err is from the job or the context, and readErr is from the scan. After a fault, adding tells
	// whether it happened while using an entry or while reading the next one.
	var err, readErr error
	adding := false
	fault := catchFault(func() {
		for e, scanErr := range entries {
			if scanErr != nil {
				readErr = scanErr
				return
			}
			adding = true
			err = p.add(&e)
			adding = false
			if err != nil {
				return
			}
		}
	})

	// Use the remaining entries even if a read has failed, because they come before the failure. If
	// the job has enough by then, the failure does not matter.
	if err == nil && !adding {
		err = p.drain()
	}
	switch {
	case errors.Is(err, ErrEnough):
		return nil
	case err != nil:
		return err
	case fault != nil:
		panic(fault) // the transaction reports it as damage
	}
	return readErr
}

// add takes the next entry of the scan. It may use earlier entries too, and returns the error of
// the job, if any.
func (p *pipeline[T]) add(e *engine.Entry) error {
	if p.serial {
		return p.useDirectly(e)
	}
	weight := len(e.Key) + len(e.Value) + entryWeight
	if p.directWeight < directBatches*p.batchWeight {
		p.directWeight += weight
		return p.useDirectly(e)
	}

	if p.filling == nil {
		p.filling = p.emptyBatch()
	}
	b := p.filling
	b.entries, b.weight = append(b.entries, *e), b.weight+weight
	if b.weight < p.batchWeight {
		return nil
	}
	p.submit()

	// Use the batches that are finished already, and wait for more if the scan is too far ahead.
	for len(p.pending) >= p.window || p.pendingWeight > maxPendingWeight || (len(p.pending) > 0 && len(p.pending[0].done) > 0) {
		if err := p.useOldest(); err != nil {
			return err
		}
	}
	return nil
}

// useDirectly does all the work for an entry on the calling goroutine.
func (p *pipeline[T]) useDirectly(e *engine.Entry) error {
	b := p.direct
	b.entries = append(b.entries[:0], *e)
	b.prepare()
	if len(b.selected) == 0 {
		return nil
	}
	return p.use(b.selected[0], &b.results[0])
}

// use passes a selected entry to the job. It returns ErrEnough once the limit is reached.
func (p *pipeline[T]) use(e *engine.Entry, result *T) error {
	if p.skippedSecrets != nil && secret.Is(e.Value) {
		*p.skippedSecrets = true
		return nil
	}
	err := p.job.Use(e, result)
	p.used++
	if err == nil && p.used == p.limit {
		return ErrEnough
	}
	return err
}

// emptyBatch returns a free batch, or else creates one with its own worker and machine.
func (p *pipeline[T]) emptyBatch() *batch[T] {
	if last := len(p.free) - 1; last >= 0 {
		b := p.free[last]
		p.free = p.free[:last]
		return b
	}

	if p.workerCtx == nil {
		p.workerCtx, p.stopWorkers = context.WithCancel(p.ctx)
	}
	b := p.newBatch(p.workerCtx)
	if p.where != nil {
		b.machine = eval.NewMachine(p.where.tree)
	}
	return b
}

// submit starts a worker for the batch that is being filled.
func (p *pipeline[T]) submit() {
	b := p.filling
	p.filling, p.pending, p.pendingWeight = nil, append(p.pending, b), p.pendingWeight+b.weight
	go func() {
		b.faulted = catchFault(b.prepare) != nil
		b.done <- struct{}{}
	}()
}

// useOldest waits for the oldest pending batch and uses its entries.
func (p *pipeline[T]) useOldest() error {
	b := p.pending[0]
	<-b.done
	p.pending, p.pendingWeight = slices.Delete(p.pending, 0, 1), p.pendingWeight-b.weight

	// Globs and regular expressions give up when the context ends, so the results may be wrong.
	if err := p.ctx.Err(); err != nil {
		return err
	}

	// Redo a faulted batch on this goroutine. The entries before the unreadable one are then used,
	// and the fault happens again at its place in the scan.
	if b.faulted {
		for i := range b.entries {
			if err := p.useDirectly(&b.entries[i]); err != nil {
				return err
			}
		}
		return nil
	}

	for i, e := range b.selected {
		if err := p.use(e, &b.results[i]); err != nil {
			p.testUpTo(b, e)
			return err
		}
	}
	if p.where != nil {
		p.where.observed().Merge(&b.machine.Seen)
	}

	// Drop the references, so that values on the heap can be freed while the batch is idle.
	clear(b.entries)
	clear(b.results)
	b.entries, b.weight = b.entries[:0], 0
	p.free = append(p.free, b)
	return nil
}

// testUpTo tests the entries of a batch again, up to and including last, at which the job has
// stopped. That gives the command's own machine the evidence for its warnings. The evidence that
// the worker has gathered cannot be merged instead, because it also counts the entries after last.
func (p *pipeline[T]) testUpTo(b *batch[T], last *engine.Entry) {
	isSelected := p.where.Tester(p.ctx)
	for i := range b.entries {
		e := &b.entries[i]
		isSelected(e.Key, e.Value)
		if e == last {
			return
		}
	}
}

// drain uses all entries that have been read.
func (p *pipeline[T]) drain() error {
	if p.filling != nil {
		p.submit()
	}
	for len(p.pending) > 0 {
		if err := p.useOldest(); err != nil {
			return err
		}
	}
	return nil
}

// stop ends the workers and waits for them.
func (p *pipeline[T]) stop() {
	if p.stopWorkers != nil {
		p.stopWorkers()
	}
	for _, b := range p.pending {
		<-b.done
	}
}

// catchFault calls f. If f reads a part of a mapped file that the disk cannot deliver, catchFault
// returns the value of the resulting panic, and otherwise nil. Other panics continue.
func catchFault(f func()) (fault any) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		fault = recover()
		// The runtime's error for a memory fault has an Addr method.
		if _, isFault := fault.(interface{ Addr() uintptr }); fault != nil && !isFault {
			panic(fault)
		}
	}()
	f()
	return nil
}
