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

// This file spreads a scan over all cores without changing its results.
//
// The calling goroutine reads the entries and collects them in batches. For each batch, a worker tests --where and does
// the part of the job that depends on one entry alone, such as parsing JSON. The calling goroutine then takes the
// batches back in the order of the scan, and does everything that depends on that order: it adds up, keeps the first
// example for a warning, counts towards the limit, and writes. An error takes its turn too, so a scan that stops early
// never reports damage that it has only read ahead into.

// A Job is what a command does with the entries of a scan. T is what a worker finds out about one entry.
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

// The weight of an entry is the length of its key and value, plus entryWeight.
const (
	entryWeight   = 128
	batchWeight   = 256 << 10
	directBatches = 4 // so much is done without workers, so that short scans start none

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
	limit  int    // of selected entries; 0: none
	serial bool   // never read ahead or start workers

	skippedSecrets *bool // if not nil, secrets are skipped, and this is set when one has its turn

	ctx         context.Context
	batchWeight int
	window      int // the most batches that may be pending
	used        int // entries that were passed to job.Use

	direct       *batch[T] // for the entries that the calling goroutine handles by itself, one at a time
	directWeight int       // of these entries

	workerCtx     context.Context // nil before the first worker
	stopWorkers   context.CancelFunc
	filling       *batch[T]
	pending       []*batch[T] // handed to workers, oldest first
	pendingWeight int
	free          []*batch[T]
}

// A batch is a run of consecutive entries, and the worker that handles them.
type batch[T any] struct {
	ctx     context.Context
	machine *eval.Machine // tests --where, and collects the observations of this batch; or nil
	worker  Worker[T]

	entries  []engine.Entry
	weight   int
	selected []*engine.Entry // point into entries
	results  []T             // for selected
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

// run runs the job. No worker is running when it returns or panics, so the transaction may then unmap its tables.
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
	if err == nil && !adding { // the entries before a failed read come first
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

// add takes the next entry of the scan.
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
	if err := p.ctx.Err(); err != nil { // searches give up when the context ends, so the results may be wrong
		return err
	}

	if b.faulted { // meet the fault again at its place in the scan, after the entries before it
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

	clear(b.entries) // let go of values that are not in a mapped file
	clear(b.results)
	b.entries, b.weight = b.entries[:0], 0
	p.free = append(p.free, b)
	return nil
}

// testUpTo tests the entries of a batch again, up to the last one that was used. The observations
// of the worker cannot serve, because warnings must not count the entries after that one.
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

// catchFault calls f. If f reads a part of a mapped file that the disk cannot deliver, catchFault returns the value of
// the panic. Other panics continue.
func catchFault(f func()) (fault any) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		fault = recover()
		if _, isFault := fault.(interface{ Addr() uintptr }); fault != nil && !isFault {
			panic(fault)
		}
	}()
	f()
	return nil
}
