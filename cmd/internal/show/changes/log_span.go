package changes

import (
	"context"
	"errors"
	"slices"

	"kvsh/cmd/internal/query"
	"kvsh/engine"
	"kvsh/engine/disk/view"
	"kvsh/engine/progress"
)

// The log is read backward, which is the order in which log usually prints it. A script (-m kvsh)
// needs the opposite order, and the history may be too large to reverse in memory. So a script
// takes two passes:
//
//  1. replayBatches reads backward up to the limit, and only notes where to divide the revisions
//     into batches of about replayBatchBytes.
//  2. writeOldestFirst reads each batch again, beginning with the oldest, and reverses it in
//     memory.

// Span writes the selected transactions between two revisions. The newest comes first, except in a
// script, which must be in commit order to reproduce the state. A limit selects the newest
// transactions in both cases.
func (w *CommitWriter) Span(ctx context.Context, from, to engine.Rev) error {
	ctx, endProgress := w.s.WithProgress(ctx, "log")
	defer endProgress()

	prefilter := w.filter.prefilter(ctx)
	if w.writesScript() {
		return w.writeOldestFirst(ctx, from, to, prefilter)
	}
	return w.writeNewestFirst(ctx, from, to, prefilter)
}

func (w *CommitWriter) writeNewestFirst(ctx context.Context, from, to engine.Rev, prefilter view.Filter) error {
	reportProgress := countRevisions(ctx, "read")
	return eachRecord(ctx, w.s, from, to, prefilter, func(r record) error {
		reportProgress(r.Rev)
		err := w.writeRecord(ctx, r)

		// A transaction from a server or a large one is slow to read. Flush after it, so that
		// people do not wait for the first screen until the buffer is full.
		isSlow := r.onServer != nil || r.Imported > 0
		if isSlow && w.writesText() {
			_ = w.s.Data.Flush() // The next flush returns the error again.
		}
		return err
	})
}

// writeOldestFirst writes transactions in commit order, one batch at a time.
func (w *CommitWriter) writeOldestFirst(ctx context.Context, from, to engine.Rev, prefilter view.Filter) error {
	batches, err := w.replayBatches(ctx, from, to)
	if err != nil {
		return err
	}

	reportProgress := countRevisions(ctx, "write")
	for _, batch := range slices.Backward(batches) {
		var records []*view.Transaction
		err := eachRecord(ctx, w.s, batch.from, batch.to, prefilter, func(r record) error {
			records = append(records, r.Clone())
			return nil
		})
		if err != nil {
			return err
		}

		for _, r := range slices.Backward(records) {
			reportProgress(r.Rev)

			// ErrEnough need not end the loop: the batches hold no more selected transactions than
			// the limit allows.
			err := w.writeRecord(ctx, record{Transaction: r})
			if err != nil && !errors.Is(err, query.ErrEnough) {
				return err
			}
		}
	}
	return nil
}

// replayBatches divides the transactions up to the limit into batches, the newest first.
func (w *CommitWriter) replayBatches(ctx context.Context, from, to engine.Rev) ([]revRange, error) {
	var plan batchPlan
	selected := 0
	reportProgress := countRevisions(ctx, "read")
	err := eachRecord(ctx, w.s, from, to, nil, func(r record) error {
		reportProgress(r.Rev)
		plan.add(r)
		if !w.hasLimit() || r.isUnreadable() {
			return nil
		}

		isShown, err := w.wouldShow(ctx, r)
		if errors.Is(err, engine.ErrDamaged) {
			return nil // writeRecord reports the damage.
		}
		if err != nil || !isShown {
			return err
		}

		selected++
		if selected == w.remaining {
			return query.ErrEnough
		}
		return nil
	})
	return plan.batches, err
}

const (
	// replayBatchBytes is roughly how many bytes of transactions are held in memory to reverse
	// their order.
	replayBatchBytes = 32 << 20

	// recordOverhead estimates the bytes that a record or a write needs apart from keys and values.
	recordOverhead = 128
)

// A batchPlan groups transactions, from the newest to the oldest, into ranges of about
// replayBatchBytes.
type batchPlan struct {
	batches        []revRange
	lastBatchBytes int
}

func (p *batchPlan) add(r record) {
	if p.needsNewBatch(r.Rev) {
		p.batches = append(p.batches, revRange{to: r.Rev})
		p.lastBatchBytes = 0
	}

	p.lastBatch().from = r.Rev
	p.lastBatchBytes += recordOverhead
	for _, e := range r.Writes {
		p.lastBatchBytes += recordOverhead + len(e.Key) + len(e.Value)
	}
}

// needsNewBatch reports whether a batch begins with rev. No revision may be in two batches, so even
// a full batch takes a record unless rev is older than every revision in it.
func (p *batchPlan) needsNewBatch(rev engine.Rev) bool {
	if len(p.batches) == 0 {
		return true
	}
	return p.lastBatchBytes > replayBatchBytes && rev < p.lastBatch().from
}

func (p *batchPlan) lastBatch() *revRange { return &p.batches[len(p.batches)-1] }

// A revRange is a range of revisions, including both ends.
type revRange struct{ from, to engine.Rev }

// countRevisions begins a step of the progress display, which doing names. Call the result with
// each revision that the step reaches, in either direction. It counts the distance from the
// previous revision, so skipped transactions count as progress too.
func countRevisions(ctx context.Context, doing string) (reportProgress func(engine.Rev)) {
	step := progress.Of(progress.Begin(ctx, progress.Progress{Doing: doing}))
	var last engine.Rev
	return func(rev engine.Rev) {
		if last == 0 {
			step.Add(1)
		} else {
			step.Add(int64(max(last, rev) - min(last, rev)))
		}
		last = rev
	}
}
