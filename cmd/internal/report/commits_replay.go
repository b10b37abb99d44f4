package report

import (
	"context"
	"errors"
	"io"
	"slices"

	"kvsh/cmd/internal/query"
	"kvsh/engine"
	"kvsh/engine/repair"
	"kvsh/format"
)

// replayBatch is roughly how many bytes of transactions are held in memory to reverse their order.
const replayBatch = 32 << 20

// writesCommands reports whether the output is a script, whose effect depends on the order of its lines.
func (w *CommitWriter) writesCommands() bool {
	return w.to.Mode == format.Kvsh || w.to.Mode == format.Env
}

// Span writes the selected transactions between two revisions. The newest comes first, except in a script, which
// must be in commit order to reproduce the state. A limit selects the newest transactions in both cases.
func (w *CommitWriter) Span(ctx context.Context, from, to engine.Rev) error {
	if !w.writesCommands() {
		return EachCommit(ctx, w.s, from, to, func(r *repair.Record) error { return w.Record(ctx, r) })
	}
	batches, err := w.batches(ctx, from, to)
	if err != nil {
		return err
	}
	for _, batch := range slices.Backward(batches) {
		var records []*repair.Record
		err := EachCommit(ctx, w.s, batch.from, batch.to, func(r *repair.Record) error {
			records = append(records, r)
			return nil
		})
		if err != nil {
			return err
		}
		for _, r := range slices.Backward(records) {
			// The batches end at the limit, so only unselected transactions can follow it.
			if err := w.Record(ctx, r); err != nil && !errors.Is(err, query.ErrEnough) {
				return err
			}
		}
	}
	return nil
}

// A revRange is a range of revisions, including both ends.
type revRange struct{ from, to engine.Rev }

// batches divides the transactions up to the limit into ranges of about replayBatch bytes, the newest first.
func (w *CommitWriter) batches(ctx context.Context, from, to engine.Rev) ([]revRange, error) {
	counter := *w // finds the limit by writing the selected transactions to nowhere
	counter.rows = format.NewRows(io.Discard, format.Options{Mode: format.TSV}, w.columns...)
	var batches []revRange
	size := 0
	err := EachCommit(ctx, w.s, from, to, func(r *repair.Record) error {
		if len(batches) == 0 || size > replayBatch && r.Rev < batches[len(batches)-1].from {
			batches, size = append(batches, revRange{to: r.Rev}), 0
		}
		batches[len(batches)-1].from = r.Rev
		const overhead = 128 // of a Record or a Write in memory
		size += overhead
		for _, e := range r.Writes {
			size += overhead + len(e.Key) + len(e.Value)
		}
		if w.Left < 0 || r.Bad != "" {
			return nil
		}
		return counter.Record(ctx, r)
	})
	return batches, err
}
